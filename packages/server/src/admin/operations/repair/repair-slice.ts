/**
 * Performs steps of a repair in the partition of their invocations. Each invocation is examined again directly before its step,
 * and only the answers that it had in the plan apply. If anything else is in doubt, the invocation is left.
 */

import { HoldfastError, readRestartQuestions, type AuditEntry, type RepairAnswers } from "@holdfast/protocol";

import type { EngineAccess, Rpc } from "../../../runtime/index.ts";
import { auditLinkDocument } from "../audit/invocation-audit-links.ts";
import type { RepairStep } from "../bulk/bulk-job.ts";
import {
  afterEarlierSlice,
  type BulkItemResult,
  type BulkStepGuard,
  runBulkSlice,
} from "../bulk/bulk-slice.ts";
import { REPAIR_RESTART } from "../bulk/repair-order.ts";
import { answerEventQuestion } from "../restart/event-question.ts";
import { readRepairCase } from "./repair-cases.ts";
import { answerTo } from "./repair-questions.ts";
import { reviewRestart } from "./restart-review.ts";
import { isRestartUncertain } from "./state-check.ts";

export type RepairSlice = {
  /** Either all are restarts, or none is. */
  readonly steps: readonly RepairStep[];
  readonly answers: RepairAnswers;
  readonly entry: AuditEntry;
  /** The steps that must be left: they have a new doubt, or follow a step of their key that was left. */
  readonly held: readonly string[];
  /** The ID of the job's `RestartReplays`. */
  readonly replaysId: string;
};

/** The `skipped` of a step that later steps of its key must not overtake. */
const HELD = "it, or an earlier call of its key, has changed since the plan was made";
const CHANGED = "it has completed or was restarted since the plan was made";

/** Returns true if the work of a restart has not been queued for certain, so the later steps of its key must wait. */
export function holdsKey({ skipped, error, isWaitingForLock }: BulkItemResult): boolean {
  return skipped === HELD || error !== undefined || isWaitingForLock === true;
}

export const RUN_REPAIR_SLICE_RPC: Rpc<RepairSlice, ReadonlyMap<string, BulkItemResult>> = {
  name: "admin.repair-steps",
  run: (engine, slice) => afterEarlierSlice(engine, slice.entry.id, () => runRepairSlice(engine, slice)),
};

/** In the results, `isWaitingForLock` is true only if the restart has stopped at its lock, or still can. */
export async function runRepairSlice(
  engine: EngineAccess,
  { steps, answers, entry, held, replaysId }: RepairSlice,
  isStopped: () => boolean = () => false,
): Promise<ReadonlyMap<string, BulkItemResult>> {
  const byId = new Map(steps.map((step) => [step.id, step]));
  const previous = previousStepsOfKeys(steps);
  const restarts = new Map<string, Promise<BulkItemResult>>();
  // The tables also show the restarts that an earlier attempt of this slice has made, for which the guard is not called.
  const mustWait = async (id: string): Promise<boolean> => {
    const earlier = previous.get(id);
    if (earlier === undefined) return false;
    const result = await restarts.get(earlier)?.catch((): BulkItemResult => ({ skipped: HELD }));
    return holdsKey(result ?? {}) || isRestartUncertain(engine.tables, earlier);
  };
  const guard: BulkStepGuard = (id, perform) => {
    const step = byId.get(id) as RepairStep;
    const own = Object.fromEntries(step.answered.map((question) => [question, answers[question] ?? ""]));
    if (step.action !== "restart") return resume(engine, id, own, perform, entry);
    const result = mustWait(id).then((waits) =>
      waits || held.includes(id) ? { skipped: HELD } : restart(engine, step, own, perform, replaysId),
    );
    restarts.set(id, result);
    return result;
  };
  const request = steps[0]?.action === "restart" ? REPAIR_RESTART : ({ action: "resume" } as const);
  const slice = { ids: [...byId.keys()], request, entry, repeat: false, ignored: [], replaysId };
  const results = new Map(await runBulkSlice(engine, slice, { guard, isStopped }));
  if (request === REPAIR_RESTART)
    for (const [id, result] of results)
      results.set(id, { ...result, isWaitingForLock: isRestartUncertain(engine.tables, id) });
  return results;
}

/** Maps the ID of each step to that of the preceding step with the same object key. */
function previousStepsOfKeys(steps: readonly RepairStep[]): ReadonlyMap<string, string | undefined> {
  const last = new Map<number | undefined, string>();
  const previous = new Map<string, string | undefined>();
  for (const { id, lock } of steps) {
    previous.set(id, last.get(lock));
    if (lock !== undefined) last.set(lock, id);
  }
  return previous;
}

type Perform = Parameters<BulkStepGuard>[1];

/** Nothing is awaited between the check and the proposal, so no operator's pause can come between them. */
async function resume(
  engine: EngineAccess,
  id: string,
  answers: RepairAnswers,
  perform: Perform,
  entry: AuditEntry,
): Promise<BulkItemResult> {
  const found = readRepairCase(engine.tables, id);
  if (found?.id !== id || found.state === "restart") return { skipped: CHANGED };
  const { state, questions, eventQuestion, omission } = found;
  // It has continued on its own.
  if (state === "in-flight" || state === "succeeded") return {};
  const given = questions.map((question) => answerTo(question, answers));
  if (omission !== undefined || given.includes(undefined)) return { skipped: HELD };
  if (eventQuestion === undefined) return perform({ action: "resume" });
  const choice = given[0] === "keep" ? "keep" : "rerun";
  await answerEventQuestion(engine, id, eventQuestion, choice, [auditLinkDocument(entry, id)]);
  return {};
}

async function restart(
  engine: EngineAccess,
  { id, at, neededBy }: RepairStep,
  answers: RepairAnswers,
  perform: Perform,
  replaysId: string,
): Promise<BulkItemResult> {
  const found = readRepairCase(engine.tables, id);
  // If another request has restarted it and that restart has failed, the key's later calls still wait for this work.
  if (found?.id !== id || found.at !== at) return { skipped: found?.state === "restart" ? HELD : CHANGED };
  if (found.omission !== undefined) return { skipped: HELD };
  // Without answers, the planner rejects any question itself.
  const review =
    Object.keys(answers).length === 0 ? undefined : await reviewRestart(engine, found, answers, replaysId);
  if (review?.questions.some((question) => answerTo(question, answers) === undefined))
    return { skipped: HELD };
  try {
    return await perform(review?.request ?? REPAIR_RESTART, neededBy);
  } catch (error) {
    if (error instanceof HoldfastError && readRestartQuestions(error).length > 0) return { skipped: HELD };
    throw error;
  }
}
