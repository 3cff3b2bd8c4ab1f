/** Operators' actions on an invocation. Each is one record, on which the fold decides. */

import {
  previewRecord,
  type ActionRecord,
  type DocumentChange,
  type Invocation,
  type Outcome,
} from "@holdfast/engine";
import {
  formatDuration,
  HoldfastError,
  parseDuration,
  type InvocationAction,
  type InvocationActionResponse,
  type RestartFrom,
} from "@holdfast/protocol";

import { TIME_MAX } from "../base/clock.ts";
import { listed } from "../base/shown-length.ts";
import type { EngineAccess } from "../engine/engine-access.ts";
import {
  anything,
  boolean,
  count,
  instant,
  invalid,
  oneOf,
  readFields,
  required,
  text,
} from "../http/json-request.ts";
import { refusalOf } from "../ingress/outcome.ts";
import { wholeDeploymentId } from "./deployment-lookup.ts";
import { failureOf, newestOf } from "./restart/history.ts";
import { planOf } from "./restart/plan-view.ts";
import { restartFrom, restartFromFailure } from "./restart/restart-records.ts";

/** An action with its checked options. */
export type ActionRequest = {
  readonly action: InvocationAction;
  readonly deployment?: string;
  readonly fromCommand?: RestartFrom;
  readonly result?: { readonly command: number; readonly value: unknown };
  readonly dryRun?: boolean;
  /** Restarts it from the failed step although it was restarted before. */
  readonly repeat?: boolean;
  readonly journalOnly?: boolean;
  readonly at?: number;
  readonly delayMs?: number;
};

export const ACTIONS = ["cancel", "kill", "pause", "resume", "restart", "purge", "reschedule"] as const;

const utf8 = new TextEncoder();

const NO_FIELDS = {};
const RESUME_FIELDS = { deployment: text };
const RESTART_FIELDS = { deployment: text, fromCommand: restartPoint };
const RESTART_ONE_FIELDS = { ...RESTART_FIELDS, result: editedResult, dryRun: boolean };
const PURGE_FIELDS = { journalOnly: boolean };
const RESCHEDULE_FIELDS = { at: instant, delay: text };

/** Fields of each action on several invocations, for bodies that also have other fields. */
export const ACTION_FIELDS = {
  cancel: NO_FIELDS,
  kill: NO_FIELDS,
  pause: NO_FIELDS,
  resume: RESUME_FIELDS,
  restart: RESTART_FIELDS,
  purge: PURGE_FIELDS,
  reschedule: RESCHEDULE_FIELDS,
} as const satisfies Readonly<Record<InvocationAction, unknown>>;

export function isAction(name: string): name is InvocationAction {
  return ACTIONS.some((action) => action === name);
}

export function readAction(action: InvocationAction, value: unknown): ActionRequest {
  switch (action) {
    case "cancel":
    case "kill":
    case "pause":
      readFields(value, NO_FIELDS);
      return { action };
    case "resume":
      return { action, ...readFields(value, RESUME_FIELDS) } as ActionRequest;
    case "restart":
      return readRestart(readFields(value, RESTART_ONE_FIELDS) as Omit<ActionRequest, "action">);
    case "purge":
      return { action, ...readFields(value, PURGE_FIELDS) } as ActionRequest;
    case "reschedule": {
      const { at, delay } = readFields(value, RESCHEDULE_FIELDS);
      if (at !== undefined && delay !== undefined) throw invalid('give "at" or "delay", not both');
      const delayMs = delay === undefined ? undefined : parseDuration(delay);
      if (delay !== undefined && delayMs === undefined) throw new HoldfastError("delay-invalid", { delay });
      return { action, ...(at === undefined ? {} : { at }), ...(delayMs === undefined ? {} : { delayMs }) };
    }
  }
}

function restartPoint(value: unknown, path: string): RestartFrom {
  return typeof value === "string" ? oneOf("failed", "all-failed")(value, path) : count(value, path);
}

/** Unlike in other fields, null is a value here. */
function editedResult(given: unknown, path: string): NonNullable<ActionRequest["result"]> {
  const { command } = readFields(given, { command: count, value: anything }, path);
  const { value } = given as { readonly value?: unknown };
  return { command: required(command, `${path}.command`), value: required(value, `${path}.value`) };
}

function readRestart(given: Omit<ActionRequest, "action">): ActionRequest {
  const { fromCommand, result } = given;
  if (fromCommand !== undefined && result !== undefined)
    throw invalid(
      'give "fromCommand" or "result", not both: a restart with a result goes on from its command',
    );
  return { action: "restart", ...given };
}

/** Proposes the action and returns its result. Throws if the fold refuses it. `documents`: kept with the change. */
export async function performAction(
  engine: EngineAccess,
  row: Readonly<Invocation>,
  request: ActionRequest,
  documents?: readonly DocumentChange[],
): Promise<InvocationActionResponse> {
  const done = restartedBefore(engine, row, request);
  if (done !== undefined) return done;
  const { record, reason, callees = [] } = prepare(engine, row, request);
  if (callees.length > 0) preview(engine, row, request, { record, callees });
  // All are proposed now, in this order, so that the kept calls find the restarts of their callees.
  const before = callees.map((callee) => engine.propose(callee));
  const [outcome] = await Promise.all([engine.propose(record, documents), ...before]);
  return answerOf(row, request, outcome, reason);
}

/** Returns the expected result without changing anything. Throws if the fold would refuse the action. */
export function previewAction(
  engine: EngineAccess,
  row: Readonly<Invocation>,
  request: ActionRequest,
): InvocationActionResponse {
  const done = restartedBefore(engine, row, request);
  if (done !== undefined) return done;
  const prepared = prepare(engine, row, request);
  const { record } = prepared;
  const answer = preview(engine, row, request, prepared);
  if (request.dryRun !== true || record.kind !== "restart") return answer;
  const { newInvocationId: _, ...rest } = answer;
  const plan = planOf(engine.tables, engine.tables.invocations.get(record.id) ?? row, record);
  return { ...rest, outcome: "unchanged", dryRun: true, plan };
}

type Prepared = {
  readonly record: ActionRecord;
  readonly reason?: string;
  /** Restarts of callees, which go first. */
  readonly callees?: readonly ActionRecord[];
};

function preview(
  { tables }: EngineAccess,
  row: Readonly<Invocation>,
  request: ActionRequest,
  { record, reason, callees = [] }: Prepared,
): InvocationActionResponse {
  // The restarts of callees do not exist yet, so each record is tried with the old callees.
  const tried = (each: ActionRecord): Outcome =>
    previewRecord(
      tables,
      each.kind === "restart" && each.carryOver !== undefined
        ? { ...each, carryOver: { ...each.carryOver, callees: [] } }
        : each,
    );
  return answerOf(row, request, callees.map(tried).find(({ ok }) => !ok) ?? tried(record), reason);
}

/** What a restart from the failed step applies to: asking twice must not do the rest of the work twice. */
function toContinue(
  { tables }: EngineAccess,
  row: Readonly<Invocation>,
  request: ActionRequest,
): Readonly<Invocation> {
  return request.repeat === true || row.target.kind === "run" ? row : newestOf(tables, row);
}

/** The answer if an earlier restart is doing the work, or has done it. */
function restartedBefore(
  engine: EngineAccess,
  row: Readonly<Invocation>,
  request: ActionRequest,
): InvocationActionResponse | undefined {
  if (typeof request.fromCommand !== "string") return undefined;
  const newest = toContinue(engine, row, request);
  if (newest === row || failureOf(newest) !== undefined) return undefined;
  const reason = "that was asked for before";
  return { id: row.id, action: "restart", outcome: "unchanged", newInvocationId: newest.id, reason };
}

function prepare(engine: EngineAccess, given: Readonly<Invocation>, request: ActionRequest): Prepared {
  const { action, fromCommand = 0, result } = request;
  if (action !== "restart") return { record: recordOf(engine, given, { ...request, action }) };
  const deployment = deploymentFor(engine, given, request.deployment ?? "latest");
  if (result !== undefined) {
    const edited = { kind: "value", value: utf8.encode(JSON.stringify(result.value)) } as const;
    return restartFrom(engine, given, { deployment, fromCommand: result.command, result: edited });
  }
  if (typeof fromCommand === "number") return restartFrom(engine, given, { deployment, fromCommand });
  const row = toContinue(engine, given, request);
  // Without a failure or a journal there is no failed step. The fold says why it cannot be restarted at all.
  if (row.status !== "completed" || row.journalLength === 0)
    return restartFrom(engine, row, { deployment, fromCommand: 0 });
  if (failureOf(row) !== undefined)
    return restartFromFailure(engine, row, deployment, fromCommand === "all-failed");
  throw new HoldfastError("restart-point-invalid", {
    invocationId: row.id,
    from: "its failed step",
    reason: "it did not fail",
  });
}

function answerOf(
  { id }: Readonly<Invocation>,
  request: ActionRequest,
  outcome: Outcome,
  reason: string | undefined,
): InvocationActionResponse {
  const { action } = request;
  if (!outcome.ok) throw refusal(outcome, id, request);
  const { pending, unchanged, id: newId } = outcome.detail ?? {};
  return {
    id,
    action,
    outcome: pending === true ? "requested" : unchanged === true ? "unchanged" : "done",
    ...(action === "restart" && newId !== undefined ? { newInvocationId: newId } : {}),
    ...(reason === undefined ? {} : { reason: listed(reason) }),
  };
}

function recordOf(
  engine: EngineAccess,
  row: Readonly<Invocation>,
  request: ActionRequest & { readonly action: Exclude<InvocationAction, "restart"> },
): ActionRecord {
  const { id } = row;
  switch (request.action) {
    case "cancel":
    case "kill":
    case "pause":
      return { kind: request.action, id };
    case "resume":
      return { kind: "resume", id, deployment: deploymentFor(engine, row, request.deployment ?? "keep") };
    case "purge":
      return { kind: "purge", id, journalOnly: request.journalOnly ?? false };
    case "reschedule":
      return { kind: "reschedule", id, startAt: startOf(request, engine) };
  }
}

/**
 * The engine's time for the start. `at` is a time of people's clocks. Times before the epoch become 0. Times beyond the range of
 * `Date` are refused, because they cannot be shown or stored.
 */
function startOf({ at, delayMs = 0 }: ActionRequest, engine: EngineAccess): number {
  if (at !== undefined) return Math.min(TIME_MAX, Math.max(0, at + engine.health().clockAheadMs));
  const now = engine.now();
  if (now + delayMs > TIME_MAX) throw new HoldfastError("delay-invalid", { delay: formatDuration(delayMs) });
  return now + delayMs;
}

/** Returns undefined to keep the present deployment. */
function deploymentFor(engine: EngineAccess, row: Readonly<Invocation>, wanted: string): string | undefined {
  if (wanted === "keep") return row.deployment;
  if (wanted !== "latest") return wholeDeploymentId(engine.tables, wanted);
  const { service } = row.target;
  const latest = engine.tables.service(service)?.deployment;
  if (latest === undefined) throw new HoldfastError("service-not-found", { service });
  return latest;
}

function refusal(
  outcome: Outcome & { readonly ok: false },
  id: string,
  request: ActionRequest,
): HoldfastError {
  const deployment = request.deployment;
  return refusalOf(outcome, {
    invocationId: id,
    ...(deployment === undefined ? {} : { deploymentId: deployment }),
  });
}
