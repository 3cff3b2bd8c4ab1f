/** `/invocations`: list, one with its journal, actions, bulk actions. */

import {
  closestName,
  HoldfastError,
  INVOCATION_SORTS,
  SORT_DIRECTIONS,
  usualDirection,
  type InvocationDetail,
  type InvocationSummary,
  type JournalEntryInfo,
  type Page,
} from "@holdfast/protocol";
import type { InvocationOrder } from "@holdfast/storage";

import { boolean, count, invalid, oneOf, readFields, required } from "../http/json-request.ts";
import { pathNotFound } from "../http/request-path.ts";
import { sendBytes } from "../http/response.ts";
import { blockedBy } from "./blocking-chain.ts";
import { openDecisions } from "./decisions.ts";
import { jsonOf, param, queryCount, readQuery, type AdminAnswer, type AdminExchange } from "./exchange.ts";
import {
  ACTION_FIELDS,
  ACTIONS,
  isAction,
  performAction,
  previewAction,
  readAction,
} from "./invocation-actions.ts";
import { requireInvocation, withWholeIds } from "./invocation-lookup.ts";
import { FILTER_NAMES, findPage, readFilter, readQueryFilter } from "./invocation-search.ts";
import { detailOf, summaryOf, waitContextOf } from "./invocation-view.ts";
import { journalPage, PAGE_ENTRIES_MAX } from "./journal-page.ts";
import { decodeEntry } from "./journal-view.ts";
import { detailTo, shownTo } from "./payloads.ts";

const PAGE_DEFAULT = 50;
const PAGE_MAX = 1_000;
const BULK_LIMIT_DEFAULT = 1_000_000;

export async function listInvocations(exchange: AdminExchange): Promise<AdminAnswer> {
  const { engine } = exchange;
  const { limit, cursor, sort, order, ...query } = readQuery(
    exchange,
    "limit",
    "cursor",
    "sort",
    "order",
    ...FILTER_NAMES,
  );
  const filter = withWholeIds(engine, readQueryFilter(query));
  const pageSize = Math.max(1, queryCount(limit, "limit", PAGE_DEFAULT, PAGE_MAX));
  const body: Page<InvocationSummary> = await findPage(
    engine,
    { filter, order: orderOf(sort, order), limit: pageSize, cursor },
    (context, row) => [shownTo(exchange.operator, summaryOf(context, row))],
  );
  return { body };
}

function orderOf(sort: string | undefined, given: string | undefined): InvocationOrder {
  const by = oneOf(...INVOCATION_SORTS)(sort ?? "created", "sort");
  const direction = oneOf(...SORT_DIRECTIONS)(given ?? usualDirection(by), "order");
  if (by === "created") return direction === "desc" ? "newest" : "oldest";
  if (by === "duration") return direction === "desc" ? "longest" : "shortest";
  return `${by} ${direction}`;
}

export async function getInvocation(exchange: AdminExchange): Promise<AdminAnswer> {
  const { engine } = exchange;
  readQuery(exchange);
  const { id } = requireInvocation(engine, param(exchange, "id"));
  const blocked = await blockedBy(engine, requireInvocation(engine, id));
  const context = await waitContextOf(engine, [requireInvocation(engine, id)]);
  // Read again, because it may have changed meanwhile.
  const row = requireInvocation(engine, id);
  const decisions = openDecisions(context, row);
  const body: InvocationDetail = {
    ...detailTo(exchange.operator, await detailOf(engine, context, row)),
    ...(blocked === undefined ? {} : { blockedBy: blocked }),
    ...decisions,
  };
  return { body };
}

/** Returns the journal, starting with entry `from`. */
export async function getJournal(exchange: AdminExchange): Promise<AdminAnswer> {
  const { engine } = exchange;
  const { from, limit, cursor } = readQuery(exchange, "from", "limit", "cursor");
  const row = requireInvocation(engine, param(exchange, "id"));
  if (row.journalLength === 0) throw new HoldfastError("journal-gone", { invocationId: row.id });
  const first = queryCount(
    cursor ?? from,
    cursor === undefined ? "from" : "cursor",
    0,
    Number.MAX_SAFE_INTEGER,
  );
  const most = Math.max(1, queryCount(limit, "limit", PAGE_ENTRIES_MAX, PAGE_ENTRIES_MAX));
  const entries = await journalPage(engine, row, { from: first, limit: most });
  const end = first + entries.length;
  const body: Page<JournalEntryInfo> = {
    items: entries.map((entry) => shownTo(exchange.operator, entry)),
    ...(entries.length > 0 && end < row.journalLength ? { nextCursor: String(end) } : {}),
  };
  return { body };
}

/** The whole value or failure of one entry, of which a page has the beginning. No entry is larger than a message of a handler. */
export function getPayload(exchange: AdminExchange): AdminAnswer | undefined {
  const { engine, res } = exchange;
  readQuery(exchange);
  const row = requireInvocation(engine, param(exchange, "id"));
  if (row.journalLength === 0) throw new HoldfastError("journal-gone", { invocationId: row.id });
  const index = queryCount(param(exchange, "index"), "index", 0, Number.MAX_SAFE_INTEGER);
  const { first, entries } = engine.tables.journalPart(row, index);
  const entry = entries[index - first];
  if (entry === undefined)
    throw invalid(`the journal has the entries 0 to ${row.journalLength - 1}`, { field: "index" });
  const message = decodeEntry(entry);
  const result = message !== undefined && "result" in message ? message.result : undefined;
  if (result?.kind === "failure")
    return { body: { ...result.failure, metadata: Object.fromEntries(result.failure.metadata ?? []) } };
  const holder = result ?? message ?? {};
  const value = "value" in holder ? holder.value : "parameter" in holder ? holder.parameter : undefined;
  if (!(value instanceof Uint8Array))
    throw invalid(`entry ${index} has neither a value nor a failure`, { field: "index" });
  sendBytes(res, 200, "application/octet-stream", [value]);
  return undefined;
}

export async function actOnInvocation(exchange: AdminExchange): Promise<AdminAnswer> {
  const action = param(exchange, "action");
  const query = readQuery(exchange, ...(action === "resume" ? (["deployment"] as const) : []));
  if (!isAction(action)) {
    const meant = closestName(action, ACTIONS);
    const { details } = pathNotFound(["invocations", param(exchange, "id"), action]);
    throw new HoldfastError("not-found", details, {
      hint: meant === undefined ? `Actions are ${ACTIONS.join(", ")}.` : `Did you mean "${meant}"?`,
    });
  }
  const row = requireInvocation(exchange.engine, param(exchange, "id"));
  // Clients of Restate name the deployment in the query.
  const request = { ...query, ...readAction(action, jsonOf(exchange)) };
  if (request.dryRun === true) return { body: previewAction(exchange.engine, row, request) };
  const response = await performAction(exchange.engine, row, request);
  return { status: response.outcome === "requested" ? 202 : 200, body: response };
}

export async function startBulk(exchange: AdminExchange): Promise<AdminAnswer> {
  readQuery(exchange);
  const value = jsonOf(exchange);
  const actionOf = readFields(pick(value, ["action"]), { action: oneOf(...ACTIONS) });
  const action = required(actionOf.action, "action");
  const own = ["action", "filter", "dryRun", "limit", "repeat", "includeCancelled"] as const;
  const given = readFields(value, {
    action: oneOf(...ACTIONS),
    filter: (filter: unknown, path: string) => readFilter(filter, path),
    dryRun: boolean,
    limit: count,
    repeat: boolean,
    includeCancelled: boolean,
    ...ACTION_FIELDS[action],
  });
  const filter = withWholeIds(exchange.engine, required(given.filter, "filter"));
  if (Object.keys(filter).length === 0) {
    throw invalid(
      '"filter" must have at least one condition, so that nothing is done to everything by mistake',
    );
  }
  for (const field of ["repeat", "includeCancelled"] as const) {
    if (given[field] !== undefined && action !== "restart")
      throw invalid(`"${field}" belongs to restarts`, { field });
  }
  const request = readAction(action, omit(value, own));
  const { dryRun = false, limit = BULK_LIMIT_DEFAULT, repeat = false, includeCancelled = false } = given;
  const progress = await exchange.bulk.start({
    request: repeat ? { ...request, repeat } : request,
    filter,
    dryRun,
    limit,
    repeat,
    includeCancelled,
    operator: exchange.operator,
  });
  return { status: 202, body: progress, headers: ["location", `/invocations/bulk/${progress.id}`] };
}

export function listBulk(exchange: AdminExchange): AdminAnswer {
  return { body: { items: exchange.bulk.list() } };
}

export function getBulk(exchange: AdminExchange): AdminAnswer {
  return { body: exchange.bulk.get(param(exchange, "id")) };
}

export async function stopBulk(exchange: AdminExchange): Promise<AdminAnswer> {
  return { body: await exchange.bulk.stop(param(exchange, "id"), exchange.operator) };
}

function pick(value: unknown, names: readonly string[]): unknown {
  return filterFields(value, (name) => names.includes(name));
}

function omit(value: unknown, names: readonly string[]): unknown {
  return filterFields(value, (name) => !names.includes(name));
}

function filterFields(value: unknown, isWanted: (name: string) => boolean): unknown {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return value;
  return Object.fromEntries(Object.entries(value).filter(([name]) => isWanted(name)));
}
