/** What a case does with a server: over Restate's client for TypeScript, and over Restate's admin API. */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { setTimeout } from "node:timers/promises";

import { connect, HttpCallError, Opts, SendOpts, type Ingress } from "@restatedev/restate-sdk-clients";

import type { ServedProgram } from "./served-program.ts";

const OUTPUT_NOT_READY = 470;
/** Of `sys_invocation`. */
const NOT_BEGUN: ReadonlySet<string> = new Set(["pending", "scheduled", "ready"]);
const PATIENCE_MS = 200_000;
const LOOK_AGAIN_MS = 10;
/** A server that is killed is back within a second, on a machine that has nothing else to do. */
const RETRY = {
  maxAttempts: false,
  maxDuration: PATIENCE_MS,
  initialInterval: 20,
  maxInterval: 200,
} as const;

type Addresses = {
  readonly ingressUrl: string;
  readonly adminUrl: string;
  readonly handlersUrl: string;
};

let keys = 0;

/** A failure, as a caller gets it over HTTP. */
type Refusal = {
  readonly status: number;
  readonly message: string;
  readonly metadata?: Readonly<Record<string, string>>;
};

type Answer = { readonly status: number; readonly text: string; readonly headers: Headers };

export class Tester {
  /** Whether a process is killed while the case runs: what it counts in memory begins anew then. */
  readonly isKilled: boolean;
  /** While a process is killed it tries again what the network fails, where that is safe: where a call has an idempotency key. */
  readonly ingress: Ingress;
  readonly addresses: Addresses;
  readonly program: ServedProgram;

  constructor(addresses: Addresses, program: ServedProgram, isKilled: boolean) {
    this.addresses = addresses;
    this.program = program;
    this.isKilled = isKilled;
    this.ingress = connect({ url: addresses.ingressUrl, retry: isKilled ? RETRY : false });
  }

  /** A key that no other case has, nor this one when it runs again. */
  key(what: string): string {
    keys += 1;
    return `${what}-${keys}`;
  }

  /** Options of a call that is carried out once, however often it is sent. */
  once<Input, Output>(headers: Record<string, string> = {}): Opts<Input, Output> {
    return Opts.from({ idempotencyKey: randomUUID(), headers });
  }

  /** As `once`, of what is not waited for. */
  sendOnce<Input>(): SendOpts<Input> {
    return SendOpts.from({ idempotencyKey: randomUUID() });
  }

  /** Repeats a request that failed because a process was killed. Only for requests that may be repeated. */
  async insist<Value>(what: () => Promise<Value>): Promise<Value> {
    const deadline = performance.now() + PATIENCE_MS;
    for (;;) {
      try {
        return await what();
      } catch (error) {
        if (!this.isKilled || !isOfTheNetwork(error) || performance.now() > deadline) throw error;
        await setTimeout(LOOK_AGAIN_MS);
      }
    }
  }

  /** Calls `holds` again and again until it returns true. */
  async until(what: string, holds: () => Promise<boolean>): Promise<void> {
    const deadline = performance.now() + PATIENCE_MS;
    while (!(await this.insist(holds))) {
      if (performance.now() > deadline) assert.fail(`${what}: did not come about`);
      await setTimeout(LOOK_AGAIN_MS);
    }
  }

  /** Waits for the failure of a call. */
  async refusal(call: PromiseLike<unknown>): Promise<Refusal> {
    try {
      await call;
    } catch (error) {
      if (!(error instanceof HttpCallError)) throw error;
      const body = JSON.parse(error.responseText) as Omit<Refusal, "status">;
      return { ...body, status: error.status };
    }
    return assert.fail("the call did not fail");
  }

  /** The result of what was sent. */
  async result(invocationId: string): Promise<unknown> {
    return this.ingress.result<unknown>({ invocationId, status: "Accepted", attachable: true });
  }

  async hasEnded(invocationId: string): Promise<boolean> {
    const { status, text, headers } = await this.get(`/restate/invocation/${invocationId}/output`);
    if (status === OUTPUT_NOT_READY) return false;
    const isOutcome = status < 300 || headers.get("x-restate-error-source") === "invocation";
    assert.ok(isOutcome, `${invocationId}: ${status} ${text}`);
    return true;
  }

  /** Waits until all that was called or sent with a key has ended: what comes later than one looks would not be seen. */
  async settled(key: string): Promise<void> {
    const query = `SELECT id FROM sys_invocation WHERE target_service_key = '${key}' AND status <> 'completed'`;
    await this.until(`the end of all of ${key}`, async () => (await this.query(query)).length === 0);
  }

  /** What the ingress answers a GET. Asks again when the network fails. */
  async get(path: string): Promise<Answer> {
    return this.insist(() => ask(`${this.addresses.ingressUrl}${path}`));
  }

  /** Asked for again and again, as an operator would, until the invocation has ended. */
  async end(invocationId: string, how: "cancel" | "kill"): Promise<void> {
    await this.until(`the ${how} of ${invocationId}`, async () => {
      const { status, text } = await this.#askAdmin("PATCH", `/invocations/${invocationId}/${how}`);
      // The server refuses one that has ended.
      assert.ok(status < 300 || status === 404 || status === 409, `${status}: ${text}`);
      return this.hasEnded(invocationId);
    });
  }

  /** What Restate's admin API answers. Asks again when the network fails. */
  async admin<Body>(method: string, path: string, body?: object): Promise<Body> {
    const { status, text } = await this.insist(() => this.#askAdmin(method, path, body));
    assert.ok(status < 300, `${method} ${path}: ${status} ${text}`);
    return JSON.parse(text === "" ? "{}" : text) as Body;
  }

  /** Sends a request to Restate's admin API. Returns false if the server refuses it in the present state. */
  async accepts(method: string, path: string, body?: object): Promise<boolean> {
    const { status, text } = await this.insist(() => this.#askAdmin(method, path, body));
    assert.ok(status < 300 || status === 409 || status === 425, `${method} ${path}: ${status} ${text}`);
    return status < 300;
  }

  /** Registers what the program serves under a path. Returns the deployment's id, or nothing while the program is starting. */
  async register(path: string): Promise<string | undefined> {
    const uri = `${this.addresses.handlersUrl}${path}`;
    const { status, text } = await this.#askAdmin("POST", "/deployments", { uri });
    if (status >= 500) return undefined;
    assert.ok(status < 300, text);
    return (JSON.parse(text) as { id: string }).id;
  }

  /** As in `sys_invocation`. */
  async status(invocationId: string): Promise<string | undefined> {
    const [row] = await this.query<{ status: string }>(
      `SELECT status FROM sys_invocation WHERE id = '${invocationId}'`,
    );
    return row?.status;
  }

  /** Rows of what SQL asks. */
  async query<Row>(query: string): Promise<Row[]> {
    return (await this.admin<{ rows: Row[] }>("POST", "/query", { query })).rows;
  }

  /** Waits until a query shows this status. */
  async becomes(invocationId: string, status: string): Promise<void> {
    await this.until(`${invocationId} ${status}`, async () => (await this.status(invocationId)) === status);
  }

  /** Waits until an invocation has begun, so that its handler gets the signals that are sent next. */
  async begun(invocationId: string): Promise<void> {
    await this.until(`the beginning of ${invocationId}`, async () => {
      const status = await this.status(invocationId);
      return status !== undefined && !NOT_BEGUN.has(status);
    });
  }

  /** What is in the journal of an invocation so far, in its order: "Command: Run" and the like. */
  async journal(invocationId: string): Promise<string[]> {
    const rows = await this.query<{ entry_type: string }>(
      `SELECT entry_type FROM sys_journal WHERE id = '${invocationId}' ORDER BY index`,
    );
    return rows.map((row) => row.entry_type);
  }

  async #askAdmin(method: string, path: string, body?: object): Promise<Answer> {
    const json = { "content-type": "application/json", accept: "application/json" };
    const sent = body === undefined ? {} : { headers: json, body: JSON.stringify(body) };
    return ask(`${this.addresses.adminUrl}/v3${path}`, { method, ...sent });
  }
}

async function ask(url: string, init?: RequestInit): Promise<Answer> {
  const answer = await fetch(url, init);
  return { status: answer.status, text: await answer.text(), headers: answer.headers };
}

/** True if the connection failed before the end of the response, for which `fetch` throws a TypeError. */
function isOfTheNetwork(error: unknown): boolean {
  return error instanceof TypeError;
}
