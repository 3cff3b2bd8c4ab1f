/**
 * Plans a repair without changing anything. Each selected invocation becomes a step of the plan, has an open question, or is
 * omitted with a reason. The exclusions and the order of the restarts are those of a bulk restart.
 */

import {
  cliCommandText,
  type FailureKind,
  type RepairAnswers,
  type RestartTable,
  RestartTableBuilder,
} from "@holdfast/protocol";

import { type EngineAccess, LONG_RPC_TIMEOUT, type Rpc, rpcToOwners } from "../../../runtime/index.ts";
import type { RepairOrder, RepairStep } from "../bulk/bulk-job.ts";
import { planBulkAction } from "../bulk/bulk-plan.ts";
import { loadCallGraph } from "../bulk/call-graph.ts";
import { readExpectedFailures } from "../incidents/expected-failures.ts";
import { findOvertakenCalls, type KeyUse } from "./later-calls.ts";
import {
  type CaseOmission,
  findRepairCases,
  READ_REPAIR_CASES_RPC,
  readRepairCase,
  type RepairCase,
} from "./repair-cases.ts";
import {
  answerTo,
  calleeFirstQuestion,
  callOrderQuestion,
  type CaseQuestion,
  expectedFailureQuestion,
  laterCallQuestion,
  SKIP_ANSWER,
} from "./repair-questions.ts";
import { RepairReportBuilder } from "./repair-report.ts";
import { findRepeatedCallees } from "./repeated-calls.ts";
import { reviewRestart } from "./restart-review.ts";

export type RepairPlan = {
  /** The resumptions, followed by the restarts in their order. */
  readonly steps: readonly RepairStep[];
  readonly report: RepairReportBuilder;
  readonly plannedAt: number;
  readonly matched: number;
  /** The combined plan of the restarts, and the explanations of their starting points with counts. */
  readonly table: RestartTable;
  readonly reasons: ReadonlyMap<string, number>;
};

export type RepairPlanOptions = {
  /** If true, the repair has been applied, and work that is ready now was not part of its plan. */
  readonly isApplied: boolean;
  /** Called between batches with the number of cases. It throws to end the planning. */
  readonly onProgress: (matched: number) => void;
  /** The ID of the job's `RestartReplays`. */
  readonly replaysId: string;
};

type RestartPreview = {
  readonly questions: readonly CaseQuestion[];
  /** The message with which the planner rejects the restart, unless the questions are answered. */
  readonly rejection: string | undefined;
  /** The callee that must be restarted first, if that is the reason for the rejection. */
  readonly failedCallee?: string | undefined;
  readonly table: RestartTable | undefined;
  readonly reason: string | undefined;
  readonly uses: readonly KeyUse[];
  readonly calleeFailures: readonly FailureKind[];
};

/** The number of restarts that are previewed with one request. */
const PREVIEWS = 20;
const NEW_WORK: CaseOmission = { kind: "new", reason: "it failed or changed after the plan was made" };
const NEW_KEYED_WORK: CaseOmission = {
  kind: "new",
  reason: "it changed after the plan was made, or had to wait for an earlier call of its key",
};

export const PREVIEW_REPAIR_RESTARTS_RPC: Rpc<
  { readonly ids: readonly string[]; readonly answers: RepairAnswers; readonly replaysId: string },
  ReadonlyMap<string, RestartPreview>
> = {
  name: "admin.repair-previews",
  async run(engine, { ids, answers, replaysId }) {
    const previews = new Map<string, RestartPreview>();
    // The others have been restarted or removed since the search.
    const cases = ids.flatMap((id) => {
      const found = readRepairCase(engine.tables, id);
      return found?.id === id ? [found] : [];
    });
    // Each review waits for its replay checks, so they run concurrently.
    const reviews = cases.map(async (found) => ({
      found,
      ...(await reviewRestart(engine, found, answers, replaysId)),
    }));
    for (const { found, questions, preview } of await Promise.all(reviews)) {
      const { id } = found;
      const { error, table, reason } = preview;
      const { calls = [], failures = [] } =
        table === undefined ? {} : await findRepeatedCallees(engine, id, table);
      const uses = [...(found.key === "" ? [] : [{ id }]), ...calls].map((call) => ({ ...call, root: id }));
      previews.set(id, {
        questions,
        rejection: error?.message,
        failedCallee: error?.failedCallee,
        table,
        reason,
        uses,
        calleeFailures: failures,
      });
    }
    return previews;
  },
};

/** Returns the questions that the planner does not ask, by ID. See `findOvertakenCalls` for `assumesLater`. */
export async function findRestartDoubts(
  engine: EngineAccess,
  cases: readonly RepairCase[],
  uses: readonly KeyUse[],
  assumesLater: boolean,
  previews?: ReadonlyMap<string, RestartPreview>,
): Promise<ReadonlyMap<string, readonly CaseQuestion[]>> {
  const isExpected = await readExpectedFailures(engine);
  const overtaken = await findOvertakenCalls(engine, uses, assumesLater);
  const doubtsOf = (found: RepairCase): CaseQuestion[] => [
    ...[found.failure ?? [], previews?.get(found.id)?.calleeFailures ?? []]
      .flat()
      .filter((failure) => isExpected(failure))
      .slice(0, 1)
      .map((failure) => expectedFailureQuestion(found, failure)),
    ...(overtaken.get(found.id) ?? []).map(({ callee, cause }) =>
      cause === "reordered"
        ? callOrderQuestion(found, callee)
        : laterCallQuestion(found, callee, cause === "found"),
    ),
  ];
  return new Map(cases.map((found) => [found.id, doubtsOf(found)]));
}

export async function planRepair(
  engine: EngineAccess,
  order: RepairOrder,
  options: RepairPlanOptions,
): Promise<RepairPlan> {
  const cases = await findRepairCases(engine, order.scope);
  const plannedAt = order.plannedAt ?? Math.max(engine.now(), engine.tables.meta.now);
  const planner = new RepairPlanner(engine, { ...order, plannedAt }, options, cases.length);
  for (const found of cases) {
    await engine.pause();
    if (found.state !== "restart") planner.addInFlight(found);
  }
  await planner.addFailures(cases.filter(({ state }) => state === "restart"));
  const { steps, report, table, reasons } = planner;
  return { steps, report, plannedAt, matched: cases.length, table: table.build(), reasons };
}

class RepairPlanner {
  readonly steps: RepairStep[] = [];
  readonly report: RepairReportBuilder;
  readonly table = new RestartTableBuilder();
  readonly reasons = new Map<string, number>();
  readonly #engine: EngineAccess;
  readonly #order: RepairOrder;
  readonly #isApplied: boolean;
  readonly #replaysId: string;
  readonly #onProgress: () => void;
  /** For each object key, the first invocation that its later failures must not overtake. */
  readonly #held = new Map<number | undefined, RepairCase>();
  /** For each callee that is restarted before its caller, the outermost failure that needs it. */
  readonly #neededBy = new Map<string, string>();

  constructor(engine: EngineAccess, order: RepairOrder, options: RepairPlanOptions, matched: number) {
    this.#engine = engine;
    this.#order = order;
    this.#isApplied = options.isApplied;
    this.#replaysId = options.replaysId;
    this.#onProgress = () => options.onProgress(matched);
    this.report = new RepairReportBuilder(order);
  }

  addInFlight(found: RepairCase): void {
    const { state, isRestart, questions } = found;
    if (found.mayStopAtLock) this.#hold(found);
    // An invocation that is backing off continues without another repair.
    const continues =
      state === "in-flight" || (state === "retry" && this.#isApplied && questions.length === 0);
    const omission = continues ? found.omission : this.#omissionOf(found);
    if (state === "succeeded") this.report.restarts.succeeded += Number(isRestart);
    else if (omission !== undefined) this.report.addOmission(found, omission);
    else if (continues) this.report.restarts.inFlight += Number(isRestart);
    else if (this.#isAnswered(found, questions)) this.#addStep(found, questions, []);
  }

  async addFailures(failures: readonly RepairCase[]): Promise<void> {
    const { needed, excluded } = await this.#classify(failures);
    const { cases, previews, calleeQuestions } = await this.#previewWithCallees(needed);
    for (const [found, omission] of excluded) {
      await this.#engine.pause();
      if (!calleeQuestions.has(found.id)) this.report.addOmission(found, omission);
    }
    const uses = cases.flatMap(({ id }) => previews.get(id)?.uses ?? []);
    const doubts = await findRestartDoubts(this.#engine, cases, uses, true, previews);
    for (const found of cases) {
      await this.#engine.pause();
      const [omission, preview] = [this.#omissionOf(found), previews.get(found.id)];
      if (omission !== undefined) {
        this.report.addOmission(found, omission);
        this.#hold(found);
      } else if (preview !== undefined) {
        // A callee must not run for a caller that the operator then skips.
        const callerDoubts = doubts.get(this.#neededBy.get(found.id) ?? "") ?? [];
        const questions = [callerDoubts, calleeQuestions.get(found.id) ?? [], doubts.get(found.id) ?? []];
        this.#addRestart(found, preview, questions.flat());
      }
    }
  }

  /** Adds the failed callees to which the restarts' keys refer. Only a restart of such a callee gives its caller another result. */
  async #previewWithCallees(needed: readonly RepairCase[]): Promise<{
    readonly cases: readonly RepairCase[];
    readonly previews: ReadonlyMap<string, RestartPreview>;
    readonly calleeQuestions: ReadonlyMap<string, CaseQuestion>;
  }> {
    const cases = new Map(needed.map((found) => [found.id, found]));
    const previews = new Map<string, RestartPreview>();
    const calleeQuestions = new Map<string, CaseQuestion>();
    for (let batch = [...needed]; batch.length > 0;) {
      const callers = new Map<string, RepairCase>();
      for (const [id, preview] of await this.#preview(
        batch.filter((each) => this.#omissionOf(each) === undefined),
      )) {
        previews.set(id, preview);
        if (preview.failedCallee !== undefined)
          callers.set(preview.failedCallee, cases.get(id) as RepairCase);
      }
      batch = [];
      for (const [id, callee] of await rpcToOwners(
        this.#engine,
        [...callers.keys()],
        READ_REPAIR_CASES_RPC,
        {},
      )) {
        if (callee?.state !== "restart" || cases.has(callee.id)) continue;
        cases.set(callee.id, callee);
        const caller = callers.get(id) as RepairCase;
        this.#neededBy.set(callee.id, this.#neededBy.get(caller.id) ?? caller.id);
        calleeQuestions.set(callee.id, calleeFirstQuestion(callee, caller.handler));
        batch.push(callee);
      }
    }
    return { cases: [...cases.values()], previews, calleeQuestions };
  }

  /** Returns the failures that need repair, in the order of their restarts, and the others with their reasons. */
  async #classify(failures: readonly RepairCase[]): Promise<{
    readonly needed: readonly RepairCase[];
    readonly excluded: ReadonlyMap<RepairCase, CaseOmission>;
  }> {
    const engine = this.#engine;
    const cases = new Map(failures.map((found) => [found.id, found]));
    const ids = new Set(cases.keys());
    const rules = {
      engine,
      action: "restart",
      ignored: [],
      keepsEarlierFailures: true,
      keepsSends: true,
    } as const;
    this.#onProgress();
    const { alone, leftOut, reviewCount } = await planBulkAction(ids, await loadCallGraph(ids, rules), {
      ...rules,
      repeat: false,
      isRefused: () => Promise.resolve(false),
      pause: () => engine.pause("urgent"),
    });
    const named = new Set(this.#order.selection.ids);
    const excluded = new Map<RepairCase, CaseOmission>();
    for (const [index, { id, reason }] of leftOut.entries()) {
      await engine.pause();
      const found = cases.get(id) as RepairCase;
      // Only the operator can decide about work that an incident lists, or that the request names.
      if (index < reviewCount && (found.needsAttention || named.has(id)))
        excluded.set(found, { kind: "manual", reason, command: restartPreviewCommand(id) });
      else excluded.set(found, { kind: "excluded", reason });
    }
    return { needed: alone.map((id) => cases.get(id) as RepairCase), excluded };
  }

  async #preview(cases: readonly RepairCase[]): Promise<ReadonlyMap<string, RestartPreview>> {
    const previews = new Map<string, RestartPreview>();
    /** Most restarts have the same table, and a copy for each would take too much memory. */
    const tables = new Map<string, RestartTable | undefined>();
    const query = { answers: this.#order.answers, replaysId: this.#replaysId };
    for (let next = 0; next < cases.length; next += PREVIEWS) {
      this.#onProgress();
      const ids = cases.slice(next, next + PREVIEWS).map(({ id }) => id);
      const batch = await rpcToOwners(
        this.#engine,
        ids,
        PREVIEW_REPAIR_RESTARTS_RPC,
        query,
        LONG_RPC_TIMEOUT,
      );
      for (const [id, preview] of batch) {
        const text = JSON.stringify(preview.table ?? null);
        if (!tables.has(text)) tables.set(text, preview.table);
        previews.set(id, { ...preview, table: tables.get(text) });
      }
    }
    return previews;
  }

  #addRestart(found: RepairCase, preview: RestartPreview, doubts: readonly CaseQuestion[]): void {
    const { rejection, failedCallee, table, reason, uses } = preview;
    const needsAnswer = preview.questions.some((question) =>
      [undefined, SKIP_ANSWER].includes(answerTo(question, this.#order.answers)),
    );
    if (rejection !== undefined && !needsAnswer) {
      for (const question of preview.questions) this.report.addQuestion(found, question);
      this.#hold(found);
      if (failedCallee !== undefined) {
        const waiting = `its callee ${failedCallee} must be repaired first`;
        return this.report.addOmission(found, { kind: "waiting", reason: waiting });
      }
      const command = restartPreviewCommand(found.id);
      return this.report.addOmission(found, { kind: "manual", reason: rejection, command });
    }
    const questions = [...doubts, ...preview.questions];
    if (!this.#isAnswered(found, questions)) return;
    const earlier = this.#held.get(found.lock);
    if (earlier !== undefined) {
      const waiting = earlier.mayStopAtLock
        ? `it follows the restart ${earlier.id}, which is waiting for the same key and may stop if the state has changed. Repair again when that restart has run`
        : `it follows ${earlier.id}, which has the same key and must be repaired, skipped or cancelled first`;
      return this.report.addOmission(found, { kind: "waiting", reason: waiting });
    }
    this.#addStep(found, questions, uses);
    if (table !== undefined) this.table.addTable(table);
    if (reason !== undefined) this.reasons.set(reason, (this.reasons.get(reason) ?? 0) + 1);
  }

  #omissionOf(found: RepairCase): CaseOmission | undefined {
    const isNew = found.state !== "retry" && found.at > (this.#order.plannedAt ?? Infinity);
    return found.omission ?? (isNew ? NEW_WORK : undefined);
  }

  /** Reports the questions of a case. Returns true if the answers let its repair proceed. */
  #isAnswered(found: RepairCase, questions: readonly CaseQuestion[]): boolean {
    const answers = questions.map((question) => answerTo(question, this.#order.answers));
    const skipped = questions[answers.indexOf(SKIP_ANSWER)];
    for (const [index, question] of questions.entries()) {
      if (skipped === undefined || answers[index] === SKIP_ANSWER) this.report.addQuestion(found, question);
      else if (answers[index] !== undefined) this.report.addIneffectiveAnswer(found, question);
    }
    if (skipped !== undefined)
      this.report.addOmission(found, { kind: "skipped", reason: "you chose to skip it" });
    else if (answers.includes(undefined)) {
      this.report.undecided += 1;
      // An invocation that is in flight holds its lock, so later calls wait for it anyway.
      if (found.state === "restart") this.#hold(found);
    }
    return skipped === undefined && !answers.includes(undefined);
  }

  #hold(found: RepairCase): void {
    if (found.lock !== undefined && !this.#held.has(found.lock)) this.#held.set(found.lock, found);
  }

  #addStep(found: RepairCase, questions: readonly CaseQuestion[], uses: readonly KeyUse[]): void {
    const { id, state, at, lock } = found;
    if (this.#isApplied)
      return this.report.addOmission(
        found,
        state === "restart" && lock !== undefined ? NEW_KEYED_WORK : NEW_WORK,
      );
    const neededBy = this.#neededBy.get(id);
    const answered = questions.map((question) => question.id);
    const action = state === "restart" || state === "retry" ? state : "resume";
    this.steps.push({ id, action, at, lock, answered, calls: uses.map((use) => use.id), neededBy });
    this.report.addWork(found, action);
  }
}

function restartPreviewCommand(id: string): string {
  return cliCommandText("invocations", "restart", id, "--from", "failed", "--dry-run");
}
