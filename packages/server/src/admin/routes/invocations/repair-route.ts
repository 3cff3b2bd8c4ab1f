/** The route that plans and applies repairs. */

import { HoldfastError, type BulkProgress, type Incident, type RepairAnswers } from "@holdfast/protocol";

import {
  arrayOf,
  asBoolean,
  asTimestamp,
  invalidRequest,
  readFields,
  recordOf,
  text,
  toIso,
  truncateForList,
} from "../../../base/index.ts";
import { callAllPartitions, PING_RPC, requireBehavior } from "../../../runtime/index.ts";
import type { RepairOrder, RepairScope } from "../../operations/bulk/bulk-job.ts";
import { requireExistingCallId } from "../../operations/invocations/invocation-lookup.ts";
import { FILTER_IDS_MAX } from "../../operations/invocations/invocation-search.ts";
import { type AdminRequest, type AdminResponse, jsonBody, readQuery } from "../request-context.ts";

const ANSWERS_MAX = 1_000;
const ANSWER_LENGTH_MAX = 40;

const FIELDS = {
  plan: text,
  dryRun: asBoolean,
  answers: recordOf(text),
  ids: arrayOf(text),
  incident: text,
  since: asTimestamp,
  until: asTimestamp,
  service: text,
  handler: text,
  key: text,
};

type RequestedSelection = RepairScope & { readonly incident?: string };

export async function startRepair(exchange: AdminRequest): Promise<AdminResponse> {
  readQuery(exchange);
  const progress = await start(exchange);
  return { status: 202, body: progress, headers: ["location", `/invocations/bulk/${progress.id}`] };
}

async function start(exchange: AdminRequest): Promise<BulkProgress> {
  const { engine, bulk, operator } = exchange;
  const { plan, dryRun = false, answers: given, ...selection } = readFields(jsonBody(exchange), FIELDS);
  // A member of an earlier release would proceed where a repair must ask.
  requireBehavior(engine.tables, "repairs", "A repair");
  const answers = readAnswers(given ?? new Map());
  const [condition] = Object.keys(selection);
  if (plan !== undefined && condition !== undefined)
    throw invalidRequest(`specify "plan" or "${condition}", not both`, { field: condition });
  if (!dryRun && (plan === undefined || given !== undefined))
    throw invalidRequest(
      'make a plan with "dryRun": true, and then apply it by sending only its ID in "plan"',
    );
  const order = plan === undefined ? await orderOf(exchange, selection) : bulk.repairOrder(plan);
  // Reject the request if a partition is already unavailable. A job that has started waits for it instead.
  await callAllPartitions(engine, PING_RPC, undefined);
  return plan === undefined || dryRun
    ? bulk.planRepair({ ...order, answers }, operator)
    : bulk.applyRepair(plan, operator);
}

function readAnswers(answers: ReadonlyMap<string, string>): RepairAnswers {
  if (answers.size > ANSWERS_MAX)
    throw new HoldfastError("limit-exceeded", { what: '"answers"', name: "answers", limit: ANSWERS_MAX });
  const oversized = [...answers].flat().find((word) => word.length > ANSWER_LENGTH_MAX);
  if (oversized !== undefined)
    throw invalidRequest(`"${truncateForList(oversized)}" is neither a question nor an answer`, {
      field: "answers",
    });
  return Object.fromEntries(answers);
}

async function orderOf(
  exchange: AdminRequest,
  { incident, ...requested }: RequestedSelection,
): Promise<Omit<RepairOrder, "answers">> {
  const { ids, since, until, service, key } = requested;
  if ((ids ?? incident ?? since ?? (service && key)) === undefined || ids?.length === 0 || key === "")
    throw invalidRequest('a repair needs "ids", "incident", "since", or "service" with "key"');
  if (ids !== undefined && incident !== undefined)
    throw invalidRequest('specify "ids" or "incident", not both');
  if ((since ?? 0) > (until ?? Infinity))
    throw invalidRequest('"until" must not precede "since"', { field: "until" });
  if ((ids?.length ?? 0) > FILTER_IDS_MAX)
    throw new HoldfastError("limit-exceeded", {
      what: '"ids"',
      name: "ids per filter",
      limit: FILTER_IDS_MAX,
    });
  const complete = new Set<string>();
  for (const id of ids ?? []) complete.add(await requireExistingCallId(exchange.engine, id));
  const scope = { ...requested, ...(ids && { ids: [...complete] }) };
  const found = incident === undefined ? undefined : await requireIncident(exchange, incident);
  const { since: _since, until: _until, ...names } = scope;
  const selection = {
    ...names,
    ...(found && { incident: found.id }),
    ...(since !== undefined && { since: toIso(since) }),
    ...(until !== undefined && { until: toIso(until) }),
  };
  return { selection, scope: found === undefined ? scope : narrowToIncident(scope, found) };
}

async function requireIncident({ settings: { incidents } }: AdminRequest, id: string): Promise<Incident> {
  if (incidents !== undefined) return (await incidents.detail(id)).incident;
  throw new HoldfastError("not-found", {}, { message: "This engine does not check for incidents" });
}

/** Selects the invocations that the incident lists. If that list is incomplete, selects its handler's failures since it began. */
function narrowToIncident(scope: RepairScope, incident: Incident): RepairScope {
  const { invocations: ids = [], calls, service, since, healedAt } = incident;
  if (ids.length > 0 && (ids.length >= calls || service === undefined)) return { ...scope, ids };
  if (service === undefined)
    throw invalidRequest(`the incident ${incident.id} names no invocations and no service, so use "since"`, {
      field: "incident",
    });
  const names: { -readonly [Name in "service" | "handler" | "key"]?: string } = {};
  for (const name of ["service", "handler", "key"] as const) {
    const own = incident[name];
    if (own === undefined) continue;
    if ((scope[name] ?? own) !== own)
      throw invalidRequest(`the incident ${incident.id} concerns the ${name} "${own}"`, { field: name });
    names[name] = own;
  }
  const until = Math.min(scope.until ?? Infinity, healedAt === undefined ? Infinity : Date.parse(healedAt));
  return {
    ...scope,
    ...names,
    since: Math.max(scope.since ?? 0, Date.parse(since)),
    ...(until !== Infinity && { until }),
  };
}
