/**
 * Effects are the actions that the state machine asks the server to perform. They are performed in order, after the batch
 * that caused them is durable, and only by the process that proposed it. Log replay discards them.
 *
 * Losing effects in a crash is harmless, because each one can be derived from the tables:
 * | effect              | performed by  | safe to repeat               | after a crash
 * |---------------------|---------------|------------------------------|--------------------------------------------
 * | start-attempt       | invoker       | no: it starts a new attempt  | every running invocation gets a new attempt
 * | deliver             | invoker       | no: the session is ordered   | the new attempt replays the journal
 * | ack-run             | invoker       | no                           | the result is replayed as a completion
 * | abort-attempt       | invoker       | yes                          | the session ended with the process
 * | set-timer           | timer service | yes: timers are keyed        | reloaded from the `timers` table
 * | clear-timer         | timer service | yes                          | the row is gone; firing it does nothing
 * | completed           | ingress       | yes: one response per caller | callers attach to the stored result
 * | stream-written      | stream feeds  | yes: readers have offsets    | readers reconnect with their offsets
 * | send-messages       | links         | yes: messages are numbered   | the outboxes are sent again
 * | deployments-changed | invoker       | yes                          | read from the table at startup
 */
import type { Result, StartMessage } from "@holdfast/protocol";

import type { EventRecipient } from "./event-rows.ts";
import type { JournalEntry, LimitRule } from "./rows.ts";
import type { StateSnapshot } from "./state-snapshots.ts";

export type StartAttemptEffect = {
  readonly kind: "start-attempt";
  readonly id: string;
  /** See `invocationSerial`. */
  readonly serial: number;
  readonly attempt: number;
  /** Undefined if no deployment serves the handler. */
  readonly deployment: string | undefined;
  /**
   * The start message, including `knownEntries`, at the time the record was applied. Entries from later records are
   * delivered separately. For a delayed attempt, the invoker can raise `knownEntries` instead.
   */
  readonly start: StartMessage;
  /** Set if the state is large. `start` then omits it, and the invoker serves it from here. */
  readonly snapshot: StateSnapshot | undefined;
};
export type DeliverNotificationEffect = {
  readonly kind: "deliver";
  readonly id: string;
  readonly attempt: number;
  readonly entry: JournalEntry;
};
export type AckStepResultEffect = {
  readonly kind: "ack-run";
  readonly id: string;
  readonly attempt: number;
  readonly completionId: number;
  /** The recorded completion. On transports without acknowledgements, this entry is sent to confirm the result. */
  readonly entry: JournalEntry;
  /** Set if the journal is full. The attempt should not start any more steps. */
  readonly drains?: true;
  /** The links at the time of the record, if the invocation stores an origin. A later record may have removed its row. */
  readonly links?: readonly string[];
};
export type AbortAttemptEffect = {
  readonly kind: "abort-attempt";
  readonly id: string;
  readonly attempt: number;
  readonly reason: string;
  /** The error code, if the attempt failed because a message from its handler was rejected. */
  readonly refusal?: string;
};
export type SetTimerEffect = { readonly kind: "set-timer"; readonly key: string; readonly due: number };
export type ClearTimerEffect = { readonly kind: "clear-timer"; readonly key: string };
export type CompletedEffect = {
  readonly kind: "completed";
  readonly id: string;
  /** See `invocationSerial`. */
  readonly serial: number;
  readonly result: Result;
};
export type DeploymentsChangedEffect = { readonly kind: "deployments-changed" };
/** The entries of a stream before the offset `next` are durable. */
export type StreamWrittenEffect = {
  readonly kind: "stream-written";
  readonly key: string;
  readonly createdAt: number;
  readonly next: number;
};

/** The messages for another partition that have a number below `tail` are durable. */
export type FlushPartitionOutboxEffect = {
  readonly kind: "send-messages";
  readonly to: number;
  readonly tail: number;
  /** True if the newest message may wait briefly for the next one, because the receiver rarely needs it sooner. */
  readonly isDeferrable: boolean;
};

export type Effect =
  | FlushPartitionOutboxEffect
  | StartAttemptEffect
  | DeliverNotificationEffect
  | AckStepResultEffect
  | AbortAttemptEffect
  | SetTimerEffect
  | ClearTimerEffect
  | CompletedEffect
  | StreamWrittenEffect
  | DeploymentsChangedEffect;

/** The result of applying a record. It is reported to the proposer once the record is durable. */
export type ApplyOutcome =
  | { readonly ok: true; readonly detail?: ApplyOutcomeDetail }
  | { readonly ok: false; readonly code: string; readonly message: string };

export type ApplyOutcomeDetail = {
  /** invoke, restart: the id of the invocation, which may have existed already. emit-event: the ID of the event. */
  readonly id?: string;
  readonly existed?: boolean;
  /** invoke: see `invocationSerial`. */
  readonly serial?: number;
  /** invoke: the outcome, if the invocation existed and has completed. */
  readonly result?: Result;
  /** emit-event: the subscribers. The id is "" for a handler that takes batches. */
  readonly started?: readonly EventRecipient[];
  /** expire: the number of invocations removed. trim-streams: the number of streams. */
  readonly removed?: number;
  /**
   * `pending` means that a cancellation was sent to a running handler and takes effect later, or that a `receive` record
   * has left some of its messages unapplied. `unchanged` means that the record had no effect.
   */
  readonly pending?: boolean;
  readonly unchanged?: boolean;
  /** cancel: the invocation had already failed, so the cancellation only prevents its repair. */
  readonly hadFailed?: true;
  /** pause: an error had already paused the invocation, so the record only prevents its automatic resumption and its repair. */
  readonly wasPaused?: true;
  /** signal: the invocation had failed, and has recorded the signal for its repair. The sender is told that it was not delivered. */
  readonly isLate?: true;
  readonly notes?: readonly string[];
  readonly version?: number;
  /** change-schedule: the occurrences that a backfill omitted. */
  readonly leftOut?: readonly number[];
  /** change-limit-rules: for each change, the new rule or the removed one. */
  readonly rules?: readonly LimitRule[];
};
