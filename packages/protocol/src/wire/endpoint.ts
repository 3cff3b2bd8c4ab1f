/**
 * The interface between the engine, which drives handlers, and an SDK, which runs them. It is independent of the transport:
 * the in-process transport is exactly this interface, and the native transport carries it over one multiplexed connection.
 */

import type { Interceptor } from "../interceptor.ts";
import type { EndpointManifest } from "./manifest.ts";
import type { EngineMessage, SdkMessage, StartMessage } from "./message.ts";

/** The engine's end of one session, as the SDK sees it. Calls never throw and never re-enter the SDK synchronously. */
export interface EngineSessionPort {
  /** Messages of one session arrive in the order in which they were sent. Nothing may follow Suspension, Error or End. */
  receive(message: SdkMessage): void;
  /** Reports that the SDK's side of the session has ended without a Suspension, Error or End message. Called at most once. */
  closed(reason: string): void;
  /** Returns true if the engine has probably ended the attempt, because the transport has just been silent for too long. */
  wasSilent?(): boolean;
}

/** The SDK's end of one session, as the engine sees it. Calls never throw and never re-enter the engine synchronously. */
export interface SdkSessionPort {
  /**
   * Receives a message. The stored journal follows Start immediately. Notifications, acknowledgements and suspend requests
   * follow once they are durable.
   */
  receive(message: EngineMessage): void;
  /**
   * Reports that the engine has ended the attempt because of a kill, pause, abort or shutdown. The attempt's abort signals
   * fire, and any messages sent afterward are ignored.
   */
  abort(reason: string): void;
}

/** A set of handlers that an engine can drive. Implemented by the SDK in-process, and by a connection to a remote SDK. */
export interface HandlerEndpoint {
  readonly manifest: EndpointManifest;
  /** The endpoint supports `StartMessage.servesState`. */
  readonly fetchesState?: true;
  /** Opens a session for one attempt. `start` is delivered by this call; journal messages follow through `receive`. */
  open(start: StartMessage, engine: EngineSessionPort): SdkSessionPort;
  /** In-process only. Returns the attempt whose handler is running the calling code, or undefined inside a step. */
  callingAttempt?(): StartMessage | undefined;
}

export interface EndpointClock {
  /** Milliseconds since the Unix epoch. */
  now(): number;
  /** Monotonic milliseconds since an arbitrary moment. Changes to the wall clock do not affect it. */
  elapsed(): number;
  /** Calls `wake` once after `ms`. The returned function cancels it. */
  after(ms: number, wake: () => void): () => void;
}

/** A log message from a handler, or about a failed attempt. */
export interface LogEntry {
  readonly level: "debug" | "info" | "warn" | "error";
  readonly message: string;
  readonly fields: Readonly<Record<string, unknown>> | undefined;
  readonly invocationId: string;
  readonly service: string;
  readonly handler: string;
  readonly key: string;
  readonly attempt: number;
  /** The string `code` of the error, for a failed execution of a step with `retry`, an unhandled rejection or a listener. */
  readonly errorCode?: string;
}

export type LogSink = (entry: LogEntry) => void;

/** The facilities that an embedded server provides to its handlers. */
export interface EmbeddedHostDeps {
  /** The release name for the manifest. Defaults to the name from the environment. */
  readonly release?: string | undefined;
  /** The clock for step retries and similar timing. Defaults to the system clock. Tests set a virtual one. */
  readonly clock?: EndpointClock;
  /** Receives log entries. Defaults to the console. */
  readonly log?: LogSink;
  readonly interceptors?: readonly Interceptor[] | undefined;
  /**
   * A set to which the endpoint adds the promises that it awaits outside of steps, such as asynchronous schema validations.
   * A virtual clock uses the set to wait for those promises.
   */
  readonly awaitedSchemas?: Set<unknown>;
  /**
   * Set this together with `clock` if the host uses `callingAttempt`. It makes `callingAttempt` also return undefined inside
   * schema validation.
   */
  readonly isWatched?: boolean;
  /** If false, turns off the development warnings, which `clock` enables. */
  readonly warnings?: boolean | undefined;
}

/**
 * The property through which every definition can create an endpoint. An embedded server calls
 * `definitions[0][ENDPOINT_FACTORY_KEY](definitions)`, so it does not have to import the SDK.
 */
export const ENDPOINT_FACTORY_KEY: unique symbol = Symbol.for("holdfast.endpointOf") as never;

/** The option of `serve` with which `holdfast dev` enables its warnings. Older SDKs ignore it, because it is a symbol. */
export const DEV_MODE_SYMBOL: symbol = Symbol.for("holdfast.in-development");

/** A definition created by an SDK's `service()`, `object()` or `workflow()`, as an embedded server sees it. */
export interface Servable {
  readonly [ENDPOINT_FACTORY_KEY]: (
    definitions: readonly Servable[],
    host?: EmbeddedHostDeps,
  ) => HandlerEndpoint;
}

/** Reason for `SdkSessionPort.abort` when a handler made no progress and did not suspend in time. */
export const ABORT_REASON_TIMEOUT = "abort timeout";
/** Reason for `SdkSessionPort.abort` when the invocation was killed. Later steps do not wait for functions that are still running. */
export const ABORT_REASON_KILLED = "killed";
/** Reason for `SdkSessionPort.abort` during a graceful shutdown. Running functions continue, and the next attempt uses their results. */
export const ABORT_REASON_SHUTDOWN = "the server stops, and the next one continues";

/**
 * Formats a log entry for a console. The result may contain caller input, so pass it through `escapeLine` before writing it
 * to a terminal.
 */
export function formatLogLine({ service, handler, key, invocationId, message }: LogEntry): string {
  const target = key === "" ? `${service}/${handler}` : `${service}/${key}/${handler}`;
  return `[${target} ${invocationId}] ${message}`;
}
/** Reason for `SdkSessionPort.abort` when the last messages may not have been recorded. The next attempt uses the results among them. */
export const ABORT_REASON_CONNECTION_LOST = "the connection to the engine was lost";
