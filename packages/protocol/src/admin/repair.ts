/** Admin API bodies for `POST /invocations/repair`. A repair is a bulk action, and `BulkProgress.repair` has its report. */

/** Needs `ids`, `incident`, `since`, or `service` with `key`. All given conditions must match. */
export type RepairSelection = {
  /** Each ID also stands for its newest restart, and for the calls that it is waiting for. */
  readonly ids?: readonly string[];
  readonly incident?: string;
  /** The period in which an invocation failed or paused. A restart belongs to the period of its original. */
  readonly since?: string;
  readonly until?: string;
  readonly service?: string;
  readonly handler?: string;
  readonly key?: string;
};

/** Maps the ID of a question to the `value` of one of its answers. */
export type RepairAnswers = Readonly<Record<string, string>>;

/**
 * A repair takes two requests. A dry run makes a plan, and a request with the ID of that dry run applies it. A dry run with `plan`
 * revises that plan with other answers, and includes no further invocations.
 */
export type RepairRequest =
  | (RepairSelection & { readonly dryRun: true; readonly answers?: RepairAnswers })
  | { readonly plan: string; readonly dryRun: true; readonly answers?: RepairAnswers }
  | { readonly plan: string };

/** Equal cases. */
export type RepairGroup = {
  readonly count: number;
  /** The first five invocations. `key` is the key of an object or a workflow. */
  readonly examples: ReadonlyArray<{ readonly id: string; readonly key?: string }>;
};

export type RepairWork = RepairGroup & {
  /** "resume" applies to paused invocations, and "retry" to those that are backing off. */
  readonly action: "resume" | "retry" | "restart";
  /** "service/handler". */
  readonly handler: string;
  /** The redacted error of the first invocation. */
  readonly error: string;
};

export type RepairQuestion = RepairGroup & {
  /** The same in every plan that has this question, such as "q4k7xm2b". */
  readonly id: string;
  /**
   * "expected-failure", "later-call", "call-order", "callee-first", "unstored-result", "manual-step", "crash-loop",
   * "journal-mismatch", "rolled-back", "older-deployment", or the kind of a `RestartQuestion`.
   */
  readonly kind: string;
  /** The "service/handler" of the invocations. */
  readonly handler: string;
  /** For the question of a restart, the name of its row in the plan's table. */
  readonly step?: string;
  /** Complete sentences. */
  readonly text: string;
  /** The last one is always "skip", which leaves the invocations unchanged. */
  readonly answers: ReadonlyArray<{ readonly value: string; readonly description: string }>;
  /** The operator's answer. Absent while the question is open. */
  readonly answer?: string;
};

export type RepairOmission = RepairGroup & {
  /**
   * - `excluded`: it needs no repair.
   * - `paused`: an operator has paused it or its service.
   * - `skipped`: the operator answered "skip".
   * - `waiting`: it follows an earlier call of its key that has an open question, is paused, or may stop when it gets the lock.
   *   Or a callee must be repaired first.
   * - `manual`: it needs an operator, and a repair cannot help.
   * - `new`: it failed or changed after the plan. Another repair includes it.
   */
  readonly kind: "excluded" | "paused" | "skipped" | "waiting" | "manual" | "new";
  /** A clause about the first invocation. */
  readonly reason: string;
  /** The shell command that continues the first invocation, or shows what it needs. */
  readonly command?: string;
};

/** Each list is limited to 100 groups. The counts are complete. */
export type RepairReport = {
  /** The selection of the request, with complete IDs. */
  readonly selection: RepairSelection;
  readonly answers: RepairAnswers;
  readonly plannedAt: string;
  /** The numbers of resumed or retried invocations, and of restarted ones. A plan has the expected numbers. */
  readonly resumed: number;
  readonly restarted: number;
  /** The work of the plan. */
  readonly work: readonly RepairWork[];
  /** The open questions, followed by the answered ones. After a repair, only the questions that remain. */
  readonly questions: readonly RepairQuestion[];
  /** The number of invocations with open questions. */
  readonly undecided: number;
  /** The other invocations that are left unchanged. */
  readonly omitted: readonly RepairOmission[];
  /** The selected failures that have a restart, by the state of the newest one. */
  readonly restarts: { readonly inFlight: number; readonly succeeded: number };
  /** The IDs in `answers` that match no question, or whose question has no such answer. Such a plan cannot be applied. */
  readonly invalidAnswers: readonly string[];
  /** "needs-answers": questions are open. "incomplete": no question is open, but an omission is `manual`, `new` or `waiting`. */
  readonly outcome: "complete" | "needs-answers" | "incomplete";
};
