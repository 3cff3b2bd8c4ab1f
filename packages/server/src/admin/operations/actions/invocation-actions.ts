/** Operator actions on an invocation. Each action except a restart is one record, which the state machine accepts or rejects. */

import {
  openCommitQuestion,
  runToCompletion,
  neverReachedHandler,
  previewAdminAction,
  hasRequestedDeployment,
  type OperatorRecord,
  type DocumentChange,
  type Invocation,
  type MoveInvocationRecord,
  type ApplyOutcome,
  type Tables,
} from "@holdfast/engine";
import {
  formatDuration,
  HoldfastError,
  type InvocationAction,
  type InvocationActionResponse,
} from "@holdfast/protocol";

import { EPOCH_MS_MAX, truncateForList } from "../../../base/index.ts";
import { rejectionToError, throwIfCancelWasLate } from "../../../ingress/index.ts";
import { type EngineAccess, requireBehavior } from "../../../runtime/index.ts";
import type { ActionRequest } from "../invocations/action-request.ts";
import { runYielding } from "../journal/cooperative-work.ts";
import { resolveDeployment } from "../registry/deployment-lookup.ts";
import { performRestart, previewRestart, type RestartOptions } from "../restart/perform-restart.ts";
import { prepareCompleteStep, prepareManualStepOutcome } from "./complete-step.ts";
import { noopMoveTargetId, noopMoveResponse, prepareInvocationMove } from "./move-to-deployment.ts";

type Prepared = {
  readonly record: OperatorRecord | MoveInvocationRecord;
  /** An explanation for the operator, returned with the outcome. */
  readonly reason?: string;
};

type Prepare = (engine: EngineAccess, row: Readonly<Invocation>, request: ActionRequest) => Prepared;

/**
 * Builds the record for each action. Anything that needs a clock, a new id or a search is computed here, not in the state
 * machine.
 */
const PREPARE: Readonly<Record<Exclude<InvocationAction, "restart">, Prepare>> = {
  cancel: (_, { id }) => ({ record: { kind: "cancel", id } }),
  kill: (_, { id }) => ({ record: { kind: "kill", id } }),
  pause: (_, { id }) => ({ record: { kind: "pause", id } }),
  resume: ({ tables }, row, { deployment }) => ({ record: resumeRecord(tables, row, deployment) }),
  purge: (_, { id }, { journalOnly = false }) => ({ record: { kind: "purge", id, journalOnly } }),
  reschedule: (engine, { id }, { at, delayMs }) => ({
    record: { kind: "reschedule", id, startAt: engineTime(engine, at, delayMs) },
  }),
  "complete-step": prepareCompleteStep,
  move: prepareInvocationMove,
  "resolve-commit": ({ tables }, row, { answer = "", attempt = row.attempt }) => {
    requireBehavior(tables, "origins", "Resolving a commit");
    const fingerprint = openCommitQuestion(row)?.fingerprint;
    if (fingerprint === undefined) throw new HoldfastError("no-commit-question", { id: row.id });
    if (attempt !== row.attempt) {
      const message = `The open question of ${row.id} is from attempt ${row.attempt}, not ${attempt}`;
      throw new HoldfastError("no-commit-question", { id: row.id }, { message });
    }
    return { record: { kind: "resolve-commit", id: row.id, fingerprint, answer } };
  },
  "abandon-calls": (_, { id }) => ({ record: { kind: "abandon-calls", id } }),
  "record-outcome": ({ tables }, { id }, request) =>
    runToCompletion(prepareManualStepOutcome(tables, id, request)),
};

export function resumeRecord(tables: Tables, row: Readonly<Invocation>, wanted?: string): OperatorRecord {
  // A deployment in the record counts as the operator's choice, which would pin a call that is still free to move.
  const isFree = wanted === undefined && neverReachedHandler(row) && !hasRequestedDeployment(row);
  const deployment = isFree ? undefined : resolveDeployment(tables, row, wanted ?? "keep");
  return { kind: "resume", id: row.id, deployment };
}

/**
 * Returns the engine time that corresponds to the wall-clock time `at`. If `at` is undefined, returns the engine time
 * `afterMs` from now. A time beyond the range of `Date` cannot be shown or stored, so `at` is clamped to between 0 and
 * `EPOCH_MS_MAX`, and a delay that ends after `EPOCH_MS_MAX` is rejected.
 */
function engineTime(engine: EngineAccess, at: number | undefined, afterMs = 0): number {
  if (at !== undefined) return Math.min(EPOCH_MS_MAX, Math.max(0, at + engine.health().clockAheadMs));
  const now = engine.now();
  if (now + afterMs > EPOCH_MS_MAX)
    throw new HoldfastError("delay-invalid", { delay: formatDuration(afterMs) });
  return now + afterMs;
}

/**
 * Proposes the action and returns its result. Throws if the state machine rejects it. `documents` are stored with the
 * change.
 */
export async function runCallAction(
  engine: EngineAccess,
  row: Readonly<Invocation>,
  request: ActionRequest,
  documents?: readonly DocumentChange[],
  whyExcluded?: RestartOptions["whyExcluded"],
): Promise<InvocationActionResponse> {
  const { action, dryRun = false } = request;
  if (action === "restart")
    return dryRun
      ? previewRestart(engine, row.id, request)
      : performRestart(engine, row.id, request, { documents, whyExcluded });
  if (action === "resume" && row.status === "running") await engine.suspendHeldAttempts([row.id]);
  if (dryRun) return previewInvocationAction(engine, row, { ...request, action });
  const done = noopMoveResponse(engine, row, request);
  if (done !== undefined) return done;
  const { record, reason } =
    action === "record-outcome"
      ? await runYielding(engine, () => prepareManualStepOutcome(engine.tables, row.id, request))
      : PREPARE[action](engine, row, request);
  const moveFields = noopMoveTargetId(engine, row, request) === undefined ? {} : { onlyResumed: true };
  return { ...toResponse(row, request, await engine.propose(record, documents), reason), ...moveFields };
}

/** Returns the expected result without changing anything. Throws if the state machine would reject the action. */
export function previewInvocationAction(
  engine: EngineAccess,
  row: Readonly<Invocation>,
  request: ActionRequest & { readonly action: keyof typeof PREPARE },
): InvocationActionResponse {
  const done = noopMoveResponse(engine, row, request);
  if (done !== undefined) return done;
  const { record, reason } = PREPARE[request.action](engine, row, request);
  const outcome = previewAdminAction(engine.tables, record);
  throwIfCancelWasLate(row.id, outcome, true);
  const response = toResponse(row, request, outcome, reason);
  return request.dryRun === true ? { ...response, outcome: "unchanged", dryRun: true } : response;
}

/** Returns true if the action stores something, although its response is "unchanged". */
export function isPauseAfterError(tables: Tables, id: string, action: InvocationAction): boolean {
  const outcome = action === "pause" ? previewAdminAction(tables, { kind: "pause", id }) : undefined;
  return outcome?.ok === true && outcome.detail?.wasPaused === true;
}

function toResponse(
  { id }: Readonly<Invocation>,
  { action, deployment }: ActionRequest,
  outcome: ApplyOutcome,
  reason: string | undefined,
): InvocationActionResponse {
  if (!outcome.ok)
    throw rejectionToError(outcome, {
      invocationId: id,
      ...(deployment === undefined ? {} : { deploymentId: deployment }),
    });
  throwIfCancelWasLate(id, outcome);
  const { pending, unchanged, wasPaused } = outcome.detail ?? {};
  return {
    id,
    action,
    outcome: pending === true ? "requested" : unchanged === true || wasPaused === true ? "unchanged" : "done",
    ...(reason === undefined ? {} : { reason: truncateForList(reason) }),
  };
}
