/**
 * The effects: everything that the fold asks the server to do. They are performed in order, after the batch that caused them is
 * durable, and only by the process that proposed it. A replay of the log drops them.
 *
 * Losing them in a crash is harmless, because each can be derived from the tables:
 * | effect        | performed by      | may be repeated                                | after a crash
 * |---------------|-------------------|------------------------------------------------|----------------------------------------
 * | start-attempt | invoker           | no: a second one is a new attempt (new number) | every running invocation gets a new attempt
 * | deliver       | invoker           | no: the session keeps order                    | the new attempt replays the journal
 * | ack-run       | invoker           | no                                             | the result is replayed as a completion
 * | abort-attempt | invoker           | yes                                            | the session ended with the process
 * | set-timer     | timer service     | yes: by key                                    | reloaded from the table `timers`
 * | clear-timer   | timer service     | yes                                            | the row is gone; firing it does nothing
 * | completed     | ingress           | yes: each waiting caller is answered once      | callers attach to the stored result
 * | deployments-changed | invoker     | yes                                            | read from the table at start
 */
import type { Result, StartMessage } from "@holdfast/protocol";

import type { JournalEntry, LimitRule } from "./rows.ts";

export type StartAttemptEffect = {
  readonly kind: "start-attempt";
  readonly id: string;
  readonly attempt: number;
  /** Undefined if no deployment serves the handler. */
  readonly deployment: string | undefined;
  /** Complete as of this record, with `knownEntries`. Entries of later records are delivered separately. */
  readonly start: StartMessage;
};
export type DeliverEffect = {
  readonly kind: "deliver";
  readonly id: string;
  readonly attempt: number;
  readonly entry: JournalEntry;
};
export type AckRunEffect = {
  readonly kind: "ack-run";
  readonly id: string;
  readonly attempt: number;
  readonly completionId: number;
  /** The recorded completion. It confirms the result on wires without acknowledgements. */
  readonly entry: JournalEntry;
  /** The journal is full: the attempt should begin no further step. */
  readonly drains?: true;
};
export type AbortAttemptEffect = {
  readonly kind: "abort-attempt";
  readonly id: string;
  readonly attempt: number;
  readonly reason: string;
  /** Error code, if the attempt failed because what its handler sent was refused. */
  readonly refusal?: string;
};
export type SetTimerEffect = { readonly kind: "set-timer"; readonly key: string; readonly due: number };
export type ClearTimerEffect = { readonly kind: "clear-timer"; readonly key: string };
export type CompletedEffect = { readonly kind: "completed"; readonly id: string; readonly result: Result };
export type DeploymentsChangedEffect = { readonly kind: "deployments-changed" };

export type Effect =
  | StartAttemptEffect
  | DeliverEffect
  | AckRunEffect
  | AbortAttemptEffect
  | SetTimerEffect
  | ClearTimerEffect
  | CompletedEffect
  | DeploymentsChangedEffect;

/** The result of a record, for its proposer. It is reported after the record is durable. */
export type Outcome =
  | { readonly ok: true; readonly detail?: OutcomeDetail }
  | { readonly ok: false; readonly code: string; readonly message: string };

/** Details of an accepted record. */
export type OutcomeDetail = {
  /** invoke, restart: id of the invocation, which may have existed before. */
  readonly id?: string;
  readonly existed?: boolean;
  /** invoke: the outcome, if the invocation existed and has completed. */
  readonly result?: Result;
  /** expire: number of removed invocations. */
  readonly removed?: number;
  /**
   * `pending`: a cancel was sent to a running handler, and takes effect later. `unchanged`: there was nothing to do.
   */
  readonly pending?: boolean;
  readonly unchanged?: boolean;
  readonly notes?: readonly string[];
  readonly version?: number;
  /** change-schedule: the occurrences that a backfill left out. */
  readonly leftOut?: readonly number[];
  /** change-limit-rules: the new rule of each change, or the removed one. */
  readonly rules?: readonly LimitRule[];
};
