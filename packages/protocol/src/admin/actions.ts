/** Bodies of the admin API for actions on one invocation, and on many. */

import type { InvocationAction, InvocationActionRequest } from "../invocation-actions.ts";
import type { InvocationFilter } from "../invocation-filter.ts";
import type { Identity } from "../roles.ts";
import type { JournalEntryInfo } from "./invocations.ts";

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
  /** What there is to know beside the outcome, such as why a restart from the failed step begins where it does. */
  readonly reason?: string;
  /** move with `resume`: the invocation was already on the target deployment, so it was resumed but not moved. */
  readonly onlyResumed?: boolean;
  /** True after a dry run: nothing has changed. */
  readonly dryRun?: boolean;
  /** restart with `dryRun`: what it would do. */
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
  /** What an edit changes in the input: the first twenty places. */
  readonly changes?: readonly InputChange[];
};

/** The values are JSON texts, shortened. One is absent if the field is added or removed. */
export type InputChange = { readonly path: string; readonly before?: string; readonly after?: string };

/** How often the restarts of a bulk action would keep a step, and do it again. */
export type RestartStepCount = {
  readonly name: string;
  readonly kept: number;
  readonly again: number;
  /** Those among `again` that keep their idempotency key. */
  readonly sameKey: number;
};

/** A step, call or wait of a journal. */
export type RestartStep = Pick<JournalEntryInfo, "type" | "name" | "detail"> & {
  readonly commandIndex: number;
  readonly succeeded: boolean;
  /** A step that is executed again with the idempotency key that it had. */
  readonly sameKey?: true;
  /** Message of its failure. */
  readonly failure?: string;
};

/**
 * `POST /invocations/bulk`. The response comes at once, with the progress so far; `/invocations/bulk/{id}` has later progress.
 */
export type BulkRequest = Omit<InvocationActionRequest, "input"> & {
  readonly action: InvocationAction;
  /** Needs at least one condition. */
  readonly filter: InvocationFilter;
  /** Report what the action would do, and change nothing. */
  readonly dryRun?: boolean;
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
  /** Number of matching invocations that were skipped, so that nothing is done twice. For a move: those that were already on the target. */
  readonly leftOutCount: number;
  /** The first hundred skipped invocations. */
  readonly leftOut: ReadonlyArray<{ readonly id: string; readonly reason: string }>;
  /** restart from the failed step: why they begin where they do, and how many. The most frequent first, up to a hundred. */
  readonly reasons?: ReadonlyArray<{ readonly reason: string; readonly count: number }>;
  /** restart with `dryRun`: what would be kept and done again, for the first hundred names. */
  readonly steps?: readonly RestartStepCount[];
  /** restart: the first hundred restarted invocations, with the new ones. */
  readonly restarted?: ReadonlyArray<{ readonly id: string; readonly newInvocationId: string }>;
  readonly finished: boolean;
  readonly finishedAt?: string;
  /** Reason for an early end: an operator stopped it, or this error occurred. */
  readonly stopped?: string;
};
