/** The `/invocations` routes: lists, and single invocations with their journals. */

import { withListItems } from "@holdfast/engine";
import {
  HoldfastError,
  INVOCATION_SORTS,
  SORT_DIRECTIONS,
  usualDirection,
  type Identity,
  type InvocationDetail,
  type InvocationSort,
  type InvocationSummary,
  type JournalEntryInfo,
  type Page,
} from "@holdfast/protocol";
import type { InvocationOrder, InvocationPlace } from "@holdfast/storage";

import type { Procedure } from "../../engine/engine-access.ts";
import { askAll } from "../../engine/partition-calls.ts";
import { invalid, oneOf } from "../../http/json-request.ts";
import { sendBytes } from "../../http/response.ts";
import { param, queryCount, readQuery, type AdminAnswer, type AdminExchange } from "../exchange.ts";
import { mergeByText, type Run } from "../partitions/merge-runs.ts";
import { detailTo, shownTo } from "../payloads.ts";
import { blockedBy } from "./blocking-chain.ts";
import { openDecisions } from "./decisions.ts";
import { extensionPayload } from "./extension-view.ts";
import { requireInvocation, resolveFilter } from "./invocation-lookup.ts";
import { FILTER_NAMES, findRun, pageOf, readQueryFilter, type PageRequest } from "./invocation-search.ts";
import { detailOf, summaryOf, waitContextOf } from "./invocation-view.ts";
import { journalPage, PAGE_ENTRIES_MAX } from "./journal-page.ts";
import { decodeEntry } from "./journal-view.ts";
import { NEXT_STARTS } from "./next-starts.ts";
import { slotHolders } from "./slot-holders.ts";

const PAGE_DEFAULT = 50;
const PAGE_MAX = 1_000;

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
  const filter = await resolveFilter(engine, readQueryFilter(query));
  const pageSize = Math.max(1, queryCount(limit, "limit", PAGE_DEFAULT, PAGE_MAX));
  const by = oneOf(...INVOCATION_SORTS)(sort ?? "created", "sort");
  if (by === "start") {
    oneOf("asc")(order ?? "asc", "order");
    const page = mergeByText(
      await askAll(engine, NEXT_STARTS, { filter, limit: pageSize, cursor }),
      pageSize,
    );
    return { body: { ...page, items: page.items.map((item) => shownTo(exchange.operator, item)) } };
  }
  const request = { filter, order: orderOf(by, order), limit: pageSize, cursor, operator: exchange.operator };
  return { body: pageOf(await askAll(engine, INVOCATIONS, request), request) };
}

export const INVOCATIONS: Procedure<
  PageRequest & { readonly operator: Identity },
  Run<InvocationPlace, InvocationSummary>
> = {
  name: "admin.invocations",
  run: (engine, request) =>
    findRun(engine, request, (context, row) => [shownTo(request.operator, summaryOf(context, row))]),
};

function orderOf(by: Exclude<InvocationSort, "start">, given: string | undefined): InvocationOrder {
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
  const holders = await slotHolders(engine, requireInvocation(engine, id));
  const context = await waitContextOf(engine, [requireInvocation(engine, id)]);
  // Read the row again, because it may have changed in the meantime.
  const row = requireInvocation(engine, id);
  const decisions = openDecisions(context, row);
  const body: InvocationDetail = {
    ...detailTo(exchange.operator, await detailOf(engine, context, row)),
    ...(blocked === undefined ? {} : { blockedBy: blocked }),
    ...(holders.length === 0
      ? {}
      : { slotHolders: holders.map((holder) => shownTo(exchange.operator, holder)) }),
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

/** Returns the full value or failure of one entry, which a journal page truncates. No entry is larger than a handler message. */
export function getPayload(exchange: AdminExchange): AdminAnswer | undefined {
  const { engine, res } = exchange;
  readQuery(exchange);
  const row = requireInvocation(engine, param(exchange, "id"));
  if (row.journalLength === 0) throw new HoldfastError("journal-gone", { invocationId: row.id });
  const index = queryCount(param(exchange, "index"), "index", 0, Number.MAX_SAFE_INTEGER);
  const { first, entries } = engine.tables.journalPart(row, index);
  const entry = entries[index - first];
  if (entry === undefined)
    throw invalid(`the journal entry index must be between 0 and ${row.journalLength - 1}`, {
      field: "index",
    });
  const message = decodeEntry(withListItems(engine.tables, entry));
  const result = message !== undefined && "result" in message ? message.result : undefined;
  if (result?.kind === "failure")
    return { body: { ...result.failure, metadata: Object.fromEntries(result.failure.metadata ?? []) } };
  const holder = result ?? message ?? {};
  const plain = "value" in holder ? holder.value : "parameter" in holder ? holder.parameter : undefined;
  const value = (message && extensionPayload(message)) ?? plain;
  if (!(value instanceof Uint8Array))
    throw invalid(`entry ${index} has neither a value nor a failure`, { field: "index" });
  sendBytes(res, 200, "application/octet-stream", [value]);
  return undefined;
}
