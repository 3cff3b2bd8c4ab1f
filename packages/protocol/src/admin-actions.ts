/** Bodies of the admin API for actions on one invocation, and on many. */

import type { JournalEntryInfo } from "./admin.ts";
import type { InvocationFilter } from "./invocation-filter.ts";
import type { Identity } from "./roles.ts";

export type InvocationAction = "cancel" | "kill" | "pause" | "resume" | "restart" | "purge" | "reschedule";

/** `POST` or `PATCH /invocations/{id}/{action}`; fields that an action does not know are refused. */
export type InvocationActionRequest = {
  /** resume, restart: deployment to run on. Default: keep for resume, latest for restart. */
  readonly deployment?: "keep" | "latest" | (string & {});
  /**
   * restart: keep the journal up to and including this command, or all that succeeded before the step that "failed". Default 0, the
   * input only.
   */
  readonly fromCommand?: RestartFrom;
  /** restart: keep the journal up to and including this command, with this value in place of its result. */
  readonly result?: { readonly command: number; readonly value: unknown };
  /** restart: only answer with the `plan`. For bulk actions: report what the action would do, and change nothing. */
  readonly dryRun?: boolean;
  /** purge: keep the outcome. */
  readonly journalOnly?: boolean;
  /** reschedule: the new start, as an ISO date. Without `at` and `delay`, the invocation starts now. */
  readonly at?: string;
  /** reschedule: the new start as a duration from now. */
  readonly delay?: string;
};

export type InvocationActionResponse = {
  readonly id: string;
  readonly action: InvocationAction;
  /**
   * `done`: the action has taken effect. `requested`: it takes effect at the handler's next wait. `unchanged`: there was nothing
   * to do.
   */
  readonly outcome: "done" | "requested" | "unchanged";
  /** restart: the new invocation. */
  readonly newInvocationId?: string;
  /** restart from the failed step: why it begins where it does. */
  readonly reason?: string;
  /** restart with `dryRun`: what it would do. Nothing has changed. */
  readonly dryRun?: boolean;
  readonly plan?: RestartPlan;
};

/** What a restart would keep and do again. Both lists have the first hundred. */
export type RestartPlan = {
  /** Last command that is kept; 0 for the input. */
  readonly fromCommand: number;
  readonly keptCount: number;
  readonly kept: readonly RestartStep[];
  readonly againCount: number;
  readonly again: readonly RestartStep[];
};

/** A step, call or wait of a journal. */
export type RestartStep = Pick<JournalEntryInfo, "type" | "name" | "detail"> & {
  readonly commandIndex: number;
  readonly succeeded: boolean;
  /** Message of its failure. */
  readonly failure?: string;
};

/**
 * `POST /invocations/bulk`. The response comes at once, with the progress so far; `/invocations/bulk/{id}` has later progress.
 */
export type BulkRequest = Omit<InvocationActionRequest, "result"> & {
  readonly action: InvocationAction;
  /** Needs at least one condition. */
  readonly filter: InvocationFilter;
  /** Largest number of invocations to change. */
  readonly limit?: number;
  /** restart: also restart invocations that another restarted one calls again, and those that were restarted before. */
  readonly repeat?: boolean;
  /** restart: also restart what was cancelled or killed. A filter with `ids` does that anyway. */
  readonly includeCancelled?: boolean;
};

export type BulkProgress = {
  readonly id: string;
  readonly action: InvocationAction;
  readonly filter?: InvocationFilter;
  /** Who ordered it. */
  readonly by?: Identity;
  readonly reason?: string;
  readonly dryRun: boolean;
  readonly startedAt: string;
  readonly matched: number;
  /** In a dry run: the number of invocations that would be changed, and of those that would be refused. */
  readonly done: number;
  readonly failedCount: number;
  /** The first hundred failures. */
  readonly failed: ReadonlyArray<{ readonly id: string; readonly code: string; readonly message: string }>;
  /** Number of matching invocations that were skipped, so that nothing is done twice. */
  readonly leftOutCount: number;
  /** The first hundred skipped invocations. */
  readonly leftOut: ReadonlyArray<{ readonly id: string; readonly reason: string }>;
  /** restart from the failed step: why they begin where they do, and how many. The most frequent first, up to a hundred. */
  readonly reasons?: ReadonlyArray<{ readonly reason: string; readonly count: number }>;
  /** restart: the first hundred restarted invocations, with the new ones. */
  readonly restarted?: ReadonlyArray<{ readonly id: string; readonly newInvocationId: string }>;
  readonly finished: boolean;
  readonly finishedAt?: string;
  /** Reason for an early end: an operator stopped it, or this error occurred. */
  readonly stopped?: string;
};

/**
 * The last command that a restart keeps. "failed" keeps what still holds, and repeats the failures that ended the run. "all-failed"
 * repeats those as well after which the handler went on.
 */
export type RestartFrom = number | "failed" | "all-failed";
