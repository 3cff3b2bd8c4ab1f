/** The rows that store the remaining work of large cancellations, kills, completions and deadlock searches. */
import type { CancelReason, Result } from "@holdfast/protocol";

/**
 * Positions in this list are stored, so only append to it.
 *
 * | kind                  | subject           | what the task does
 * |-----------------------|-------------------|-----------------------------------------------------------------------
 * | cancel, kill          | an invocation     | cancels or kills the subject, which `source` called
 * | kill-created          | an invocation     | kills the subject if `source` created it
 * | read-journal          | `readJournalTaskKey`  | adds `kill-created` tasks for the entries of `source` from index `number`
 * | call, attach, promise | an invocation     | completes its operation `number`, which is waiting for `source`
 * | leave                 | an invocation     | removes the operation `number` of `source` from the subject's waiters
 * | clear-timer           | a timer key       | removes the timer of a sleep
 * | leave-topic           | a waiter key      | removes the waiter of an event
 * | probe                 | an invocation     | searches for a chain of waits from the subject to its caller `source`
 *
 * The `number` of a `cancel` or `probe` task is the completion id of the call. It is 0 for a call without a cancellation rule.
 */
export const DEFERRED_TASK_KINDS = [
  "cancel",
  "kill",
  "kill-created",
  "read-journal",
  "call",
  "attach",
  "promise",
  "leave",
  "clear-timer",
  "leave-topic",
  "probe",
] as const;

/** One unit of deferred work. */
export type Task = {
  readonly kind: (typeof DEFERRED_TASK_KINDS)[number];
  readonly subject: string;
  readonly source: string;
  readonly number: number;
};

/** The data that all tasks of a page share. */
export type TaskPageSharedData = {
  /** The invocation whose cancellation or kill the tasks propagate. */
  readonly stopped?: string | undefined;
  /** The invocation that requested the cancellation. */
  readonly by?: string | undefined;
  /** The result that the tasks deliver. */
  readonly result?: Result | undefined;
};

/** The context of a task that runs without being stored in a page. */
export type ImmediateTaskContext = TaskPageSharedData & {
  readonly reason?: CancelReason | undefined;
  /** The links of a result from another partition. */
  readonly links?: readonly string[] | undefined;
};

/** The maximum number of tasks in a page. Stored logs depend on this value. */
export const TASKS_PER_PAGE_MAX = 500;

/** A page in a stack of tasks. A timer of the kind `tasks` has the key of the top page. */
export type DeferredTaskPage = TaskPageSharedData & {
  /** The key of the next page, or "" at the bottom of the stack. */
  readonly below: string;
  /** The last task runs first. A task that was withdrawn leaves a gap. */
  readonly tasks: Array<Task | undefined>;
};

/** A node of a search. `isPastOurs` is true if the path to the node includes a Holdfast SDK invocation. */
export type WaitSearchNode = {
  readonly id: string;
  readonly isPastOurs: boolean;
  /** The index of the previous step on the path, or -1. */
  readonly from: number;
};

/** The state of a depth-first search for a chain of waits. See `calls/wait-chain-search.ts`. */
export type WaitSearch = {
  readonly goal: string;
  readonly mustPassOurs: boolean;
  readonly steps: WaitSearchNode[];
  /** The indexes of the steps whose neighbors are not known yet. */
  readonly frontier: number[];
  /** The neighbors of the step `current` that have not been added to `steps`, in reverse order. */
  neighbors: string[];
  current: number;
};

/** A call or attach that might close a cycle. */
export type DeadlockCandidate = {
  readonly caller: string;
  readonly completionId: number;
  readonly target: string;
  readonly kind: "call" | "attach";
  /** True if the call created its target. */
  readonly isCreated: boolean;
};

/** A queued deadlock search. Only the first one in the queue has a state. */
export type DeadlockSearchRow = DeadlockCandidate & { search?: WaitSearch };

export type DeferredCountRow = { count: number };
