/**
 * Sends a replica's client operations to the leader, so that each takes effect once across failovers.
 *
 * The leader marks the records of a request, and this replica applies the whole log. A link belongs to one epoch, and is opened
 * only after this replica has applied all earlier epochs. When a request is repeated in a new epoch, the replica therefore knows
 * every record that the request has produced, and sends their outcomes along. Within an epoch, the leader detects duplicates.
 */

import { randomBytes } from "node:crypto";

import type { ApplyOutcome, LogRecord } from "@holdfast/engine";
import {
  HoldfastError,
  isErrorCode,
  isRawJsonNumber,
  type ReadStreamOptions,
  type Result,
} from "@holdfast/protocol";

import { decodeProcedureValue, encodeProcedureValue, LEADER_RECONNECT_MS } from "../../../cluster/index.ts";
import { ANY_SERIAL, type CompletionWaiters } from "../../../runtime/index.ts";
import { OPERATIONS, type OperationName } from "../client-operations.ts";
import type { HoldRule } from "./held-requests.ts";
import type { OperationResult } from "./request-executor.ts";
import {
  type ClientMessage,
  type LeaderMessage,
  type LinkListener,
  type OperationRequest,
  type OperationResponse,
  requestMarkerPrefix,
  type Send,
} from "./request-link.ts";

export type RequestRouterDeps = {
  readonly timeoutMs: number;
  readonly completions: CompletionWaiters;
  /** Opens a link to the leader, or calls `onClose` if this replica has not caught up with a leader. */
  readonly connect: (listener: LinkListener) => void;
  /** Returns true if this replica's tables are readable and contain the position. Otherwise, starts to read the log. */
  readonly hasApplied: (position: number) => boolean;
  /** Applies to the open link. It is called once per request and epoch, because the leader ignores a request that arrives out of order. */
  readonly whyHeld: HoldRule;
  readonly whyNotReady: () => string | undefined;
  readonly onWarning: (message: string) => void;
};

type Pending = PromiseWithResolvers<unknown> & {
  request: OperationRequest;
  readonly cleanup: DisposableStack;
  /** The epoch of the link on which the request was last sent. */
  sentIn?: number | undefined;
  /** The reason why the request was not sent on the latest link. */
  heldBecause?: string | undefined;
  /** The epoch to which `heldBecause` applies. */
  checkedIn?: number | undefined;
  /** The awaited result as this replica read it from the log. It is used if the leader has removed the invocation. */
  localResult?: Result;
};

type StartedInvocation = { readonly serial: number; result: Result | undefined };

export class RequestRouter {
  readonly #deps: RequestRouterDeps;
  readonly #clientId = randomBytes(12).toString("base64url");
  readonly #markerPrefix = requestMarkerPrefix(this.#clientId);
  /** By sequence number, in ascending order. */
  readonly #pending = new Map<number, Pending>();
  /** The responses that wait for this replica to apply their position, so that a caller can read its own writes. */
  readonly #responses = new Map<Pending, OperationResponse>();
  /**
   * The invocations that this replica's current requests have started, with their results. An invocation can complete, and be
   * removed by retention, before its caller has learned its ID.
   */
  readonly #started = new Map<string, StartedInvocation>();
  #sequence = 0;
  #link: { readonly epoch: number; readonly send: Send<ClientMessage> } | undefined;
  /** True while a link is open, is being opened, or is about to be retried. */
  #isConnecting = false;
  #state: "open" | "draining" | "closed" = "open";

  constructor(deps: RequestRouterDeps) {
    this.#deps = deps;
  }

  async run(
    name: OperationName,
    args: readonly unknown[],
    signal?: ReadStreamOptions["signal"],
  ): Promise<unknown> {
    if (this.#state !== "open" && name !== "result") throw new HoldfastError("shutting-down");
    signal?.throwIfAborted();
    const awaitedId = name === "result" ? String(args[0]) : undefined;
    const started = awaitedId === undefined ? undefined : this.#started.get(awaitedId);
    if (started?.result !== undefined) return started.result;
    if (this.#state === "closed") throw closedBeforeResultError();
    const portable = name === "act" ? applyToJson(args) : args;
    const request = { sequence: ++this.#sequence, name, args: encodeProcedureValue(portable), recorded: [] };
    const pending: Pending = { ...Promise.withResolvers(), request, cleanup: new DisposableStack() };
    this.#pending.set(request.sequence, pending);
    if (awaitedId === undefined)
      pending.cleanup.use(setTimeout(() => this.#timeOut(pending), this.#deps.timeoutMs));
    else if (started === undefined) this.#keepLatestResult(pending, awaitedId);
    else {
      const onCompleted = (result: Result): void => this.#remove(pending).resolve(result);
      pending.cleanup.defer(
        this.#deps.completions.add({ id: awaitedId, serial: started.serial, onCompleted }),
      );
    }
    const abort = (): void =>
      this.#remove(pending).resolve(Promise.resolve().then(() => signal?.throwIfAborted()));
    signal?.addEventListener("abort", abort);
    pending.cleanup.defer(() => signal?.removeEventListener("abort", abort));
    this.#send(pending);
    this.#connect();
    return pending.promise;
  }

  /** This replica has not seen the start. It may be behind, so a result may belong to an earlier invocation with the same ID. */
  #keepLatestResult(pending: Pending, id: string): void {
    const onCompleted = (result: Result): void => {
      pending.localResult = result;
      this.#keepLatestResult(pending, id);
    };
    pending.cleanup.defer(this.#deps.completions.add({ id, serial: ANY_SERIAL, onCompleted }));
  }

  /** Call this for every durable record that may belong to this replica. A record can be reported more than once. */
  observe({ body, documents }: Omit<LogRecord, "at">, outcome: ApplyOutcome): void {
    const marker = documents?.[0]?.key;
    if (marker?.startsWith(this.#markerPrefix) !== true) return;
    const [sequence = 0, index = 0] = marker.slice(this.#markerPrefix.length).split("/").map(Number);
    const pending = this.#pending.get(sequence);
    if (pending === undefined) return;
    pending.request.recorded[index] = outcome;
    if (body.kind !== "invoke" || !outcome.ok) return;
    const { id, serial, result } = outcome.detail ?? {};
    if (id === undefined || serial === undefined) return;
    const started: StartedInvocation = { serial, result };
    this.#started.set(id, started);
    const stop = this.#deps.completions.add({
      id,
      serial,
      onCompleted: (later) => (started.result = later),
    });
    // A caller attaches in the microtasks that follow the response.
    pending.cleanup.defer(() => {
      setImmediate(() => {
        stop();
        if (this.#started.get(id) === started) this.#started.delete(id);
      });
    });
  }

  /** Call this whenever the replica has applied more of the log. */
  deliverResponses(): void {
    for (const [pending, { position }] of this.#responses) {
      if (!this.#deps.hasApplied(position)) return;
      this.#settle(pending);
    }
  }

  /** Call this if the replica has skipped entries by loading a checkpoint. They may have contained its records. */
  reportSkippedEntries(): void {
    for (const pending of this.#pending.values()) if (mayHaveEffect(pending)) this.#settle(pending);
  }

  /** Checks the held requests again. They get new sequence numbers, because later requests may have overtaken them. */
  releaseHeld(): void {
    const held = [...this.#pending.values()].filter(
      ({ heldBecause, request }) => heldBecause !== undefined && request.recorded.length === 0,
    );
    for (const pending of held) {
      this.#pending.delete(pending.request.sequence);
      pending.request = { ...pending.request, sequence: ++this.#sequence };
      pending.checkedIn = undefined;
      this.#pending.set(pending.request.sequence, pending);
      this.#send(pending);
    }
  }

  /** Starts no further writes, and waits up to `ms` for the outcomes of those that were sent. */
  async drain(ms: number): Promise<void> {
    if (this.#state !== "open") return;
    this.#state = "draining";
    const sent: Array<Promise<unknown>> = [];
    for (const pending of this.#pending.values()) {
      if (mayHaveEffect(pending)) sent.push(pending.promise);
      else if (pending.request.name !== "result") this.#settle(pending);
    }
    const timer = setTimeout(() => this.close(), Math.min(ms, this.#deps.timeoutMs));
    await Promise.allSettled(sent);
    clearTimeout(timer);
  }

  /** Settles every request, including those that wait for the result of an invocation. */
  close(): void {
    this.#state = "closed";
    for (const pending of this.#pending.values()) this.#settle(pending);
  }

  #connect(): void {
    if (this.#isConnecting || this.#pending.size === 0) return;
    this.#isConnecting = true;
    this.#deps.connect({
      clientId: this.#clientId,
      onOpen: (epoch, send) => {
        this.#link = { epoch, send };
        for (const pending of this.#pending.values()) if (!this.#responses.has(pending)) this.#send(pending);
      },
      onMessage: (message) => this.#receive(message),
      onClose: () => {
        this.#link = undefined;
        setTimeout(() => {
          this.#isConnecting = false;
          this.#connect();
        }, LEADER_RECONNECT_MS).unref();
      },
    });
  }

  #send(pending: Pending): void {
    if (this.#link === undefined) return;
    const { epoch, send } = this.#link;
    const { name, recorded } = pending.request;
    if (pending.checkedIn !== epoch) pending.heldBecause = this.#deps.whyHeld(pending.request);
    pending.checkedIn = epoch;
    if (pending.heldBecause !== undefined) {
      // All earlier epochs have been applied, so a request without records has had no effect.
      if (recorded.length === 0) pending.sentIn = undefined;
    } else if (OPERATIONS[name].recovery === "once" && recorded.length > 0 && pending.sentIn !== epoch)
      this.#settle(pending);
    else {
      pending.sentIn = epoch;
      send({ ...pending.request, recorded: [...recorded] });
    }
  }

  #receive(message: LeaderMessage): void {
    if ("warning" in message) this.#deps.onWarning(message.warning);
    else {
      const pending = this.#pending.get(message.sequence);
      if (pending !== undefined) this.#responses.set(pending, message);
      this.deliverResponses();
    }
  }

  /** A long operation, such as a large restart, may continue for as long as its leader is healthy. */
  #timeOut(pending: Pending): void {
    if (this.#link === undefined || (pending.heldBecause ?? this.#deps.whyNotReady()) !== undefined)
      this.#settle(pending);
    else pending.cleanup.use(setTimeout(() => this.#timeOut(pending), this.#deps.timeoutMs));
  }

  /** Settles a request with its response, or with an error that says whether it may have taken effect. */
  #settle(pending: Pending): void {
    const response = this.#responses.get(pending);
    const { resolve, reject } = this.#remove(pending);
    const result = response && (decodeProcedureValue(response.result) as OperationResult);
    if (result === undefined) reject(this.#noResponseError(pending));
    else if ("output" in result) resolve(result.output);
    else if (pending.localResult !== undefined) resolve(pending.localResult);
    else if ("thrown" in result) reject(result.thrown);
    else {
      const { code, details } = result.error;
      reject(new HoldfastError(isErrorCode(code) ? code : "internal-error", details, result.error));
    }
  }

  #noResponseError(pending: Pending): HoldfastError {
    if (pending.request.name === "result") return closedBeforeResultError();
    const message = "The leader did not confirm the request, which may have taken effect";
    if (mayHaveEffect(pending)) return new HoldfastError("outcome-unknown", {}, { message });
    if (this.#state !== "open") return new HoldfastError("shutting-down");
    const reason = this.#deps.whyNotReady() ?? pending.heldBecause ?? "the leader is starting or unreachable";
    return new HoldfastError("not-ready", { reason }, { hint: "No work was started. Retry shortly." });
  }

  #remove(pending: Pending): Pending {
    const { sequence } = pending.request;
    this.#pending.delete(sequence);
    this.#responses.delete(pending);
    pending.cleanup.dispose();
    this.#link?.send({ acknowledged: sequence });
    return pending;
  }
}

/** `shutting-down` would tell a caller to repeat a call that has been accepted. */
function closedBeforeResultError(): HoldfastError {
  return new HoldfastError("outcome-unknown", {}, { message: "The engine closed before the result arrived" });
}

function mayHaveEffect({ request, sentIn }: Pending): boolean {
  return sentIn !== undefined && OPERATIONS[request.name].recovery !== "repeat";
}

/** The input of a restart is stored as JSON, but serialization would drop the `toJSON` methods of the application's classes. */
function applyToJson(value: unknown): unknown {
  if (typeof value !== "object" || value === null || isRawJsonNumber(value)) return value;
  if ("toJSON" in value && typeof value.toJSON === "function") return Reflect.apply(value.toJSON, value, []);
  if (Array.isArray(value)) return value.map(applyToJson);
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, applyToJson(item)]));
}
