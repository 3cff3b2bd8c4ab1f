/** The routes that read invocations, their journals and their call trees, and that list and settle their decisions. */

import { withListItems, remoteOwnerOfStream } from "@holdfast/engine";
import {
  COUNT_GROUP_FIELDS,
  DAY,
  defaultSortDirection,
  HoldfastError,
  type Identity,
  INVOCATION_SORTS,
  type InvocationDetail,
  type InvocationSort,
  type InvocationSummary,
  type JournalEntryInfo,
  type Page,
  SORT_DIRECTIONS,
  type StepOutput,
  TAG_GROUP_PREFIX,
  tryDecodeEntry,
} from "@holdfast/protocol";
import type { InvocationOrder, InvocationCursor } from "@holdfast/storage";

import { instant, invalidRequest, oneOf, pathNotFound, sendBytes } from "../../../base/index.ts";
import { completeAwakeable, requireAwakeable } from "../../../ingress/index.ts";
import { callAllPartitions, callPartition, type Procedure } from "../../../runtime/index.ts";
import { redactDetail, redactPayloads } from "../../operations/access/payload-redaction.ts";
import { callTree } from "../../operations/call-tree/call-tree.ts";
import { blockedBy, slotHolders } from "../../operations/invocations/blocking-chain.ts";
import { LIST_NEXT_STARTS } from "../../operations/invocations/delayed-invocations.ts";
import { failureReport } from "../../operations/invocations/failure-groups.ts";
import { countAllBy, countAllByTag, tagCountsOf } from "../../operations/invocations/invocation-counts.ts";
import {
  requireInvocation,
  expandFilterIds,
  requireInvocationId,
} from "../../operations/invocations/invocation-lookup.ts";
import {
  FILTER_NAMES,
  findPartitionPage,
  mergeInvocationPage,
  readQueryFilter,
  type PageRequest,
  readQueryTags,
  requireTagName,
} from "../../operations/invocations/invocation-search.ts";
import {
  invocationDetail,
  invocationSummary,
  waitContextOf,
} from "../../operations/invocations/invocation-view.ts";
import { awaitedDecisions, LIST_DECISIONS } from "../../operations/invocations/pending-decisions.ts";
import { READ_STEP_OUTPUT } from "../../operations/invocations/step-output.ts";
import { extensionPayload } from "../../operations/journal/extension-command-view.ts";
import { journalPage, PAGE_ENTRIES_MAX } from "../../operations/journal/journal-page.ts";
import {
  type PartitionPage,
  mergePartitionPages,
  compareStrings,
} from "../../operations/pagination/merge-pages.ts";
import {
  type AdminExchange,
  type AdminResponse,
  pageSizeOf,
  param,
  queryBoolean,
  queryCount,
  readQuery,
} from "../request-context.ts";

const PAGE_DEFAULT = 50;

export async function listInvocations(exchange: AdminExchange): Promise<AdminResponse> {
  const { engine } = exchange;
  const { limit, cursor, sort, order, ...query } = readQuery(
    exchange,
    "limit",
    "cursor",
    "sort",
    "order",
    ...FILTER_NAMES,
  );
  const filter = await expandFilterIds(engine, readQueryFilter(query));
  const pageSize = pageSizeOf(limit, PAGE_DEFAULT);
  const by = oneOf(...INVOCATION_SORTS)(sort ?? "created", "sort");
  if (by === "start") {
    oneOf("asc")(order ?? "asc", "order");
    const runs = await callAllPartitions(engine, LIST_NEXT_STARTS, { filter, limit: pageSize, cursor });
    const page = mergePartitionPages(runs, pageSize, compareStrings, String);
    return { body: { ...page, items: page.items.map((item) => redactPayloads(exchange.operator, item)) } };
  }
  const request = { filter, order: orderOf(by, order), limit: pageSize, cursor, operator: exchange.operator };
  return { body: mergeInvocationPage(await callAllPartitions(engine, LIST_INVOCATIONS, request), request) };
}

export const LIST_INVOCATIONS: Procedure<
  PageRequest & { readonly operator: Identity },
  PartitionPage<InvocationCursor, InvocationSummary>
> = {
  name: "admin.invocations",
  run: (engine, request) =>
    findPartitionPage(engine, request, (context, row) => [
      redactPayloads(request.operator, invocationSummary(context, row)),
    ]),
};

function orderOf(by: Exclude<InvocationSort, "start">, input: string | undefined): InvocationOrder {
  const direction = oneOf(...SORT_DIRECTIONS)(input ?? defaultSortDirection(by), "order");
  if (by === "created") return direction === "desc" ? "newest" : "oldest";
  if (by === "duration") return direction === "desc" ? "longest" : "shortest";
  return `${by} ${direction}`;
}

export async function getInvocation(exchange: AdminExchange): Promise<AdminResponse> {
  const { engine } = exchange;
  readQuery(exchange);
  const { id } = requireInvocation(engine, param(exchange, "id"));
  const blocked = await blockedBy(engine, requireInvocation(engine, id));
  const holders = await slotHolders(engine, requireInvocation(engine, id));
  const context = await waitContextOf(engine, [requireInvocation(engine, id)]);
  // Read the row again, because it may have changed in the meantime.
  const row = requireInvocation(engine, id);
  const decisions = awaitedDecisions(context, row);
  const body: InvocationDetail = {
    ...redactDetail(exchange.operator, await invocationDetail(engine, context, row)),
    ...(blocked === undefined ? {} : { blockedBy: blocked }),
    ...(holders.length === 0
      ? {}
      : { slotHolders: holders.map((holder) => redactPayloads(exchange.operator, holder)) }),
    ...decisions,
  };
  return { body };
}

/** Returns the journal, starting with entry `from`. */
export async function getJournal(exchange: AdminExchange): Promise<AdminResponse> {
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
  const pageSize = pageSizeOf(limit, PAGE_ENTRIES_MAX, PAGE_ENTRIES_MAX);
  const entries = await journalPage(engine, row, { from: first, limit: pageSize });
  const end = first + entries.length;
  const body: Page<JournalEntryInfo> = {
    items: entries.map((entry) => redactPayloads(exchange.operator, entry)),
    ...(entries.length > 0 && end < row.journalLength ? { nextCursor: String(end) } : {}),
  };
  return { body };
}

/** Returns the full value or failure of one entry, which a journal page truncates. No entry is larger than a handler message. */
export function getPayload(exchange: AdminExchange): AdminResponse | undefined {
  const { engine, res } = exchange;
  readQuery(exchange);
  const row = requireInvocation(engine, param(exchange, "id"));
  if (row.journalLength === 0) throw new HoldfastError("journal-gone", { invocationId: row.id });
  const index = queryCount(param(exchange, "index"), "index", 0, Number.MAX_SAFE_INTEGER);
  const { first, entries } = engine.tables.journalPart(row, index);
  const entry = entries[index - first];
  if (entry === undefined)
    throw invalidRequest(`the journal entry index must be between 0 and ${row.journalLength - 1}`, {
      field: "index",
    });
  const message = tryDecodeEntry(withListItems(engine.tables, entry));
  const result = message !== undefined && "result" in message ? message.result : undefined;
  if (result?.kind === "failure")
    return { body: { ...result.failure, metadata: Object.fromEntries(result.failure.metadata ?? []) } };
  const holder = result ?? message ?? {};
  const plain = "value" in holder ? holder.value : "parameter" in holder ? holder.parameter : undefined;
  const value = (message && extensionPayload(message)) ?? plain;
  if (!(value instanceof Uint8Array))
    throw invalidRequest(`entry ${index} has neither a value nor a failure`, { field: "index" });
  sendBytes(res, 200, "application/octet-stream", [value]);
  return undefined;
}

export async function getInvocationCounts(exchange: AdminExchange): Promise<AdminResponse> {
  const { engine } = exchange;
  const { by: input, ...query } = readQuery(exchange, "by", ...FILTER_NAMES);
  if (input?.startsWith(TAG_GROUP_PREFIX) === true) {
    const name = requireTagName(input.slice(TAG_GROUP_PREFIX.length), "by");
    const filter = await expandFilterIds(engine, readQueryFilter(query));
    return { body: tagCountsOf(name, await countAllByTag(engine, filter, name)) };
  }
  const by = oneOf(...COUNT_GROUP_FIELDS)(input ?? "status", "by");
  const filter = await expandFilterIds(engine, readQueryFilter(query));
  return { body: await countAllBy(engine, filter, by) };
}

export async function getFailures(exchange: AdminExchange): Promise<AdminResponse> {
  const { engine } = exchange;
  const query = readQuery(exchange, "after", "until", "service", "handler", "tags");
  const until = query.until === undefined ? engine.now() : instant(query.until, "until");
  const after = query.after === undefined ? until - DAY : instant(query.after, "after");
  const { tags, ...filter } = query;
  if (after >= until) throw invalidRequest('"after" must be before "until"', { field: "after" });
  return { body: await failureReport(engine, { ...filter, ...readQueryTags(tags), after, until }) };
}

/** A page contains the decisions of up to `limit` invocations. */
export async function listDecisions(exchange: AdminExchange): Promise<AdminResponse> {
  const { engine } = exchange;
  const { limit, cursor, service } = readQuery(exchange, "limit", "cursor", "service");
  const request: PageRequest = {
    filter: { reason: ["decision"], ...(service === undefined ? {} : { service }) },
    order: "oldest",
    limit: pageSizeOf(limit, PAGE_DEFAULT),
    cursor,
  };
  return { body: mergeInvocationPage(await callAllPartitions(engine, LIST_DECISIONS, request), request) };
}

export async function settleAwakeable(exchange: AdminExchange): Promise<undefined> {
  const { engine, settings, onInternalError, req, res, body } = exchange;
  const [text, verb] = [param(exchange, "id"), param(exchange, "verb")];
  if (verb !== "resolve" && verb !== "reject") throw pathNotFound(["awakeables", text, verb]);
  const id = requireAwakeable(text);
  if (engine.tables.invocations.get(id.invocationId) === undefined)
    throw new HoldfastError("invocation-not-found", { invocationId: id.invocationId });
  await completeAwakeable(
    { engine, settings, source: "admin", onInternalError },
    req,
    res,
    { text, id, verb },
    body,
  );
}

export async function getStepOutput(exchange: AdminExchange): Promise<AdminResponse> {
  const { engine } = exchange;
  readQuery(exchange);
  const { id, extras } = requireInvocation(engine, param(exchange, "id"));
  const items: StepOutput[] = [];
  for (const { key, steps = [] } of extras?.streams ?? []) {
    const owner = remoteOwnerOfStream(engine.tables, key);
    if (owner === undefined || steps.length > 0)
      items.push(...(await callPartition(engine, owner, READ_STEP_OUTPUT, { id, key })));
  }
  return { body: { items } };
}

const NODES_DEFAULT = 300;

export async function getCallTree(exchange: AdminExchange): Promise<AdminResponse> {
  const { engine } = exchange;
  const query = readQuery(exchange, "root", "limit");
  const isRoot = queryBoolean(query.root, "root");
  const limit = pageSizeOf(query.limit, NODES_DEFAULT);
  const requested = await requireInvocationId(engine, param(exchange, "id"));
  return { body: await callTree(engine, requested, isRoot, limit) };
}
