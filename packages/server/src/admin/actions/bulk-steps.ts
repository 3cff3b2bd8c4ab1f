/**
 * The parts of a bulk action that run in the partitions of its invocations. Partition 0 stores the job and its plan.
 *
 * Each change is stored with a link to the job's audit entry. A step whose link exists is not performed again, so partition 0
 * can repeat a slice after a crash or a lost response.
 */

import type { Invocation } from "@holdfast/engine";
import {
  HoldfastError,
  restartQuestionsOf,
  type AuditEntry,
  type InvocationActionResponse,
  type RestartPlan,
  type RestartQuestion,
} from "@holdfast/protocol";

import type { EngineAccess } from "../../engine/engine-access.ts";
import { auditLink, hasLink } from "../audit/audit-links.ts";
import {
  eachMatch,
  newestMatchFirst,
  type Match,
  type ReadFilter,
} from "../invocations/invocation-search.ts";
import type { Part } from "../partitions/gather.ts";
import { previewRestart } from "../restart/perform-restart.ts";
import type { ActionRequest, Verdicts } from "./action-request.ts";
import { namedSteps, withOwnChoices } from "./bulk-choices.ts";
import { restartOf } from "./bulk-plan.ts";
import { performAction, previewAction } from "./invocation-actions.ts";
import { judgeMoves } from "./judge-moves.ts";
import { alreadyOn, resumesPaused } from "./move.ts";

/** The error codes of a server that is shutting down or has lost leadership. */
export const ENDINGS: ReadonlySet<string> = new Set(["shutting-down", "outcome-unknown"]);

/** Returns true if a partition has stopped or does not respond. Partition 0 then repeats the slice. */
export function isInterruption({ code }: HoldfastError): boolean {
  return ENDINGS.has(code) || code === "partition-unavailable";
}

export type Found = { readonly id: string; readonly status: string; readonly createdAt: number };

export const BULK_MATCHES: Part<{ readonly filter: ReadFilter; readonly limit: number }, readonly Found[]> = {
  name: "admin.bulk-matches",
  async run(engine, { filter, limit }) {
    const found: Match[] = [];
    for await (const matches of eachMatch(engine, filter)) for (const match of matches) found.push(match);
    const newest = found.toSorted(newestMatchFirst).slice(0, limit);
    return newest.map(({ id, columns: { status, createdAt } }) => ({ id, status, createdAt }));
  },
};

export type StepResult = {
  readonly error?: Pick<HoldfastError, "code" | "message"> & {
    readonly questions?: readonly RestartQuestion[];
  };
  /** The reason why a move leaves the invocation out. */
  readonly skipped?: string | undefined;
  /** For a preview. See `hasGoneOn`. */
  readonly hasGoneOn?: boolean;
  readonly reason?: string | undefined;
  readonly plan?: RestartPlan | undefined;
  /** For a preview, the names in `keep` and `rerun` that apply to the invocation. */
  readonly matchedSteps?: ReadonlyArray<string | number>;
  readonly newInvocationId?: string | undefined;
  /** True if the restart has not passed the check of its state, which happens when it gets its lock. */
  readonly isWaitingForLock?: boolean;
  readonly skippedCallees?: number | undefined;
};

/** Without `entry`, the steps are only previewed. */
type Steps = {
  readonly ids: readonly string[];
  readonly request: ActionRequest;
  readonly entry?: AuditEntry;
};

/** The slice that each partition is performing for each job. A repeated slice waits for it, and then finds its links. */
const performing = new WeakMap<object, Map<string, Promise<unknown>>>();

export const BULK_STEPS: Part<Steps, ReadonlyMap<string, StepResult>> = {
  name: "admin.bulk-steps",
  run(engine, steps) {
    const job = steps.entry?.id;
    if (job === undefined) return runSteps(engine, steps);
    const slices = performing.get(engine.tables) ?? new Map<string, Promise<unknown>>();
    performing.set(engine.tables, slices);
    const slice = Promise.allSettled([slices.get(job)]).then(() => runSteps(engine, steps));
    slices.set(job, slice);
    return slice.finally(() => slices.get(job) === slice && slices.delete(job));
  },
};

async function runSteps(
  engine: EngineAccess,
  { ids, request: given, entry }: Steps,
): Promise<ReadonlyMap<string, StepResult>> {
  const verdicts: Verdicts = new Map();
  if (given.action === "move") await judgeMoves(engine, given, ids, verdicts);
  const request = given.action === "move" ? { ...given, verdicts } : given;
  const results = new Map<string, StepResult>();
  const run = async (id: string): Promise<void> => {
    const before = entry === undefined ? { hasGoneOn: hasGoneOn(engine, request, id) } : {};
    try {
      const result = await (entry === undefined
        ? previewStep(engine, id, request)
        : perform(engine, id, request, entry));
      results.set(id, { ...before, ...result });
    } catch (error) {
      // A restart also needs the partitions of its callees.
      if (!(error instanceof HoldfastError) || isInterruption(error)) throw error;
      const { code, message } = error;
      results.set(id, { ...before, error: { code, message, questions: restartQuestionsOf(error) } });
    }
  };
  if (entry !== undefined && request.action !== "restart") await Promise.all(ids.map(run));
  else
    for (const id of ids) {
      await engine.pause("urgent");
      await run(id);
    }
  return results;
}

/** Throws if the action would be rejected. */
export async function previewStep(
  engine: EngineAccess,
  id: string,
  request: ActionRequest,
): Promise<StepResult> {
  const row = rowOf(engine, id);
  const { action } = request;
  if (action !== "restart") {
    const { reason } = previewAction(engine, row, { ...request, action });
    return { reason, skipped: whySkipped(engine, row, request) };
  }
  const own = await withOwnChoices(engine, id, request);
  const { reason, plan } = await previewRestart(engine, id, own);
  return { reason, plan, matchedSteps: namedSteps(own) };
}

async function perform(
  engine: EngineAccess,
  id: string,
  request: ActionRequest,
  entry: AuditEntry,
): Promise<StepResult> {
  const { action } = request;
  if (hasLink(engine.tables, entry, id))
    return action === "restart" ? { newInvocationId: restartOf(engine.tables, id) } : {};
  if (hasGoneOn(engine, request, id)) return {};
  const row = rowOf(engine, id);
  const skipped = whySkipped(engine, row, request);
  if (action !== "restart" && previewAction(engine, row, { ...request, action }).outcome === "unchanged")
    return { skipped };
  const own = action === "restart" ? await withOwnChoices(engine, id, request) : request;
  const response = await performAction(engine, row, own, [auditLink(entry, id)]);
  return { skipped, ...restartResult(engine, response) };
}

/** Returns an empty result unless the response is that of a new restart. */
export function restartResult(
  { tables }: EngineAccess,
  { outcome, newInvocationId, skippedCallees }: InvocationActionResponse,
): StepResult {
  if (outcome !== "done" || newInvocationId === undefined) return {};
  const row = tables.invocations.get(newInvocationId);
  const state = row?.inherited?.state;
  // A restart can get its lock and fail before the response is read.
  const isWaitingForLock =
    row?.extras?.isOutdated === true || (state?.rereads === false && state.changed?.length !== 0);
  return { newInvocationId, isWaitingForLock, skippedCallees };
}

/** Returns true if a resume has nothing left to do, because the invocation completed on its own after the search found it. */
export function hasGoneOn({ tables }: EngineAccess, { action }: ActionRequest, id: string): boolean {
  if (action !== "resume") return false;
  const row = tables.invocations.get(id);
  return row === undefined || row.status === "completed";
}

/** Returns the reason if the invocation is already on the target of a move. */
export function whySkipped(
  engine: EngineAccess,
  row: Readonly<Invocation>,
  request: ActionRequest,
): string | undefined {
  const deployment = alreadyOn(engine, row, request);
  if (deployment === undefined) return undefined;
  return `already on ${deployment}${resumesPaused(row, request) ? "; the move only resumes it" : ""}`;
}

export function rowOf({ tables }: EngineAccess, id: string): Readonly<Invocation> {
  const row = tables.invocations.get(id);
  // The invocation has completed since the search, and was not retained.
  if (row === undefined) throw new HoldfastError("invocation-not-found", { invocationId: id });
  return row;
}
