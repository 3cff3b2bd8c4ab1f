/**
 * The interface between the engine, which drives handlers, and an SDK, which runs them. It does not depend on the wire: the
 * in-process wire is exactly this interface, and the native wire carries it over one multiplexed connection.
 */

import type { EndpointManifest } from "./manifest.ts";
import type { EngineMessage, SdkMessage, StartMessage } from "./message.ts";

/** The engine's end of one session, as the SDK sees it. Calls never throw and never re-enter the SDK synchronously. */
export interface EngineEnd {
  /** Messages of one session arrive in the order in which they were sent. Nothing may follow Suspension, Error or End. */
  receive(message: SdkMessage): void;
  /** The SDK's side has ended without a Suspension, Error or End. Called at most once. */
  closed(reason: string): void;
}

/** The SDK's end of one session, as the engine sees it. Calls never throw and never re-enter the engine synchronously. */
export interface SdkEnd {
  /**
   * The stored journal follows Start at once. Notifications, acknowledgements and suspend requests follow when they are durable.
   */
  receive(message: EngineMessage): void;
  /**
   * The engine has ended the attempt (killed, paused, aborted, shut down): abort signals fire, and messages sent later are
   * ignored.
   */
  abort(reason: string): void;
}

/** A set of handlers that an engine can drive. Implemented by the SDK in-process, and by a connection to a remote SDK. */
export interface HandlerEndpoint {
  readonly manifest: EndpointManifest;
  /** Opens a session for one attempt. `start` is delivered by this call; journal messages follow through `receive`. */
  open(start: StartMessage, engine: EngineEnd): SdkEnd;
  /** In the same process: the attempt whose handler the calling code belongs to. Undefined inside of a step. */
  callingAttempt?(): StartMessage | undefined;
}

export interface EndpointClock {
  /** Milliseconds since the Unix epoch. */
  now(): number;
  /** Milliseconds since some moment. Setting the wall clock does not change it. */
  elapsed(): number;
  /** Calls `wake` once after `ms`. The returned function cancels it. */
  after(ms: number, wake: () => void): () => void;
}

/** A log message of a handler, or one about a failed attempt. */
export interface LogEntry {
  readonly level: "debug" | "info" | "warn" | "error";
  readonly message: string;
  readonly fields: Readonly<Record<string, unknown>> | undefined;
  readonly invocationId: string;
  readonly service: string;
  readonly handler: string;
  readonly key: string;
  readonly attempt: number;
}

export type LogSink = (entry: LogEntry) => void;

/** What an embedded server provides to its handlers. */
export interface EndpointHost {
  /** Clock for retries of steps and the like. Default: the system's. Tests set a virtual one. */
  readonly clock?: EndpointClock;
  /** Receives the log. Default: the console. */
  readonly log?: LogSink;
  /** The endpoint keeps here what it awaits outside of steps, such as asynchronous schemas, so that a virtual clock can wait. */
  readonly awaitedSchemas?: Set<unknown>;
  /** With `clock`: the host asks `callingAttempt`, which is then undefined inside of a schema too. */
  readonly isWatched?: boolean;
}

/**
 * Property with which every definition can make an endpoint. An embedded server calls `definitions[0][endpointOf](definitions)`,
 * so it does not import the SDK.
 */
export const endpointOf: unique symbol = Symbol.for("holdfast.endpointOf") as never;

/** A definition made by `service()`, `object()` or `workflow()` of an SDK, as an embedding server sees it. */
export interface Servable {
  readonly [endpointOf]: (definitions: readonly Servable[], host?: EndpointHost) => HandlerEndpoint;
}

/** Reason for `SdkEnd.abort` when a handler made no progress and did not suspend in time. */
export const ABORT_TIMEOUT = "abort timeout";
/** Reason for `SdkEnd.abort` when the invocation was killed. Later steps do not wait for functions that are still running. */
export const KILLED = "killed";
/** Reason for `SdkEnd.abort` when the server stops as planned. Running functions go on, and the next attempt takes their results. */
export const HANDED_OVER = "the server stops, and the next one continues";

/** The SDK runs the undo of a step as a step whose name begins with this. */
export const UNDO_PREFIX = "undo ";

/** The SDK precedes the step of a transaction by one whose name begins with this, and ends with the name of the transaction. */
export const TICKET_PREFIX = "transaction ticket: ";
/** Message of the failure after which a transaction takes a new ticket. Replays compare it, so it never changes. */
export const TICKET_USED = "the ticket of this transaction is used up, so it takes a new one";

export function isUndoName(step: string): boolean {
  return step.startsWith(UNDO_PREFIX);
}
