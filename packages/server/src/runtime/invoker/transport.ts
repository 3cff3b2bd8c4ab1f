/** The interface between the invoker and the transports. It defines how an attempt is driven, regardless of transport. */

import type { JournalEntry, StateSnapshot } from "@holdfast/engine";
import {
  MessageType,
  type RunAckMessage,
  type SuspendMode,
  ProtocolError,
  type SdkMessage,
  type StartMessage,
} from "@holdfast/protocol";

import type { Clock } from "../../base/index.ts";
import type { TraceHeaders } from "../tracing/trace-contexts.ts";

/** The engine's side of a session. Receives the SDK's messages. */
export interface SessionListener {
  /**
   * Called for each message in the order it was sent. `body` is the encoded message, and the listener may retain it. `bytes`
   * is the message's flow-control size, which the engine later passes to `consumed`. It defaults to the length of the body.
   */
  onMessage(message: SdkMessage, body: Uint8Array, bytes?: number): void;
  /**
   * Called when the session ends without Suspension, Error or End. `reached` is false if the session never reached the
   * handler's side. Called at most once, and never after `abort`.
   */
  onLost(code: SessionLoss, reason: string, reached: boolean, next?: LostAttemptRetry): void;
}

export type SessionLoss = "connection-lost" | "protocol-violation" | "message-too-large" | "endpoint-refused";

export type LostAttemptRetry = {
  /** True if the attempt counts against the retry policy, which eventually pauses the invocation. */
  readonly isCounted: boolean;
  readonly delayMs?: number;
  /** True if the attempt is retried like one that was rejected, although its handler may have started. */
  readonly mayHaveStarted?: true;
};

/** The SDK's side of a session, as the engine uses it. No method throws or calls the listener synchronously. */
export interface SdkSession {
  deliver(entry: JournalEntry): void;
  /** Reports that a step's result is durable. `entry` is its recorded completion. Must be called in order with `deliver`. */
  ackRun(completionId: number, entry: JournalEntry, links?: readonly string[]): void;
  /** Asks the handler to finish its running steps and then suspend. With `drains`, it starts no new steps in the meantime. */
  requestSuspend(drains?: boolean): void;
  /**
   * Asks an idle handler to suspend before its inactivity timeout. Absent if the handler suspends at every wait anyway.
   */
  suspendEarly?(kind: SuspendMode): void;
  /**
   * Returns true if the handler is waiting for one of these steps, and `requestSuspend` would prevent a cancel from reaching
   * it. Absent if the transport can still deliver entries after that request.
   */
  mustStayOpen?(openSteps: ReadonlySet<number>): boolean;
  /** True if a cancel has arrived that cannot be delivered to this attempt. */
  readonly missesCancel?: boolean;
  /** True if silence does not show that the handler is idle, because it has not started or its response may be buffered. */
  readonly mayHideSteps?: boolean;
  /**
   * Stops running steps after a cancel has been delivered. Implemented by transports that cannot notify the handler
   * otherwise.
   */
  interrupt?(): void;
  /** Asks the handler to report what it is waiting for in an `Awaiting` message. Returns false if it will not respond. */
  requestAwaited(): boolean;
  /** Ends the attempt on the engine's side. The listener is not called again. */
  abort(reason: string): void;
  /** Reports that messages have been processed, which lets the sender continue. */
  consumed(bytes: number): void;
}

export function toSessionLoss(error: unknown): SessionLoss {
  const isTooLarge = error instanceof ProtocolError && error.reason === "frame-too-large";
  return isTooLarge ? "message-too-large" : "protocol-violation";
}

/** Returns a session that fails immediately because its journal cannot be sent. Every retry would fail in the same way. */
export function failedSession(listener: SessionListener, code: SessionLoss, reason: string): SdkSession {
  queueMicrotask(() => listener.onLost(code, reason, true));
  const ignore = (): void => {};
  return {
    deliver: ignore,
    ackRun: ignore,
    requestSuspend: ignore,
    requestAwaited: () => false,
    abort: ignore,
    consumed: ignore,
  };
}

/** The attempt data that Restate's SDKs receive in addition to the messages. */
export type RestateAttemptInfo = {
  /** The Restate protocol version that the invocation is pinned to. */
  readonly version: number;
  /** Returns the trace headers. They are computed only if they are sent. */
  readonly trace: () => TraceHeaders;
};

export const UNTRACED: RestateAttemptInfo = { version: 0, trace: () => ({}) };

/**
 * Calls `act` once it is certain that no other server has taken over, which is usually immediately. Never calls `act` after
 * a takeover. A transport uses this before it sends delayed data, because the process may have been frozen in the meantime.
 */
export type RunIfLeader = (act: () => void) => void;

export type RemoteTransportOptions = {
  readonly clock: Clock;
  readonly url: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly messageBytesMax: number;
  /** If omitted, the transport assumes that no other server can take over. */
  readonly whenLeading?: RunIfLeader | undefined;
};

export interface DeploymentLink {
  /**
   * Opens a session and sends `start`, followed by `journal` (exactly `start.knownEntries` entries). `restate` is for
   * handlers that use Restate's SDKs. `snapshot` is the state that `start` omits, and requires `servesState`.
   */
  open(
    start: StartMessage,
    journal: readonly JournalEntry[],
    listener: SessionListener,
    restate: RestateAttemptInfo,
    snapshot?: StateSnapshot,
  ): SdkSession;
  /** True if `open` accepts a snapshot. An SDK that cannot fetch from it receives the whole state, if that fits. */
  readonly servesState?: true;
  /** The size limit of a Start message, if the link has `servesState` and encodes its messages. */
  readonly messageBytesMax?: number | undefined;
  /** True if `open` also accepts a prefix of the journal. The remaining entries must then follow through `deliver`. */
  readonly streamsJournal?: true;
  /** True if an attempt ends at each wait, and the next one receives the whole journal again. */
  readonly endsAtWaits?: true;
  /** The number of concurrent sessions that the deployment accepts, or undefined if no limit is known. */
  readonly sessionsMax?: number | undefined;
  /** Sends buffered messages now instead of at the end of the tick. */
  send(): void;
  readonly isReachable: boolean;
  /** The reason and a suggested fix, if the deployment's handlers are running but reject this engine. */
  readonly refusal?: string | undefined;
  /**
   * Tries to reconnect even though no attempt needs the deployment. Only transports with persistent connections implement
   * this.
   */
  rescan?(): void;
  /** The number of open connections to the deployment's processes. Only for transports with persistent connections. */
  readonly connectionCount?: number;
  /** True if step functions can keep running after this server stops, and can deliver their results to the next server. */
  readonly handsOver?: true;
  /** The IDs of the connected processes. Empty if no session is open. */
  readonly processesInUse?: readonly string[];
  /** The processes that the successor in a planned handover has confirmed. See `ProcessProbe`. */
  successorReaches?: ReadonlySet<string>;
  /**
   * True if a planned handover could repeat steps despite `handsOver`. The successor must reach every process, which it cannot if
   * one is stopping, and an older SDK drops a result that is in flight while its session closes.
   */
  readonly mayRepeatSteps?: boolean;
  close(): void;
  /**
   * Like `close`, but waits for up to `ms` until each process has read that its attempts are handed over. A process aborts its steps
   * if its connection ends before that. A write to a closed socket would end it, and so would a connection of the next leader.
   */
  closeAndWait?(ms: number): Promise<void>;
}

export type TransportDown = {
  /** True if the deployment is no longer registered. Otherwise it may become reachable again. */
  readonly isGone: boolean;
  readonly reason: string;
};

/**
 * Returns the Start message, without the state if the state exceeds half of the message size limit. The handler then reads
 * state lazily.
 */
export function boundedStartMessage(start: StartMessage, messageBytesMax: number): StartMessage {
  let bytes = 0;
  for (const [key, value] of start.state) bytes += key.length + value.length;
  return stateFitsInMessage(bytes, messageBytesMax) ? start : { ...start, state: [], partialState: true };
}

export function stateFitsInMessage(stateBytes: number, messageBytesMax: number): boolean {
  return stateBytes <= messageBytesMax / 2;
}

export function runAck(completionId: number, links: readonly string[] | undefined): RunAckMessage {
  const ack = { type: MessageType.RunAck, completionId };
  return links === undefined ? ack : { ...ack, links };
}
