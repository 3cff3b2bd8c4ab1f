/** The operations that a case performs on a server, through Restate's TypeScript client and Restate's admin API. */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { setTimeout } from "node:timers/promises";

import { connect, HttpCallError, Opts, SendOpts, type Ingress } from "@restatedev/restate-sdk-clients";

import type { ServedProgram } from "./served-program.ts";

const OUTPUT_NOT_READY = 470;
/** The `sys_invocation` statuses of an invocation that has not started. */
const NOT_BEGUN: ReadonlySet<string> = new Set(["pending", "scheduled", "ready"]);
const PATIENCE_MS = 200_000;
const LOOK_AGAIN_MS = 10;
/** A killed server restarts within a second on an idle machine. */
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

/** A failure as reported to an HTTP caller. */
type Refusal = {
  readonly status: number;
  readonly message: string;
  readonly metadata?: Readonly<Record<string, string>>;
};

type Answer = { readonly status: number; readonly text: string; readonly headers: Headers };

export class Tester {
  /** True if a process is killed during the case, which resets that process's in-memory counters. */
  readonly isKilled: boolean;
  /** The ingress client. If `isKilled` is true, it retries network failures of calls that have an idempotency key. */
  readonly ingress: Ingress;
  readonly addresses: Addresses;
  readonly program: ServedProgram;

  constructor(addresses: Addresses, program: ServedProgram, isKilled: boolean) {
    this.addresses = addresses;
    this.program = program;
    this.isKilled = isKilled;
    this.ingress = connect({ url: addresses.ingressUrl, retry: isKilled ? RETRY : false });
  }

  /** Returns a key that is unique across cases and across reruns of the same case. */
  key(what: string): string {
    keys += 1;
    return `${what}-${keys}`;
  }

  /** Returns call options with a new idempotency key, so that the call executes once even if it is retried. */
  once<Input, Output>(headers: Record<string, string> = {}): Opts<Input, Output> {
    return Opts.from({ idempotencyKey: randomUUID(), headers });
  }

  /** Like `once`, but for one-way sends. */
  sendOnce<Input>(): SendOpts<Input> {
    return SendOpts.from({ idempotencyKey: randomUUID() });
  }

  /** Retries a request that failed because a process was killed. Use it only for requests that are safe to retry. */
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

  /** Polls `holds` until it returns true. */
  async until(what: string, holds: () => Promise<boolean>): Promise<void> {
    const deadline = performance.now() + PATIENCE_MS;
    while (!(await this.insist(holds))) {
      if (performance.now() > deadline) assert.fail(`timed out waiting for ${what}`);
      await setTimeout(LOOK_AGAIN_MS);
    }
  }

  /** Waits for a call to fail and returns the failure. */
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

  /** Waits for the result of a one-way send. */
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

  /** Waits until all invocations for a key have completed, so that a later check cannot miss their effects. */
  async settled(key: string): Promise<void> {
    const query = `SELECT id FROM sys_invocation WHERE target_service_key = '${key}' AND status <> 'completed'`;
    await this.until(
      `all invocations of ${key} to complete`,
      async () => (await this.query(query)).length === 0,
    );
  }

  /** Sends a GET request to the ingress. Retries network failures. */
  async get(path: string): Promise<Answer> {
    return this.insist(() => ask(`${this.addresses.ingressUrl}${path}`));
  }

  /** Cancels or kills an invocation, and repeats the request until the invocation has completed, as an operator would. */
  async end(invocationId: string, how: "cancel" | "kill"): Promise<void> {
    await this.until(`${invocationId} to complete after a ${how} request`, async () => {
      const { status, text } = await this.#askAdmin("PATCH", `/invocations/${invocationId}/${how}`);
      // The server rejects the request if the invocation has already completed.
      assert.ok(status < 300 || status === 404 || status === 409, `${status}: ${text}`);
      return this.hasEnded(invocationId);
    });
  }

  /** Sends a request to Restate's admin API and returns the response body. Retries network failures. */
  async admin<Body>(method: string, path: string, body?: object): Promise<Body> {
    const { status, text } = await this.insist(() => this.#askAdmin(method, path, body));
    assert.ok(status < 300, `${method} ${path}: ${status} ${text}`);
    return JSON.parse(text === "" ? "{}" : text) as Body;
  }

  /** Sends a request to Restate's admin API. Returns false if the server rejects it because of the current state. */
  async accepts(method: string, path: string, body?: object): Promise<boolean> {
    const { status, text } = await this.insist(() => this.#askAdmin(method, path, body));
    assert.ok(status < 300 || status === 409 || status === 425, `${method} ${path}: ${status} ${text}`);
    return status < 300;
  }

  /**
   * Registers the deployment that the program serves under `path`. Returns its id, or undefined if the program is still
   * starting.
   */
  async register(path: string): Promise<string | undefined> {
    const uri = `${this.addresses.handlersUrl}${path}`;
    const { status, text } = await this.#askAdmin("POST", "/deployments", { uri });
    if (status >= 500) return undefined;
    assert.ok(status < 300, text);
    return (JSON.parse(text) as { id: string }).id;
  }

  /** Returns the invocation's status in `sys_invocation`. */
  async status(invocationId: string): Promise<string | undefined> {
    const [row] = await this.query<{ status: string }>(
      `SELECT status FROM sys_invocation WHERE id = '${invocationId}'`,
    );
    return row?.status;
  }

  /** Runs a SQL query and returns its rows. */
  async query<Row>(query: string): Promise<Row[]> {
    return (await this.admin<{ rows: Row[] }>("POST", "/query", { query })).rows;
  }

  /** Waits until the invocation has the given status. */
  async becomes(invocationId: string, status: string): Promise<void> {
    await this.until(
      `${invocationId} to be ${status}`,
      async () => (await this.status(invocationId)) === status,
    );
  }

  /** Waits until an invocation has started, so that its handler receives the signals that are sent next. */
  async begun(invocationId: string): Promise<void> {
    await this.until(`${invocationId} to start`, async () => {
      const status = await this.status(invocationId);
      return status !== undefined && !NOT_BEGUN.has(status);
    });
  }

  /** Returns the entry types of the invocation's journal in order, such as "Command: Run". */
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

/** Returns true if the connection failed before the response was complete. `fetch` throws a `TypeError` in that case. */
function isOfTheNetwork(error: unknown): boolean {
  return error instanceof TypeError;
}
