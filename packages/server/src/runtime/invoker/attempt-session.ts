/**
 * One attempt in flight. It collects the handler's messages into records, and checks the attempt's timeouts.
 *
 * Messages are proposed once per event-loop tick, so that many small messages become one record. The state machine decides
 * how the attempt ends. This class only ensures that nothing is proposed after the message that ended it.
 *
 * A record may end after any message. SDKs already allow for that, because a connection can break after any message.
 */

import {
  findRunningAttempt,
  invocationSerial,
  usesRestateSdk,
  type Invocation,
  type Tables,
  type HandlerTarget,
} from "@holdfast/engine";
import {
  type AwaitedIds,
  isFinalAttemptMessage,
  MessageType,
  type SuspendMode,
  type ErrorMessage,
  type RunAttemptFailedMessage,
  type SdkMessage,
} from "@holdfast/protocol";

import type { AttemptOutcomeLabel, HandlerMeter } from "../../base/index.ts";
import { isEmitEventMessage, mustWaitForEmits, type EventBarrier } from "../processor/event-barrier.ts";
import type { AttemptSpan } from "../tracing/invocation-tracer.ts";
import type { AttemptCapacity } from "./early-suspension.ts";
import type { InputHashingListener } from "./input-hashing-listener.ts";
import type { DeploymentLink, SdkSession } from "./transport.ts";
import type { EncodedSdkMessage } from "./truncate-failure.ts";

export type AttemptTimeouts = {
  readonly inactivityTimeoutMs: number;
  readonly abortTimeoutMs: number;
  /** True if the abort timeout is the default. An executing step may then run longer than the timeout. */
  readonly isAbortDefault: boolean;
  /** True if the inactivity timeout is the default. A held attempt may then wait longer than the timeout. */
  readonly isInactivityDefault: boolean;
};

/** See `HeldAttempts`. */
export type AttemptHold = {
  /** The longest wait during which the attempt is held, in ms. */
  readonly waitMsMax: number;
  /** The size of the state that the attempt started with. */
  readonly stateBytes: number;
  /** The attempt's share of the budget. */
  bytes: number;
  releasedAt: number | undefined;
};

/** The messages that report a retryable failure of the handler or of one of its steps. */
export type RetryableFailure = ErrorMessage | RunAttemptFailedMessage;

export const SDK_MESSAGES_PER_RECORD_MAX = 250;
/** A command for an existing invocation counts as this many messages, because that invocation may have to be read from the store. */
export const CROSS_INVOCATION_COMMAND_COST = 5;
const ADDRESSED_COMMANDS: ReadonlySet<number> = new Set([
  MessageType.SendSignal,
  MessageType.CompleteAwakeable,
  MessageType.AttachInvocation,
  MessageType.GetInvocationOutput,
  MessageType.Reschedule,
  MessageType.EmitEvent,
  MessageType.RequestEvent,
]);

/** A record with at least this many calls and sends is a fan-out. */
const FAN_OUT_CALLS_MIN = 10;
/** The estimated number of messages that a callee sends before it completes or suspends. */
const MESSAGES_PER_CALLEE = 4;
/**
 * The SDKs keep 4 MiB of a step's stream items for the next attempt, and repeat a step that has written more. Half of that is left
 * for the items that a step writes during a handover.
 */
const HANDOVER_OUTPUT_BYTES_MAX = 2 * 1024 * 1024;
/** The SDKs count each item as this many additional bytes. */
const OUTPUT_ITEM_OVERHEAD = 100;

/** The messages of one record, and their size for flow control. */
export type PendingRecord = {
  readonly messages: Array<EncodedSdkMessage & { readonly type: number }>;
  bytes: number;
  /** Counts toward `SDK_MESSAGES_PER_RECORD_MAX`. */
  cost: number;
  /** The number of calls and sends. */
  calls: number;
  /** The failures among the messages, if there are any. */
  failures: RetryableFailure[] | undefined;
  next: PendingRecord | undefined;
};

export type AttemptTimeoutAction = "none" | "request-suspend" | "abort";

/** An attempt in flight. All times come from the monotonic `Clock.elapsed`, so a wall-clock jump cannot trigger a timeout. */
export class AttemptSession {
  readonly id: string;
  /** See `invocationSerial`. */
  readonly serial: number;
  readonly attempt: number;
  readonly startedAt: number;
  readonly meter: HandlerMeter;
  session: SdkSession | undefined;
  listener: InputHashingListener | undefined;
  readonly target: HandlerTarget;
  readonly usesRestateSdk: boolean;
  /** For Restate's SDKs, the completion IDs of the steps that have no result yet. */
  readonly #openSteps: Set<number> | undefined;
  link: Pick<DeploymentLink, "handsOver" | "mayRepeatSteps"> | undefined;
  /** True if the attempt's Start message marked it as metered. */
  isMetered = false;
  /** See `StartMessage.isStrict`. */
  isStrict = false;
  /** The `CommitHistoryRules.links` that the handler has received. */
  links: readonly string[] | undefined;
  span: AttemptSpan | undefined;
  readonly timeouts: AttemptTimeouts;
  /** The limits that this attempt counts against. */
  capacities: readonly AttemptCapacity[] = [];
  /** Set if the attempt was held at its start, even if the hold has been released. */
  hold: AttemptHold | undefined;
  /** The last time at which the attempt was held in a wait. The inactivity timeout starts no earlier. */
  heldAt: number | undefined;
  /** The latest early suspension request since the last message. It has no effect on the timeouts. */
  earlyRequest: SuspendMode | undefined;
  /** The handler's latest response to `requestAwaited` since the last message. */
  reportedWaits: AwaitedIds | undefined;
  /** True once the attempt has added a step to the journal. */
  hasStartedStep = false;
  /** Proposes the loss of the attempt. It must run after the pending messages have been proposed. */
  proposeLoss: (() => void) | undefined;
  /** Set if there are several partitions. */
  barrier: EventBarrier | undefined;
  /** True from an event until the next message that must wait for it. That message starts a new record. */
  #followsEvent = false;
  /** The oldest and the newest of the records to propose. */
  #first: PendingRecord | undefined;
  #last: PendingRecord | undefined;
  #isOver = false;
  /** Time of the last message in either direction. */
  #lastActivity: number;
  #suspendRequestedAt: number | undefined;
  /** Time of the last timeout check that found pending messages. */
  #lastPendingAt = Number.NEGATIVE_INFINITY;
  #isSlotRequested = false;
  /** The size of the stream items that the attempt's steps have written. */
  #outputBytes = 0;

  constructor(row: Readonly<Invocation>, meter: HandlerMeter, timeouts: AttemptTimeouts, now: number) {
    this.id = row.id;
    this.serial = invocationSerial(row);
    this.attempt = row.attempt;
    this.target = row.target;
    this.usesRestateSdk = usesRestateSdk(row);
    if (this.usesRestateSdk)
      this.#openSteps = new Set([...row.open].flatMap(([id, { kind }]) => (kind === "run" ? [id] : [])));
    this.startedAt = now;
    this.meter = meter;
    this.timeouts = timeouts;
    this.#lastActivity = now;
  }

  /** A transaction follows the acknowledgement of its ticket, so that acknowledgement brings it all links. */
  takeChangedLinks(links: readonly string[] | undefined): readonly string[] | undefined {
    // Links are only appended, or replaced by `MANY_LINKS`.
    if (links === undefined || this.links === undefined || links.at(-1) === this.links.at(-1))
      return undefined;
    return (this.links = links);
  }

  /** Returns the attempt's invocation, or undefined if a record has ended the attempt. */
  rowIn(tables: Tables): Readonly<Invocation> | undefined {
    return findRunningAttempt(tables, this);
  }

  /** See `DeploymentLink.handsOver`. */
  get handsOver(): boolean {
    return this.link?.handsOver === true;
  }

  /** True if a planned handover could repeat a running step although `handsOver` is set. */
  get mayRepeatSteps(): boolean {
    return this.link?.mayRepeatSteps === true || this.#outputBytes > HANDOVER_OUTPUT_BYTES_MAX;
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  /** True if one of Restate's SDKs may still be executing a step's function. */
  get leavesSteps(): boolean {
    return (this.#openSteps?.size ?? 0) > 0;
  }

  /** Ends the attempt. Later messages are ignored. */
  end(): void {
    this.#isOver = true;
  }

  /**
   * Adds a message that counts as `bytes` for flow control. Returns true if no other message was pending, in which case the
   * caller must request a flush.
   */
  add({ message, body }: EncodedSdkMessage, bytes: number, now: number): boolean {
    const last = this.#last;
    const sent = { type: message.type, body, message };
    const cost = ADDRESSED_COMMANDS.has(message.type) ? CROSS_INVOCATION_COMMAND_COST : 1;
    const calls = message.type === MessageType.Call || message.type === MessageType.OneWayCall ? 1 : 0;
    const startsRecord = this.#followsEvent && mustWaitForEmits(message);
    if (startsRecord) this.#followsEvent = false;
    else if (this.barrier !== undefined && isEmitEventMessage(message)) this.#followsEvent = true;
    let record = last;
    if (record === undefined || startsRecord || record.cost + cost > SDK_MESSAGES_PER_RECORD_MAX) {
      record = { messages: [sent], bytes, cost, calls, failures: undefined, next: undefined };
      if (last === undefined) this.#first = record;
      else last.next = record;
      this.#last = record;
    } else {
      record.messages.push(sent);
      record.bytes += bytes;
      record.cost += cost;
      record.calls += calls;
    }
    if (message.type === MessageType.Error || message.type === MessageType.RunAttemptFailed)
      (record.failures ??= []).push(message);
    this.recordActivity(now);
    if (message.type === MessageType.Run) {
      this.hasStartedStep = true;
      this.#openSteps?.add(message.completionId);
    }
    if (message.type === MessageType.ProposeRunCompletion) this.#openSteps?.delete(message.completionId);
    if (message.type === MessageType.StepOutput)
      this.#outputBytes += body.length + OUTPUT_ITEM_OVERHEAD * message.items.length;
    if (isFinalAttemptMessage(message)) this.#isOver = true;
    return last === undefined;
  }

  get hasPending(): boolean {
    return this.#first !== undefined;
  }

  /** True if the next record must not overtake the invocation's events. */
  get waitsForEvents(): boolean {
    return this.barrier !== undefined && this.#first?.messages.some(mustWaitForEmits) === true;
  }

  /** If the next record is a fan-out, the estimated number of messages that its callees will send. Otherwise, 0. */
  get fanOutCost(): number {
    const calls = this.#first?.calls ?? 0;
    return calls < FAN_OUT_CALLS_MIN ? 0 : MESSAGES_PER_CALLEE * calls;
  }

  /** True if the start or the result of a step has not been proposed yet. */
  get hasPendingStep(): boolean {
    for (let record = this.#first; record !== undefined; record = record.next)
      if (
        record.messages.some(
          ({ type }) => type === MessageType.Run || type === MessageType.ProposeRunCompletion,
        )
      )
        return true;
    return false;
  }

  discardPending(): void {
    this.#first = this.#last = undefined;
  }

  silentMs(now: number): number {
    return now - this.#lastActivity;
  }

  /** Returns the time since the inactivity timeout asked the handler to suspend, or 0 if it has not. */
  suspendRequestedMs(now: number): number {
    return now - (this.#suspendRequestedAt ?? now);
  }

  recordActivity(now: number): void {
    this.reportedWaits = undefined;
    this.earlyRequest = undefined;
    this.#lastActivity = now;
  }

  /** Removes and returns the oldest record. */
  take(): Readonly<PendingRecord> | undefined {
    const record = this.#first;
    this.#first = record?.next;
    if (this.#first === undefined) this.#last = undefined;
    return record;
  }

  /**
   * Checks the attempt's timeouts. If the inactivity timeout passes without a message, the handler is asked to suspend. If
   * the abort timeout then also passes, the attempt is aborted. If `timeoutMs` is shorter than the inactivity timeout, the
   * suspend request is sent earlier, but the time of the abort does not change.
   *
   * Pending messages restart the abort timeout, because the handler may be waiting for the server to acknowledge them.
   */
  checkTimeouts(now: number, timeoutMs: number): AttemptTimeoutAction {
    if (this.#isOver) return "none";
    if (this.hasPending) this.#lastPendingAt = now;
    if (this.#suspendRequestedAt === undefined) {
      const silentMs = this.silentMs(now);
      const { inactivityTimeoutMs, abortTimeoutMs } = this.timeouts;
      const isInactive = Math.min(silentMs, now - (this.heldAt ?? this.#lastActivity)) >= inactivityTimeoutMs;
      if (!isInactive && (silentMs < timeoutMs || this.#isSlotRequested)) return "none";
      // The handler cannot suspend before its step ends, so postponing the request costs nothing.
      if (this.#openSteps !== undefined && this.session?.mustStayOpen?.(this.#openSteps) === true)
        return silentMs < inactivityTimeoutMs + abortTimeoutMs ? "none" : "abort";
      if (isInactive) this.#suspendRequestedAt = now;
      this.#isSlotRequested = true;
      return "request-suspend";
    }
    const since = Math.max(this.#suspendRequestedAt, this.#lastActivity, this.#lastPendingAt);
    return now - since < this.timeouts.abortTimeoutMs ? "none" : "abort";
  }
}

export function attemptOutcome({ type }: SdkMessage): AttemptOutcomeLabel {
  if (type === MessageType.Error) return "failed";
  return type === MessageType.Suspension ? "suspended" : "completed";
}
