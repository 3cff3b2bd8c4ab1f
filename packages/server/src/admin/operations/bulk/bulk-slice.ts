/**
 * The parts of a bulk action that run in the partitions of its invocations. Partition 0 stores the job and its plan.
 *
 * Each change is stored with a link to the job's audit entry. A step whose link exists is not performed again, so partition 0
 * can repeat a slice after a crash or a lost response. The text of a link is the step's `skipped`, if any.
 */

import { isOutdatedRestart, type Invocation, type Tables, latestRestartId } from "@holdfast/engine";
import {
  HoldfastError,
  readRestartQuestions,
  readRestartTable,
  type AuditEntry,
  type RestartPlan,
  type RestartQuestion,
  type RestartTable,
} from "@holdfast/protocol";
import { compareByListOrder } from "@holdfast/storage";

import { truncateForList } from "../../../base/index.ts";
import type { EngineAccess, Rpc } from "../../../runtime/index.ts";
import { isPauseAfterError, runCallAction, previewInvocationAction } from "../actions/invocation-actions.ts";
import { noopMoveTargetId, moveAlsoResumes } from "../actions/move-to-deployment.ts";
import { addMoveVerdicts } from "../actions/move-verdicts.ts";
import { auditLinkDocument, readInvocationAuditLink } from "../audit/invocation-audit-links.ts";
import type { ActionRequest, ReplayVerdicts } from "../invocations/action-request.ts";
import {
  matchingCalls,
  suspendHeldForFilter,
  type InvocationMatch,
  type ParsedFilter,
} from "../invocations/invocation-search.ts";
import { filterRestartChoices, stepsNamedInRestart } from "../restart/operator-choices.ts";
import { checkRestart, performRestart, type RestartOptions } from "../restart/perform-restart.ts";
import { RestartReplays } from "../restart/restart-replays.ts";
import { SHUTDOWN_ERROR_CODES } from "../restart/sliced-restart.ts";
import { currentExclusionReason } from "./bulk-plan.ts";
import type { SendsCache, IgnoredExclusions } from "./call-graph.ts";

/** Returns true if a partition has stopped or does not respond. Partition 0 then repeats the slice. */
export function isPartitionOutage({ code }: HoldfastError): boolean {
  return SHUTDOWN_ERROR_CODES.has(code) || code === "partition-unavailable";
}

export type BulkCallMatch = { readonly id: string; readonly status: string; readonly createdAt: number };

type MatchQuery = { readonly filter: ParsedFilter; readonly limit: number };

export const FIND_BULK_MATCHES_RPC: Rpc<MatchQuery, readonly BulkCallMatch[]> = {
  name: "admin.bulk-matches",
  run: findBulkMatches,
};

/** In the partition that stores the job, the search updates `progress`, and ends early if the job is stopped. */
export async function findBulkMatches(
  engine: EngineAccess,
  { filter, limit }: MatchQuery,
  progress: { matched: number; readonly stopped?: string } = { matched: 0 },
): Promise<readonly BulkCallMatch[]> {
  await suspendHeldForFilter(engine, filter);
  const found: InvocationMatch[] = [];
  for await (const matches of matchingCalls(engine, filter)) {
    for (const match of matches) found.push(match);
    progress.matched = Math.max(progress.matched, Math.min(found.length, limit));
    if (progress.stopped !== undefined) break;
  }
  const newest = found.toSorted((a, b) => compareByListOrder("newest", a, b)).slice(0, limit);
  return newest.map(({ id, columns: { status, createdAt } }) => ({ id, status, createdAt }));
}

export type BulkItemResult = {
  readonly error?: Pick<HoldfastError, "code" | "message"> & {
    readonly questions?: readonly RestartQuestion[];
    /** The callee that must be restarted before this invocation. */
    readonly failedCallee?: string;
  };
  /** The reason why the action leaves the invocation out. */
  readonly skipped?: string | undefined;
  /** For a preview. See `isResumeObsolete`. */
  readonly hasGoneOn?: boolean;
  readonly reason?: string | undefined;
  readonly plan?: RestartPlan | undefined;
  /** For the preview of a restart that is ready or has open questions. */
  readonly table?: RestartTable | undefined;
  /** For a preview, the names in `keep` and `rerun` that apply to the invocation. */
  readonly matchedSteps?: ReadonlyArray<string | number>;
  readonly newInvocationId?: string | undefined;
  /** True if the restart has not passed the check of its state, which happens when it gets its lock. */
  readonly isWaitingForLock?: boolean;
  readonly skippedCallees?: number | undefined;
};

/** Without `entry`, the steps are only previewed. */
export type BulkSlice = {
  readonly ids: readonly string[];
  readonly request: ActionRequest;
  readonly entry?: AuditEntry;
  /** Absent in previews, and in slices from older servers. */
  readonly repeat?: boolean;
  readonly ignored?: IgnoredExclusions;
  /** The ID of the job's `RestartReplays`. Absent in slices from older servers. */
  readonly replaysId?: string;
};

/** The slice that each partition is performing for each job. A repeated slice waits for it, and then finds its links. */
const performing = new WeakMap<object, Map<string, Promise<unknown>>>();
/** The cache of each partition's latest restart job. It outlives a slice, which may have only one step. */
const sendsCaches = new WeakMap<Tables, SendsCache & { readonly job: string }>();

export const RUN_BULK_SLICE_RPC: Rpc<BulkSlice, ReadonlyMap<string, BulkItemResult>> = {
  name: "admin.bulk-steps",
  run(engine, steps) {
    const job = steps.entry?.id;
    const run = (): ReturnType<typeof runBulkSlice> => runBulkSlice(engine, steps);
    return job === undefined ? run() : afterEarlierSlice(engine, job, run);
  },
};

export function afterEarlierSlice<Result>(
  { tables }: EngineAccess,
  job: string,
  run: () => Promise<Result>,
): Promise<Result> {
  const slices = performing.get(tables) ?? new Map<string, Promise<unknown>>();
  performing.set(tables, slices);
  const slice = Promise.allSettled([slices.get(job)]).then(run);
  slices.set(job, slice);
  return slice.finally(() => slices.get(job) === slice && slices.delete(job));
}

/** Decides whether a step that has not been performed yet runs, and with which request. */
export type BulkStepGuard = (
  id: string,
  perform: (request: ActionRequest, neededBy?: string) => Promise<BulkItemResult>,
) => Promise<BulkItemResult>;

/** What only the partition that stores the job can provide. */
export type BulkSliceOptions = {
  /** The results of the job's earlier replay checks. */
  readonly verdicts?: ReplayVerdicts;
  readonly checkMoves?: typeof addMoveVerdicts | undefined;
  readonly isStopped?: () => boolean;
  readonly replays?: RestartReplays;
  /** Unlike the other options, this one is available in every partition. */
  readonly guard?: BulkStepGuard;
};

/** Returns the results in the order of the slice. No step is still running when it returns or throws. */
export async function runBulkSlice(
  engine: EngineAccess,
  { ids, request: input, entry, repeat = true, ignored = "all", replaysId }: BulkSlice,
  {
    verdicts = new Map(),
    checkMoves = addMoveVerdicts,
    isStopped,
    guard,
    replays = RestartReplays.shared(engine, replaysId),
  }: BulkSliceOptions = {},
): Promise<ReadonlyMap<string, BulkItemResult>> {
  if (input.action === "move") await checkMoves(engine, input, ids, verdicts);
  const request = input.action === "move" ? { ...input, verdicts } : input;
  const keepsSends = typeof request.fromCommand === "string";
  if (keepsSends && entry !== undefined && sendsCaches.get(engine.tables)?.job !== entry.id)
    sendsCaches.set(engine.tables, { job: entry.id, sends: new Map(), size: 0 });
  const keepsEarlierFailures = request.fromCommand === "failed";
  const mustBeWanted = ignored !== "all" && !ignored.includes("cancelled");
  const rules = { repeat, ignored, keepsSends, keepsEarlierFailures, cache: sendsCaches.get(engine.tables) };
  const whyExcluded = (id: string): Promise<string | undefined> => currentExclusionReason(engine, id, rules);
  const errors: unknown[] = [];
  const run = async (id: string, onProposed?: () => void): Promise<[string, BulkItemResult]> => {
    const before = entry === undefined ? { hasGoneOn: isResumeObsolete(engine, request, id) } : {};
    try {
      if (entry === undefined)
        return [id, { ...before, ...(await previewStep(engine, id, request, replays)) }];
      const performWith = (own: ActionRequest, neededBy?: string): Promise<BulkItemResult> =>
        perform(engine, id, own, entry, {
          // A caller's exclusions cover its callees, which may have been cancelled by the caller's own failure.
          whyExcluded: (each) => whyExcluded(neededBy ?? each),
          mustBeWanted: mustBeWanted && neededBy === undefined,
          onProposed,
          replays,
        });
      const isGuarded =
        guard !== undefined && readInvocationAuditLink(engine.tables, entry, id) === undefined;
      const result = await (isGuarded ? guard(id, performWith) : performWith(request));
      return [id, result];
    } catch (error) {
      // A restart also needs the partitions of its callees.
      if (error instanceof HoldfastError && !isPartitionOutage(error))
        return [id, { ...before, ...rejectionResult(error) }];
      errors.push(error);
      return [id, {}];
    }
  };
  const steps: Array<ReturnType<typeof run>> = [];
  if (entry !== undefined && request.action !== "restart") steps.push(...ids.map((id) => run(id)));
  else
    for (const id of ids) {
      await engine.pause(request.action === "restart" ? "urgent" : undefined);
      if (errors.length > 0 || (entry !== undefined && isStopped?.() === true)) break;
      // Planning a restart can take several ticks. The next one waits until it is proposed, but not until it is durable.
      await new Promise<void>((resolve) => void steps.push(run(id, resolve).finally(resolve)));
    }
  const results = new Map(await Promise.all(steps));
  if (errors.length > 0) throw errors[0];
  return results;
}

function rejectionResult(error: HoldfastError): BulkItemResult {
  const { code, message } = error;
  const failedCallee = error.details?.["failedCallee"];
  const callee = typeof failedCallee === "string" && { failedCallee };
  return { error: { code, message, questions: readRestartQuestions(error), ...callee } };
}

/** Throws if the action would be rejected, regardless of the operator's choices. */
async function previewStep(
  engine: EngineAccess,
  id: string,
  request: ActionRequest,
  replays: RestartReplays,
): Promise<BulkItemResult> {
  const row = rowOf(engine, id);
  const { action } = request;
  if (action !== "restart") {
    const { reason } = previewInvocationAction(engine, row, { ...request, action });
    return { reason, skipped: whySkipped(engine, row, request) };
  }
  const { choices, respond } = await checkRestart(engine, id, request, { replays });
  const matchedSteps = stepsNamedInRestart(request).filter((name) => !choices.unused.has(name));
  try {
    const { reason, plan } = respond();
    return { reason, plan, table: plan?.table ?? choices.table.build(), matchedSteps };
  } catch (error) {
    if (!(error instanceof HoldfastError)) throw error;
    return { ...rejectionResult(error), table: readRestartTable(error), matchedSteps };
  }
}

async function perform(
  engine: EngineAccess,
  id: string,
  request: ActionRequest,
  entry: AuditEntry,
  options: RestartOptions,
): Promise<BulkItemResult> {
  const { action } = request;
  const link = readInvocationAuditLink(engine.tables, entry, id);
  if (link !== undefined)
    return action === "restart"
      ? restartResult(engine, newestRestart(engine.tables, id))
      : { skipped: link || undefined };
  if (isResumeObsolete(engine, request, id)) return {};
  const row = rowOf(engine, id);
  const skipped = whySkipped(engine, row, request);
  const documents = [auditLinkDocument(entry, id, skipped)];
  if (action !== "restart") {
    const { outcome } = previewInvocationAction(engine, row, { ...request, action });
    if (outcome !== "unchanged" || isPauseAfterError(engine.tables, id, action))
      await runCallAction(engine, row, request, documents);
    return { skipped };
  }
  const own = await withOwnChoices(engine, id, request, options.replays);
  const { outcome, newInvocationId, reason, skippedCallees } = await performRestart(engine, id, own, {
    ...options,
    documents,
  });
  return outcome === "done"
    ? { ...restartResult(engine, newInvocationId), skippedCallees }
    : { skipped: newInvocationId === undefined ? reason : `it was already restarted as ${newInvocationId}` };
}

function restartResult({ tables }: EngineAccess, newInvocationId: string | undefined): BulkItemResult {
  if (newInvocationId === undefined) return {};
  const row = tables.invocations.get(newInvocationId);
  const state = row?.inherited?.state;
  // A restart can get its lock and fail before the response is read.
  const isWaitingForLock =
    (row !== undefined && isOutdatedRestart(row)) ||
    (state?.rereads === false && state.changed?.length !== 0);
  return { newInvocationId, isWaitingForLock };
}

/** Returns true if a resume has nothing left to do, because the invocation completed on its own after the search found it. */
function isResumeObsolete({ tables }: EngineAccess, { action }: ActionRequest, id: string): boolean {
  if (action !== "resume") return false;
  const row = tables.invocations.get(id);
  return row === undefined || row.status === "completed";
}

/** Returns the reason if the invocation is already on the target of a move. */
function whySkipped(
  engine: EngineAccess,
  row: Readonly<Invocation>,
  request: ActionRequest,
): string | undefined {
  const deployment = noopMoveTargetId(engine, row, request);
  if (deployment === undefined) return undefined;
  return `already on ${deployment}${moveAlsoResumes(row, request) ? "; the move only resumes it" : ""}`;
}

function rowOf({ tables }: EngineAccess, id: string): Readonly<Invocation> {
  const row = tables.invocations.get(id);
  // The invocation has completed since the search, and was not retained.
  if (row === undefined) throw new HoldfastError("invocation-not-found", { invocationId: id });
  return row;
}

/** Removes the names that match nothing in this invocation or its callees. */
async function withOwnChoices(
  engine: EngineAccess,
  id: string,
  request: ActionRequest,
  replays: RestartReplays | undefined,
): Promise<ActionRequest> {
  if (stepsNamedInRestart(request).length === 0) return request;
  const { choices } = await checkRestart(engine, id, { ...request, dryRun: false }, { replays });
  return { ...request, ...filterRestartChoices(request, (name) => !choices.unused.has(name)) };
}

/** Throws if there is an unmatched name, because a misspelled name would leave its step to the default or to `others`. */
export function rejectUnmatchedStepNames(
  [name]: ReadonlySet<string | number>,
  { rerun }: ActionRequest,
): void {
  if (name === undefined) return;
  const hint = rerun?.includes(name) === true ? ". To repeat a successful step, use --repeat-step" : "";
  throw new HoldfastError(
    "restart-point-invalid",
    {},
    {
      message: `Nothing was restarted, because a choice names ${truncateForList(JSON.stringify(name))}, but none of the invocations has such a step or question${hint}`,
    },
  );
}

export function newestRestart(tables: Tables, id: string): string | undefined {
  const row = tables.invocations.get(id);
  return row === undefined ? undefined : latestRestartId(row);
}
