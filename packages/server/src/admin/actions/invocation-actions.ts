/** Operator actions on an invocation. Each action is one record, which the state machine accepts or rejects. */

import {
  previewRecord,
  type ActionRecord,
  type DocumentChange,
  type Invocation,
  type MoveRecord,
  type Outcome,
} from "@holdfast/engine";
import {
  formatDuration,
  HoldfastError,
  type InputChange,
  type InvocationAction,
  type InvocationActionResponse,
} from "@holdfast/protocol";

import { TIME_MAX } from "../../base/clock.ts";
import { listed } from "../../base/shown-length.ts";
import type { EngineAccess } from "../../engine/engine-access.ts";
import { refusalOf } from "../../ingress/outcome.ts";
import { deploymentFor } from "../deployments/deployment-lookup.ts";
import { planOf } from "../restart/plan-view.ts";
import { prepareRestart, restartedBefore } from "../restart/prepare-restart.ts";
import type { ActionRequest } from "./action-request.ts";
import { prepareCompleteStep } from "./complete-step.ts";
import { alreadyOn, movedBefore, prepareMove } from "./move.ts";

type Prepared = {
  readonly record: ActionRecord | MoveRecord;
  /** An explanation for the operator, returned with the outcome. */
  readonly reason?: string;
  /** Restarts of callees, which are proposed first. */
  readonly callees?: readonly ActionRecord[];
  /** The changes that a restart makes to the input. */
  readonly changes?: readonly InputChange[];
};

type Prepare = (engine: EngineAccess, row: Readonly<Invocation>, request: ActionRequest) => Prepared;

/**
 * Builds the record for each action. Anything that needs a clock, a new id or a search is computed here, not in the state
 * machine.
 */
const PREPARE: Readonly<Record<InvocationAction, Prepare>> = {
  cancel: (_, { id }) => ({ record: { kind: "cancel", id } }),
  kill: (_, { id }) => ({ record: { kind: "kill", id } }),
  pause: (_, { id }) => ({ record: { kind: "pause", id } }),
  resume: ({ tables }, row, { deployment = "keep" }) => ({
    record: { kind: "resume", id: row.id, deployment: deploymentFor(tables, row, deployment) },
  }),
  restart: prepareRestart,
  purge: (_, { id }, { journalOnly = false }) => ({ record: { kind: "purge", id, journalOnly } }),
  reschedule: (engine, { id }, { at, delayMs }) => ({
    record: { kind: "reschedule", id, startAt: engineTime(engine, at, delayMs) },
  }),
  "complete-step": prepareCompleteStep,
  move: prepareMove,
};

/**
 * Returns the engine time that corresponds to the wall-clock time `at`. If `at` is undefined, returns the engine time
 * `afterMs` from now. A time beyond the range of `Date` cannot be shown or stored, so `at` is clamped to between 0 and
 * `TIME_MAX`, and a delay that ends after `TIME_MAX` is rejected.
 */
function engineTime(engine: EngineAccess, at: number | undefined, afterMs = 0): number {
  if (at !== undefined) return Math.min(TIME_MAX, Math.max(0, at + engine.health().clockAheadMs));
  const now = engine.now();
  if (now + afterMs > TIME_MAX) throw new HoldfastError("delay-invalid", { delay: formatDuration(afterMs) });
  return now + afterMs;
}

/**
 * Proposes the action and returns its result. Throws if the state machine rejects it. `documents` are stored with the
 * change.
 */
export async function performAction(
  engine: EngineAccess,
  row: Readonly<Invocation>,
  request: ActionRequest,
  documents?: readonly DocumentChange[],
): Promise<InvocationActionResponse> {
  if (request.dryRun === true) return previewAction(engine, row, request);
  const done = restartedBefore(engine, row, request) ?? movedBefore(engine, row, request);
  if (done !== undefined) return done;
  const { record, reason, callees = [] } = PREPARE[request.action](engine, row, request);
  if (callees.length > 0) preview(engine, row, request, { record, callees });
  // Propose the callees' restarts first and in the same tick. The calls that the restarted caller carries over can then
  // attach to the restarted callees.
  const before = callees.map((callee) => engine.propose(callee));
  const place = alreadyOn(engine, row, request) === undefined ? {} : { onlyResumed: true };
  const [outcome] = await Promise.all([engine.propose(record, documents), ...before]);
  return { ...answerOf(row, request, outcome, reason), ...place };
}

/** Returns the expected result without changing anything. Throws if the state machine would reject the action. */
export function previewAction(
  engine: EngineAccess,
  row: Readonly<Invocation>,
  request: ActionRequest,
): InvocationActionResponse {
  const done = restartedBefore(engine, row, request) ?? movedBefore(engine, row, request);
  if (done !== undefined) return done;
  const prepared = PREPARE[request.action](engine, row, request);
  const { record } = prepared;
  const answer = preview(engine, row, request, prepared);
  if (request.dryRun !== true) return answer;
  const { newInvocationId: _, ...rest } = answer;
  const dry = { ...rest, outcome: "unchanged", dryRun: true } as const;
  if (record.kind !== "restart") return dry;
  const plan = planOf(engine.tables, engine.tables.invocations.get(record.id) ?? row, record);
  return { ...dry, plan: prepared.changes === undefined ? plan : { ...plan, changes: prepared.changes } };
}

function preview(
  { tables }: EngineAccess,
  row: Readonly<Invocation>,
  request: ActionRequest,
  { record, reason, callees = [] }: Prepared,
): InvocationActionResponse {
  // The restarts of the callees do not exist yet, so each record is previewed with the old callees.
  const tried = (each: Prepared["record"]): Outcome =>
    previewRecord(
      tables,
      each.kind === "restart" && each.carryOver !== undefined
        ? { ...each, carryOver: { ...each.carryOver, callees: [] } }
        : each,
    );
  return answerOf(row, request, callees.map(tried).find(({ ok }) => !ok) ?? tried(record), reason);
}

function answerOf(
  { id }: Readonly<Invocation>,
  { action, deployment }: ActionRequest,
  outcome: Outcome,
  reason: string | undefined,
): InvocationActionResponse {
  if (!outcome.ok)
    throw refusalOf(outcome, {
      invocationId: id,
      ...(deployment === undefined ? {} : { deploymentId: deployment }),
    });
  const { pending, unchanged, id: newId } = outcome.detail ?? {};
  return {
    id,
    action,
    outcome: pending === true ? "requested" : unchanged === true ? "unchanged" : "done",
    ...(action === "restart" && newId !== undefined ? { newInvocationId: newId } : {}),
    ...(reason === undefined ? {} : { reason: listed(reason) }),
  };
}
