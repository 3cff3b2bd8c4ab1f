/**
 * Simulates the clients and operators of a run. They know only the responses that they have received. If a connection
 * breaks, the outcome of the operation is unknown, and they retry it if that is safe.
 */

import {
  callActionInfo,
  encodeValue,
  FIRST_AWAKEABLE_INDEX,
  formatAwakeableId,
  formatInvocationId,
  IngressHeader,
  parseAwakeableId,
  type BulkProgress,
  type InvocationAction,
  type LimitRuleOptions,
} from "@holdfast/protocol";

import { describeObjectOperation, type ObjectOperation } from "../invariants/linearizability.ts";
import type { WorldEvent } from "../invariants/world-event.ts";
import type { ExternalWait } from "../programs/host.ts";
import { isAlwaysRejected, type Program, type Target } from "../programs/program.ts";
import { ADMIN, INGRESS } from "./engine-process.ts";
import { callHttp, type HttpResponse, type HttpCall } from "./http-caller.ts";
import type { Lifetime } from "./lifetime.ts";
import type { Network } from "./network.ts";
import { keyFor, type Operation, type ActionVariant } from "./plan.ts";
import type { StreamClients } from "./stream-clients.ts";

const TIMEOUT_MS = 120_000;
/** The delay before a retry, and the maximum number of attempts. */
const AGAIN_MS = 700;
const AGAIN_MAX = 200;

/** The request bodies for the variants of an action. Many programs start with a step, which is command 1. */
const BODIES: Readonly<Record<ActionVariant, string>> = {
  "from the failed step": '{"fromCommand":"failed"}',
  "with another result": '{"result":{"command":1,"value":"another"}}',
  "on the latest deployment": '{"deployment":"latest"}',
};

type Submit = Operation & { readonly kind: "submit" };

type ClientRequest = {
  readonly verb: string;
  readonly to: typeof INGRESS | typeof ADMIN;
  readonly call: Omit<HttpCall, "timeoutMs">;
  readonly invocation: string | undefined;
  readonly idempotencyKey: string | undefined;
  readonly detail: string;
  /** If true, the request is retried until it gets a definitive response. */
  readonly insists: boolean;
};

export type ClientsOptions = {
  readonly network: Network;
  readonly lifetime: Lifetime;
  readonly emit: (event: WorldEvent) => void;
  readonly streams: StreamClients;
  /** The message with which a client rejects an awakeable or a promise. */
  readonly rejection: string;
  /** Adds an entry to the state of an object, as an operator would. */
  readonly patchState: (key: string) => void;
  /** Sets or removes the rule for a pattern. Returns false if the engine rejects the change or is down. */
  readonly limit: (pattern: string, concurrency: number) => Promise<boolean>;
  readonly rule: (pattern: string, options: LimitRuleOptions) => Promise<boolean>;
};

export class Clients {
  readonly #options: ClientsOptions;
  /** The invocation ids that the client knows, keyed by the submission that created them. */
  readonly #invocations = new Map<number, string>();
  readonly #submitted = new Map<number, Submit>();
  /** The options that the plan has most recently requested for each pattern. */
  readonly #newestRules = new Map<string, LimitRuleOptions>();
  /** True if an operator has changed any state. */
  hasPatchedState = false;
  #operations = 0;
  #pending = 0;

  constructor(options: ClientsOptions) {
    this.#options = options;
  }

  /** The number of operations that are waiting for a response. */
  get pending(): number {
    return this.#pending;
  }

  do(operation: Operation): void {
    switch (operation.kind) {
      case "submit":
        this.#submitted.set(operation.id, operation);
        this.#submit(operation.id, operation);
        return;
      case "again": {
        const submitted = this.#submitted.get(operation.of);
        if (submitted !== undefined) this.#submit(operation.of, submitted);
        return;
      }
      case "attach":
      case "output":
        this.#about(operation.of, (id) => {
          const path = `/restate/invocation/${id}/${operation.kind}`;
          this.#request({ verb: operation.kind, to: INGRESS, call: get(path), invocation: id });
        });
        return;
      case "status":
        this.#about(operation.of, (id) => {
          // Use the verb "view", which is not checked, because the admin API may show state that is not durable yet. See
          // docs/internals/decisions/log.md#reads-wait-for-durability.
          this.#request({ verb: "view", to: ADMIN, call: get(`/invocations/${id}`), invocation: id });
        });
        return;
      case "patch-state":
        this.hasPatchedState = true;
        this.#options.patchState(operation.key);
        return;
      case "limit":
        void this.#limit(operation);
        return;
      case "rule":
        return this.#changeRule(operation);
      case "register":
        return this.register(operation.version);
      case "cell":
        return this.#callCell(operation);
      case "stray": {
        const invocation = formatInvocationId(Uint8Array.from(operation.bytes));
        const id = formatAwakeableId(invocation, FIRST_AWAKEABLE_INDEX);
        this.settle({ kind: "awakeable", id, reject: false }, false);
        return;
      }
      case "settle": {
        const { key, name } = operation;
        this.settle({ kind: "promise", key, name, reject: isAlwaysRejected(name) }, false);
        return;
      }
      case "restart-failed": {
        const from = operation.fromFailed === true ? { fromCommand: "failed" } : {};
        const body = JSON.stringify({ action: "restart", filter: { result: "failure" }, ...from });
        this.#pollBulk({ method: "POST", path: "/invocations/bulk", body });
        return;
      }
      case "schedule":
        this.#request({ verb: "schedule", to: ADMIN, call: { ...operation, method: "POST" } });
        return;
      case "read":
        return this.#read(operation);
      case "emit":
        return this.#options.streams.send(operation.id, operation);
      case "list":
        this.#request({ verb: "view", to: ADMIN, call: get("/invocations?limit=50") });
        return;
      default:
        this.#about(operation.of, (id) => this.act(id, operation.kind, operation.how));
    }
  }

  #read(operation: Operation & { readonly kind: "read" }): void {
    const read = (id?: string): void => this.#options.streams.read(operation.id, operation, id);
    if (operation.of === undefined) read();
    else this.#about(operation.of, read);
  }

  /** Polls until the bulk action has finished or the server no longer recognizes it. */
  #pollBulk(call: Omit<HttpCall, "timeoutMs">): void {
    this.#request({ verb: "bulk", to: ADMIN, call }, ({ status, body }) => {
      if (status >= 400) return;
      const { id, finished } = JSON.parse(body.toString()) as BulkProgress;
      if (!finished)
        this.#options.lifetime.after(AGAIN_MS, () => this.#pollBulk(get(`/invocations/bulk/${id}`)));
    });
  }

  /** Performs an operator action on an invocation. */
  act(id: string, verb: InvocationAction, how?: ActionVariant): void {
    const body = how === undefined ? JSON.stringify(callActionInfo(verb).sample) : BODIES[how];
    this.#request({
      verb,
      to: ADMIN,
      call: { method: "POST", path: `/invocations/${id}/${verb}`, body },
      invocation: id,
    });
  }

  register(version: number): void {
    const body = JSON.stringify({ url: `http://handlers-${version}:9080` });
    this.#request({
      verb: "register",
      to: ADMIN,
      call: { method: "POST", path: "/deployments", body },
      insists: true,
    });
  }

  /** Settles an awakeable or promise on behalf of a handler, as an external client. */
  settle(what: ExternalWait, insists = true): void {
    const verb = what.reject ? "reject" : "resolve";
    const path =
      what.kind === "awakeable"
        ? `/restate/awakeables/${what.id}/${verb}`
        : `/restate/promises/flow/${what.key}/${what.name}/${verb}`;
    const value = what.kind === "awakeable" ? "settled" : what.name;
    const body = what.reject ? JSON.stringify({ message: this.#options.rejection }) : JSON.stringify(value);
    this.#request({
      verb: what.kind === "awakeable" ? "signal" : "promise",
      to: INGRESS,
      call: { method: "POST", path, body },
      detail: path,
      invocation: what.kind === "awakeable" ? parseAwakeableId(what.id)?.invocationId : undefined,
      insists,
    });
  }

  async #limit(operation: Operation & { readonly kind: "limit" }): Promise<void> {
    const { limit, lifetime } = this.#options;
    const isDone = await limit(operation.pattern, operation.concurrency);
    if (!isDone) lifetime.after(AGAIN_MS, () => void this.#limit(operation));
  }

  #changeRule({ pattern, does }: Operation & { readonly kind: "rule" }): void {
    if ("pauseMs" in does) return this.#pause(pattern, does.pauseMs);
    this.#newestRules.set(pattern, does);
    void this.#setRule(pattern, does);
  }

  /** Stops retrying once the plan has changed the rule again. A late retry could restore a limit that the plan has lifted. */
  async #setRule(pattern: string, options: LimitRuleOptions): Promise<void> {
    const { rule, lifetime } = this.#options;
    if (this.#newestRules.get(pattern) !== options) return;
    if (!(await rule(pattern, options))) lifetime.after(AGAIN_MS, () => void this.#setRule(pattern, options));
  }

  #pause(pattern: string, ms: number): void {
    const ask = (verb: string, body: object, told?: (response: HttpResponse) => void): void => {
      const call = { method: "POST", path: `/limits/rules/${verb}`, body: JSON.stringify(body) };
      this.#request({ verb: "rule", to: ADMIN, call, insists: true }, told);
    };
    // Accept any response, because an earlier request whose response was lost might already have started the pause.
    ask("pause", { pattern, because: "a test" }, () => {
      this.#pending += 1;
      this.#options.lifetime.after(ms, () => {
        this.#pending -= 1;
        ask("resume", { pattern });
      });
    });
  }

  #callCell({ cell, does, value }: Operation & { readonly kind: "cell" }): void {
    const object = `cell/${cell}`;
    const described: ObjectOperation =
      does === "get"
        ? { object, kind: "get" }
        : does === "add"
          ? { object, kind: "add", amount: value }
          : { object, kind: "set", value: String(value) };
    this.#request({
      verb: "call",
      to: INGRESS,
      call: {
        method: "POST",
        path: `/restate/call/cell/${cell}/${does}`,
        ...(does === "get" ? {} : { body: String(value) }),
      },
      detail: describeObjectOperation(described),
    });
  }

  #about(of: number, then: (invocation: string) => void): void {
    const id = this.#invocations.get(of);
    if (id !== undefined) then(id);
  }

  #submit(id: number, submit: Submit): void {
    const { mode, program, idempotencyKey, queue } = submit;
    const path = `/restate/${scopeOf(submit)}${mode}/${pathOf(program.target, id)}${queryOf(submit)}`;
    const isRepeatable = idempotencyKey !== undefined;
    this.#request(
      {
        verb: mode,
        to: INGRESS,
        call: {
          method: "POST",
          path,
          body: inputOf(program),
          headers: {
            ...(idempotencyKey === undefined ? {} : { [IngressHeader.idempotencyKey]: idempotencyKey }),
            ...(queue === undefined ? {} : { [IngressHeader.queue]: queue }),
          },
        },
        idempotencyKey,
        detail: path,
        insists: isRepeatable,
      },
      (response) => {
        const invocation = response.headers[IngressHeader.invocationId];
        if (invocation !== undefined) this.#invocations.set(id, invocation);
      },
    );
  }

  #request(
    request: Pick<ClientRequest, "verb" | "to" | "call"> & Partial<ClientRequest>,
    told: (response: HttpResponse) => void = () => {},
    attempt = 1,
  ): void {
    const { network, lifetime, emit } = this.#options;
    const { verb, to, call, invocation, idempotencyKey, detail = call.path, insists = false } = request;
    const operation = this.#operations++;
    this.#pending += 1;
    emit({ kind: "client-sent", operation, verb, invocation, idempotencyKey, detail });
    callHttp(network, lifetime, to, { ...call, timeoutMs: TIMEOUT_MS }, (response) => {
      this.#pending -= 1;
      emit(toResponseEvent(operation, response, invocation));
      if (response !== undefined) told(response);
      const isAnswered = response !== undefined && response.status < 500 && response.status !== 429;
      if (insists && !isAnswered && attempt < AGAIN_MAX)
        lifetime.after(AGAIN_MS, () => this.#request(request, told, attempt + 1));
    });
  }
}

/**
 * Creates the event for a client's response. A failed invocation and a rejected request both have an error status, so a
 * header distinguishes them.
 */
function toResponseEvent(
  operation: number,
  response: HttpResponse | undefined,
  about: string | undefined,
): WorldEvent & { readonly kind: "client-told" } {
  if (response === undefined)
    return { kind: "client-told", operation, outcome: "unknown", status: 0, invocation: about, body: "" };
  const { status, headers } = response;
  const invocation = headers[IngressHeader.invocationId] ?? about;
  const isFailure = headers[IngressHeader.errorSource] === "invocation";
  const outcome = status < 400 ? "ok" : isFailure ? "failed" : "refused";
  return { kind: "client-told", operation, outcome, status, invocation, body: response.body.toString() };
}

function get(path: string): Omit<HttpCall, "timeoutMs"> {
  return { method: "GET", path };
}

function pathOf(target: Target, operation: number): string {
  if (target.service === "plain") return "plain/go";
  return `${target.service}/${keyFor(target, operation)}/${target.handler}`;
}

function scopeOf({ scope }: Submit): string {
  return scope === undefined ? "" : `scope/${scope}/`;
}

function queryOf({ delayMs, limitKey }: Submit): string {
  const options = [
    ...(delayMs === 0 ? [] : [`delay=${delayMs}ms`]),
    ...(limitKey === undefined ? [] : [`limit-key=${limitKey}`]),
  ];
  return options.length === 0 ? "" : `?${options.join("&")}`;
}

function inputOf(program: Program): string {
  return Buffer.from(encodeValue(program)).toString();
}
