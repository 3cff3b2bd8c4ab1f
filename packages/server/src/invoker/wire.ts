/** The interface between the invoker and the wires: how an attempt is driven, whatever transports its messages. */

import type { JournalEntry } from "@holdfast/engine";
import { ProtocolError, type SdkMessage, type StartMessage } from "@holdfast/protocol";

import type { TraceHeaders } from "../tracing/trace-contexts.ts";

/** The engine's side of a session. Receives the SDK's messages. */
export interface SessionListener {
  /**
   * Called in the order of sending. `body` is the encoded message, which may be kept. `bytes`: what the message counts as until
   * `consumed`. Default: the length of its body.
   */
  onMessage(message: SdkMessage, body: Uint8Array, bytes?: number): void;
  /**
   * The session ended without Suspension, Error or End. `reached`: false if it never reached the handler's side. Called at most
   * once, and not after `abort`.
   */
  onLost(code: LossCode, reason: string, reached: boolean, next?: NextTry): void;
}

export type LossCode = "connection-lost" | "protocol-violation" | "message-too-large" | "endpoint-refused";

/** Overrides the general rules for retrying a lost attempt. */
export type NextTry = {
  /** True if the attempt counts for the retry policy, which finally pauses the invocation. */
  readonly isCounted: boolean;
  /** Replaces the policy's delay. */
  readonly delayMs?: number;
};

/** The SDK's side of a session, as the engine uses it. No method throws or calls the listener synchronously. */
export interface Session {
  deliver(entry: JournalEntry): void;
  /** A step's result is durable. `entry` is its recorded completion. Must be called in order with `deliver`. */
  ackRun(completionId: number, entry: JournalEntry): void;
  /** Asks the handler to finish its running steps, then suspend. `drains`: it begins no further step before that. */
  requestSuspend(drains?: boolean): void;
  /** True if a cancel has come that cannot reach this attempt. */
  readonly missesCancel?: boolean;
  /** Call after a cancel was delivered, if it should stop running steps. For wires that have no other way to tell the handler. */
  interrupt?(): void;
  /** Asks the handler to report what it waits for, in a message `Awaiting`. Returns false if it will not answer. */
  askAwaited(): boolean;
  /** Ends the attempt for the engine. The listener is not called any more. */
  abort(reason: string): void;
  /** Call when messages were processed. Lets the sender continue. */
  consumed(bytes: number): void;
}

/** What an error in writing or reading a message counts as. */
export function lossCodeOf(error: unknown): LossCode {
  const isTooLarge = error instanceof ProtocolError && error.reason === "frame-too-large";
  return isTooLarge ? "message-too-large" : "protocol-violation";
}

/** The session of an attempt whose journal cannot be sent. Every further attempt would fail in the same way. */
export function unsendableSession(listener: SessionListener, code: LossCode, reason: string): Session {
  queueMicrotask(() => listener.onLost(code, reason, true));
  const ignore = (): void => {};
  return {
    deliver: ignore,
    ackRun: ignore,
    requestSuspend: ignore,
    askAwaited: () => false,
    abort: ignore,
    consumed: ignore,
  };
}

/** Data of an attempt that Restate's SDKs get besides the messages. */
export type RestateAttempt = {
  /** Version of Restate's protocol to which the invocation is pinned. */
  readonly version: number;
  /** Computed only if it is sent. */
  readonly trace: () => TraceHeaders;
};

/**
 * Calls `act` when it is certain that no other server has taken over, which is usually at once. Never calls it if one has. A wire asks before
 * it sends what has waited, because the process may have stood still meanwhile.
 */
export type WhenLeading = (act: () => void) => void;

/** The connection to one deployment. */
export interface Wire {
  /**
   * Opens a session with `start`, then `journal` (exactly `start.knownEntries` entries). `restate` is for handlers with Restate's
   * SDKs.
   */
  open(
    start: StartMessage,
    journal: readonly JournalEntry[],
    listener: SessionListener,
    restate: RestateAttempt,
  ): Session;
  /** Sends buffered messages now instead of at the end of the turn. */
  send(): void;
  /** False while the deployment does not answer. */
  readonly isReachable: boolean;
  /** While it is not reachable: why its handlers, which run, do not serve this engine, and the way out. */
  readonly refusal?: string | undefined;
  /** Looks for the deployment although no attempt needs it, on wires that keep connections between attempts. */
  lookAgain?(): void;
  /** Open connections to processes of the deployment, on wires that keep them between attempts. */
  readonly connectionCount?: number;
  /** True if functions of steps can go on without this server, and the next one gets their results. */
  readonly handsOver?: true;
  close(): void;
}

/** The reason why a deployment cannot be reached. */
export type NoWire = {
  /** True if it is no longer registered. Otherwise it may become reachable again. */
  readonly isGone: boolean;
  readonly reason: string;
};
