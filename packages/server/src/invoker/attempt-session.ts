/**
 * One attempt under way. Gathers the messages of its handler into records, and checks its timeouts.
 *
 * Messages are proposed once per turn, so that many small ones become one record. The fold decides how the attempt ends; this
 * class only makes sure that nothing is proposed after the message that ended it.
 */

import {
  usesRestateSdk,
  type Invocation,
  type RecordBody,
  type SessionMessage,
  type Target,
} from "@holdfast/engine";
import {
  endsAttempt,
  MessageType,
  type ErrorMessage,
  type RunAttemptFailedMessage,
} from "@holdfast/protocol";

import type { HandlerMeter } from "../metrics/handler-meters.ts";
import type { AttemptSpan } from "../tracing/invocation-tracer.ts";
import type { Sent } from "./bounded-failure.ts";
import type { Session } from "./wire.ts";

export type AttemptTimeouts = {
  readonly inactivityTimeoutMs: number;
  readonly abortTimeoutMs: number;
  /** A step that is executing may take longer than the abort timeout. */
  readonly isAbortDefault: boolean;
};

type MessagesRecord = Extract<RecordBody, { readonly kind: "attempt-messages" }>;

/** Messages with which a handler reports that it, or a step, has failed for now. */
export type FailureMessage = ErrorMessage | RunAttemptFailedMessage;

const NO_FAILURES: readonly FailureMessage[] = [];

export type TimeoutAction = "none" | "request-suspend" | "abort";

/** Uses `Clock.elapsed` for all times, so that a jump of the wall clock causes no timeout. */
export class AttemptSession {
  readonly id: string;
  readonly attempt: number;
  /** Time of the start. */
  readonly begun: number;
  readonly meter: HandlerMeter;
  /** Set once the wire has opened the session. */
  session: Session | undefined;
  readonly target: Target;
  readonly usesRestateSdk: boolean;
  /** With an SDK of Restate: completion ids of the steps that have no result yet. */
  readonly #openSteps: Set<number> | undefined;
  /** See `Wire.handsOver`. */
  handsOver = false;
  /** Its Start said so. */
  isMetered = false;
  /** Span of this attempt, if tracing is on. */
  span: AttemptSpan | undefined;
  readonly #timeouts: AttemptTimeouts;
  #messages: SessionMessage[] = [];
  #childIds: string[] = [];
  #failures = NO_FAILURES;
  #bytes = 0;
  #isOver = false;
  /** Time of the last message in either direction. */
  #lastActivity: number;
  #suspendRequestedAt: number | undefined;
  #isAskedForSlot = false;

  constructor(row: Readonly<Invocation>, meter: HandlerMeter, timeouts: AttemptTimeouts, now: number) {
    this.id = row.id;
    this.attempt = row.attempt;
    this.target = row.target;
    this.usesRestateSdk = usesRestateSdk(row);
    if (this.usesRestateSdk)
      this.#openSteps = new Set([...row.open].flatMap(([id, { kind }]) => (kind === "run" ? [id] : [])));
    this.begun = now;
    this.meter = meter;
    this.#timeouts = timeouts;
    this.#lastActivity = now;
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  /** True if an SDK of Restate may still be executing the function of a step. */
  get leavesSteps(): boolean {
    return (this.#openSteps?.size ?? 0) > 0;
  }

  /** Ends the attempt. Later messages are ignored. */
  end(): void {
    this.#isOver = true;
  }

  /**
   * Adds a message that counts as `bytes` for flow control. Returns true if no other was waiting, so that the caller requests a
   * flush.
   */
  add({ message, body }: Sent, bytes: number, childId: string | undefined, now: number): boolean {
    const isFirst = this.#messages.length === 0;
    this.#messages.push({ type: message.type, body, message });
    if (childId !== undefined) this.#childIds.push(childId);
    this.#bytes += bytes;
    this.#lastActivity = now;
    if (message.type === MessageType.Error || message.type === MessageType.RunAttemptFailed)
      this.#failures = [...this.#failures, message];
    if (message.type === MessageType.Run) this.#openSteps?.add(message.completionId);
    if (message.type === MessageType.ProposeRunCompletion) this.#openSteps?.delete(message.completionId);
    if (endsAttempt(message)) this.#isOver = true;
    return isFirst;
  }

  /** Time since its last message, ms. */
  silentMs(now: number): number {
    return now - this.#lastActivity;
  }

  noteActivity(now: number): void {
    this.#lastActivity = now;
  }

  /** Returns a record of the messages since the last call, the failures among them, and the bytes that they count as. */
  take():
    | {
        readonly record: MessagesRecord;
        readonly failures: readonly FailureMessage[];
        readonly bytes: number;
      }
    | undefined {
    if (this.#messages.length === 0) return undefined;
    const taken = {
      record: {
        kind: "attempt-messages",
        id: this.id,
        attempt: this.attempt,
        messages: this.#messages,
        childIds: this.#childIds,
      } as const,
      failures: this.#failures,
      bytes: this.#bytes,
    };
    this.#failures = NO_FAILURES;
    this.#messages = [];
    this.#childIds = [];
    this.#bytes = 0;
    return taken;
  }

  /**
   * After the inactivity timeout without a message, the handler is asked to suspend; after the abort timeout that follows, the
   * attempt is aborted. `patienceMs` can bring the suspend request forward, never the abort.
   */
  checkTimeouts(now: number, patienceMs: number): TimeoutAction {
    if (this.#isOver) return "none";
    if (this.#suspendRequestedAt === undefined) {
      const silentMs = this.silentMs(now);
      if (silentMs >= this.#timeouts.inactivityTimeoutMs) this.#suspendRequestedAt = now;
      else if (silentMs < patienceMs || this.#isAskedForSlot) return "none";
      this.#isAskedForSlot = true;
      return "request-suspend";
    }
    const since = Math.max(this.#suspendRequestedAt, this.#lastActivity);
    return now - since < this.#timeouts.abortTimeoutMs ? "none" : "abort";
  }

  get timeouts(): AttemptTimeouts {
    return this.#timeouts;
  }
}
