/** Admin API bodies for actions on single invocations and for bulk actions. */

import type { InvocationFilter } from "../invocation-filter.ts";
import type { Identity } from "../roles.ts";
import type { InvocationAction, InvocationActionRequest } from "./invocation-action-table.ts";
import type { JournalEntryInfo } from "./invocations.ts";
import type { RepairReport } from "./repair.ts";

export type InvocationActionResponse = {
  readonly id: string;
  readonly action: InvocationAction;
  /**
   * `done`: the action has taken effect. `requested`: it takes effect at the handler's next wait. `unchanged`: there was nothing
   * to do.
   */
  readonly outcome: "done" | "requested" | "unchanged";
  /** For a restart, the id of the new invocation. */
  readonly newInvocationId?: string;
  /** Additional information about the outcome, such as how a restart from the failed step chose its starting point. */
  readonly reason?: string;
  /** For a large restart, the number of callees that changed during the restart and remain failed. */
  readonly skippedCallees?: number;
  /** For a move with `resume`, true if the invocation was already on the target deployment, so it was resumed but not moved. */
  readonly onlyResumed?: boolean;
  /** True after a dry run: nothing has changed. */
  readonly dryRun?: boolean;
  /** For a restart with `dryRun`, what the restart would do. */
  readonly plan?: RestartPlan;
};

/** An operator's answers to the questions of a restart. */
export type RestartChoices = Pick<
  InvocationActionRequest<"restart">,
  "keep" | "rerun" | "repeatSteps" | "undone" | "others" | "rereadState"
> & {
  /** Set by a repair, which asks wherever a restart only warns. A request to the admin API cannot set it. */
  readonly isRepair?: boolean;
};

/** A step for which the journal does not show what is safe. `restart-unsafe` lists the first 100 in `details.questions`. */
export type RestartQuestion = {
  /** The restarted invocation, or one of its callees. */
  readonly invocationId: string;
  readonly commandIndex: number;
  /** The name that `keep` and `rerun` accept. */
  readonly name: string;
  /** docs/reference/restarts.md explains what each answer means for each kind. */
  readonly kind:
    | "after-failure"
    | "after-undo"
    | "reversed"
    | "undo-unknown"
    | "at-most-once"
    | "old-value"
    | "old-signal"
    | "late-signal"
    | "old-awakeable"
    | "expired-timeout"
    | "state-changed"
    | "state-write"
    | "cannot-keep"
    | "changed-input"
    | "same-uuid"
    | "undo-failed"
    | "unknown-outcome"
    | "reused-key"
    | "reused-random"
    | "outdated-result"
    | "computed-input"
    | "unrecognized"
    | "repeated-timeout"
    | "old-state"
    | "own-write"
    | "changed-code"
    | "unchecked-code"
    | "undone";
  /** A clause that names the step. */
  readonly reason: string;
  /**
   * `others` does not answer a question of the kind "state-changed", "state-write", "changed-input" or "same-uuid". It answers
   * "after-undo" only with "keep", and none of the questions that only a repair asks.
   */
  readonly answers: ReadonlyArray<"keep" | "rerun" | "reread-state">;
};

/** Questions with the same name and kind. The other fields are those of the first such question. */
export type RestartQuestionCount = RestartQuestion & { readonly count: number };

/** What happened to each step, and what a restart will do with it. `restart-unsafe` has it in `details.table`. */
export type RestartTable = {
  /** The steps of each handler in order, followed by the questions that concern no single step. */
  readonly rows: readonly RestartRow[];
  /** Clauses that name what the restart may get wrong. Limited to the first 10. */
  readonly warnings: readonly string[];
  /** True if `rereadState` can make a difference. */
  readonly readsState: boolean;
  /** True if there are more than 100 rows with questions, 100 other successful rows, or 100 remaining rows. */
  readonly isTruncated: boolean;
  /** The deployments of the restart and its callees. Limited to the first 100 groups. Absent in the responses of older servers. */
  readonly deployments?: readonly RestartDeployment[];
};

/** The restarts of one handler that use the same deployment for the same reason. */
export type RestartDeployment = {
  /** "service/handler". */
  readonly handler: string;
  readonly deployment: string;
  /** `original`: the newest deployment cannot replay the kept work, or the operator has answered a question with "keep". */
  readonly choice: "newest" | "requested" | "original";
  /** The deployment on which the originals ran, if it is a different one. */
  readonly original?: string;
  /**
   * The result of the replay check. `not-needed`: nothing is kept. `differs`: the code differs after the copied part of the journal.
   * `incompatible`: the restart is rejected, unless the answers to its open questions make it keep less.
   */
  readonly replay: "compatible" | "not-needed" | "differs" | "unchecked" | "incompatible";
  /** Set if a restart warns about the deployment, and a repair asks. */
  readonly isDoubtful?: true;
  /** A clause that names the handler and the deployment, and explains the choice. */
  readonly reason: string;
  readonly count: number;
};

/**
 * The steps of one handler that have the same name and outcome, and all preceded or all followed the failure. A row can also be the
 * subject of a question, such as a state entry.
 */
export type RestartRow = {
  readonly name: string;
  /** "service/handler". Can be absent if the row is not a step. */
  readonly handler?: string;
  /** Set if the steps followed the invocation's last failure or its cancellation. Choices do not change this field. */
  readonly isAfterFailure?: true;
  /** Set if a step keeps its idempotency key although it followed an undone step. `undone` gives it a new key. */
  readonly reusesKeyAfterUndo?: true;
  /** For a question that only a repair asks, the name of the step or call that it concerns. That step has its own row. */
  readonly stepName?: string;
  /** Selects the row in `keep`, `rerun`, `repeatSteps` and `undone`. Absent for a wait. */
  readonly selector?: string;
  /** Set if steps with the same name have separate rows. This number then selects the row. */
  readonly commandIndex?: number;
  /** The sort keys: the number of calls between the restarted invocation and the step, and the highest command number. */
  readonly depth: number;
  readonly position: number;
  /** Absent if the row is not a step. */
  readonly outcome?: "done" | "failed" | "unknown" | "undone" | "undo-failed" | "undo-unknown" | "unfinished";
  /** The failure message of the first step. */
  readonly failure?: string;
  /**
   * The number of steps for each action, which is provisional while a question is open. `retry` uses the old idempotency key,
   * and `repeat` a new one. `resume` continues a callee or a wait. `if-reached` applies to work that followed the failure.
   */
  readonly actions: Readonly<
    Partial<
      Record<"keep" | "keep-failure" | "retry" | "repeat" | "resume" | "replace" | "if-reached", number>
    >
  >;
  /** The lists of the request that would change the action for the steps that are not in question. */
  readonly changes: ReadonlyArray<"keep" | "rerun" | "repeatSteps" | "undone">;
  /** The open and the answered questions. */
  readonly questions: readonly RestartRowQuestion[];
};

export type RestartRowQuestion = Pick<RestartQuestion, "kind" | "reason" | "answers"> & {
  readonly isOpen: boolean;
  /** Set if the question opens only with `rereadState`. Answer it only together with that option. */
  readonly needsReread?: true;
};

/** The steps that a restart would keep and those that it would run again. Each list is limited to the first 100. */
export type RestartPlan = {
  /** The index of the last command that is kept, or 0 to keep only the input. */
  readonly fromCommand: number;
  readonly keptCount: number;
  readonly kept: readonly RestartStep[];
  readonly againCount: number;
  readonly again: readonly RestartStep[];
  /** Also covers the failed callees. Absent in the responses of older servers. */
  readonly table?: RestartTable;
  /** The changes that an edit makes to the input, limited to the first 20. */
  readonly changes?: readonly RestartInputChange[];
};

/** One change to the input. The values are truncated JSON strings. One of them is absent if the field is added or removed. */
export type RestartInputChange = { readonly path: string; readonly before?: string; readonly after?: string };

/** How many restarts of a bulk action would keep a step, and how many would run it again. */
export type RestartStepCount = {
  readonly name: string;
  /** The name that `keep` and `rerun` accept. Absent for a command without an effect, such as a sleep. */
  readonly choiceName?: string;
  readonly kept: number;
  readonly again: number;
  /** How many of the steps counted in `again` did not succeed. Absent if there are none. */
  readonly failed?: number;
  /** How many of the restarts counted in `again` keep the step's idempotency key. */
  readonly sameKey: number;
};

/** A step, call or wait in a journal. */
export type RestartStep = Pick<JournalEntryInfo, "type" | "name" | "detail"> & {
  readonly commandIndex: number;
  /** The name that `keep` and `rerun` accept. Absent for a command without an effect, such as a sleep. */
  readonly choiceName?: string;
  readonly succeeded: boolean;
  /** Set if the step runs again with its original idempotency key. */
  readonly sameKey?: true;
  /** The outcome of the step's undo, if it ran. "failed" includes an unknown outcome. */
  readonly undo?: "succeeded" | "failed";
  /** The failure message, if the step failed. */
  readonly failure?: string;
};

/**
 * The body of `POST /invocations/bulk`. The server responds immediately with the progress so far. Poll
 * `/invocations/bulk/{id}` for later progress.
 */
export type BulkRequest = Omit<InvocationActionRequest, "input"> & {
  readonly action: InvocationAction;
  /** Must contain at least one condition. */
  readonly filter: InvocationFilter;
  /** Report what the action would do, and change nothing. */
  readonly dryRun?: boolean;
  /** The maximum number of invocations to change. */
  readonly limit?: number;
  /**
   * For a restart, also includes invocations that are normally skipped: those that were already restarted, and those whose
   * caller is being restarted and will call them again.
   */
  readonly repeat?: boolean;
  /** For a restart, also includes invocations that were cancelled or killed. */
  readonly includeCancelled?: boolean;
  /** For a restart, also includes every invocation that needs no repair. The default is true for a filter with `ids`. */
  readonly includeSkipped?: boolean;
};

export type BulkProgress = {
  readonly id: string;
  readonly action: InvocationAction;
  readonly filter?: InvocationFilter;
  /** The identity that requested the action. */
  readonly by?: Identity;
  readonly reason?: string;
  readonly dryRun: boolean;
  readonly startedAt: string;
  readonly matched: number;
  /**
   * The number of invocations that were changed, and the number for which the action was rejected. A dry run reports the
   * expected numbers.
   */
  readonly done: number;
  readonly failedCount: number;
  /** The first hundred failures. */
  readonly failed: ReadonlyArray<{
    readonly id: string;
    readonly code: string;
    readonly message: string;
    readonly needsChoice?: boolean;
  }>;
  /** For a restart, how many of the failures are invocations with open questions. They have `needsChoice` in `failed`. */
  readonly needsChoiceCount?: number;
  /**
   * The number of matching invocations that were skipped to avoid repeating work. For a move, the number that were already
   * on the target deployment.
   */
  readonly leftOutCount: number;
  /** The first hundred skipped invocations. */
  readonly leftOut: ReadonlyArray<{ readonly id: string; readonly reason: string }>;
  /**
   * For a restart from the failed step, the reasons for the chosen starting points, with counts. Most frequent first, up to
   * 100.
   */
  readonly reasons?: ReadonlyArray<{ readonly reason: string; readonly count: number }>;
  /** For a restart with `dryRun`, how often each step would be kept or run again. Limited to the first 100 step names. */
  readonly steps?: readonly RestartStepCount[];
  /** For a restart with `dryRun` or with open questions, the combined plan of the invocations that are ready or have questions. */
  readonly table?: RestartTable;
  /** For a restart, the open questions of the rejected invocations. Limited to the first 100 groups. */
  readonly questions?: readonly RestartQuestionCount[];
  /** The number of restarts that had to wait for a lock, and that fail with `restart-unsafe` if their state changes meanwhile. */
  readonly waitingForLock?: number;
  /** The number of callees that changed during large restarts and remain failed. */
  readonly skippedCallees?: number;
  /** For a restart, the first 100 restarted invocations, each with the id of its new invocation. */
  readonly restarted?: ReadonlyArray<{ readonly id: string; readonly newInvocationId: string }>;
  /** Set for a repair. Its `action` is "restart", although it also resumes invocations. */
  readonly repair?: RepairReport;
  readonly finished: boolean;
  readonly finishedAt?: string;
  /** The reason why the action ended early: an operator stopped it, or an error occurred. */
  readonly stopped?: string;
};

/** The progress of a repair whose plan is complete. */
export type RepairProgress = BulkProgress & { readonly repair: RepairReport };
