/** The routes that read invocations, their journals and their call trees, and that list and settle their decisions. */

import { withListReadItems, remoteOwnerOfStream, writtenStreamsOf } from "@holdfast/engine";
import {
  COUNT_GROUP_BY_FIELDS,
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
  GROUP_BY_TAG_PREFIX,
  tryDecodeJournalEntry,
} from "@holdfast/protocol";
import type { InvocationOrder, InvocationCursor } from "@holdfast/storage";

import { asTimestamp, invalidRequest, oneOf, pathNotFound, sendBytes } from "../../../base/index.ts";
import { handleCompleteAwakeable, validateAwakeableId } from "../../../ingress/index.ts";
import { callAllPartitions, callPartition, type Rpc } from "../../../runtime/index.ts";
import {
  redactInvocationDetail,
  redactPayloads,
  maySeePayloads,
} from "../../operations/access/payload-redaction.ts";
import { buildCallTree } from "../../operations/call-tree/call-tree.ts";
import { findBlockingChain, limitSlotHolders } from "../../operations/invocations/blocking-chain.ts";
import { DELAYED_CALLS_RPC } from "../../operations/invocations/delayed-invocations.ts";
import { reportFailureGroups } from "../../operations/invocations/failure-groups.ts";
import {
  countAllByField,
  countInvocationsByTag,
  toApiTagCounts,
} from "../../operations/invocations/invocation-counts.ts";
import {
  requireInvocation,
  expandFilterIds,
  requireExistingCallId,
} from "../../operations/invocations/invocation-lookup.ts";
import {
  CALL_FILTER_NAMES,
  findLocalInvocationPage,
  mergeInvocationPage,
  filterFromQueryParams,
  type CallPageRequest,
  tagsFromQueryParam,
  requireTagName,
} from "../../operations/invocations/invocation-search.ts";
import {
  invocationDetail,
  invocationSummary,
  loadWaitContext,
} from "../../operations/invocations/invocation-view.ts";
import {
  awaitedInputDetailFields,
  LIST_DECISIONS_RPC,
} from "../../operations/invocations/pending-decisions.ts";
import { STEP_OUTPUT_RPC } from "../../operations/invocations/step-output.ts";
import { extensionEntryPayload } from "../../operations/journal/extension-command-view.ts";
import { journalPage, JOURNAL_PAGE_MAX } from "../../operations/journal/journal-page.ts";
import { pendingUndoField } from "../../operations/journal/pending-undo.ts";
import {
  type PartitionPage,
  mergePartitionPages,
  compareStrings,
} from "../../operations/pagination/merge-pages.ts";
import {
  type AdminRequest,
  type AdminResponse,
  parsePageSize,
  pathParam,
  booleanParam,
  countParam,
  readQuery,
} from "../request-context.ts";

const PAGE_DEFAULT = 50;

export async function listInvocations(exchange: AdminRequest): Promise<AdminResponse> {
  const { engine } = exchange;
  const { limit, cursor, sort, order, ...query } = readQuery(
    exchange,
    "limit",
    "cursor",
    "sort",
    "order",
    ...CALL_FILTER_NAMES,
  );
  const filter = await expandFilterIds(
    engine,
    filterFromQueryParams(query, maySeePayloads(exchange.operator)),
  );
  const pageSize = parsePageSize(limit, PAGE_DEFAULT);
  const by = oneOf(...INVOCATION_SORTS)(sort ?? "created", "sort");
  if (by === "start") {
    oneOf("asc")(order ?? "asc", "order");
    const runs = await callAllPartitions(engine, DELAYED_CALLS_RPC, { filter, limit: pageSize, cursor });
    const page = mergePartitionPages(runs, pageSize, compareStrings, String);
    return { body: { ...page, items: page.items.map((item) => redactPayloads(exchange.operator, item)) } };
  }
  const request = { filter, order: orderOf(by, order), limit: pageSize, cursor, operator: exchange.operator };
  return { body: mergeInvocationPage(await callAllPartitions(engine, LIST_CALLS_RPC, request), request) };
}

export const LIST_CALLS_RPC: Rpc<
  CallPageRequest & { readonly operator: Identity },
  PartitionPage<InvocationCursor, InvocationSummary>
> = {
  name: "admin.invocations",
  run: (engine, request) =>
    findLocalInvocationPage(engine, request, (context, row) => [
      redactPayloads(request.operator, invocationSummary(context, row)),
    ]),
};

function orderOf(by: Exclude<InvocationSort, "start">, input: string | undefined): InvocationOrder {
  const direction = oneOf(...SORT_DIRECTIONS)(input ?? defaultSortDirection(by), "order");
  if (by === "created") return direction === "desc" ? "newest" : "oldest";
  if (by === "duration") return direction === "desc" ? "longest" : "shortest";
  return `${by} ${direction}`;
}

export async function getInvocationRoute(exchange: AdminRequest): Promise<AdminResponse> {
  const { engine } = exchange;
  readQuery(exchange);
  const { id, status } = requireInvocation(engine, pathParam(exchange, "id"));
  // A script may be waiting for the status "suspended".
  if (status === "running") await engine.suspendHeldAttempts([id]);
  const blocked = await findBlockingChain(engine, requireInvocation(engine, id));
  const holders = await limitSlotHolders(engine, requireInvocation(engine, id));
  const context = await loadWaitContext(engine, [requireInvocation(engine, id)]);
  // Read the row again, because it may have changed in the meantime.
  const row = requireInvocation(engine, id);
  const decisions = awaitedInputDetailFields(context, row);
  const pendingUndo = pendingUndoField(engine.tables, row);
  const body: InvocationDetail = {
    ...redactInvocationDetail(exchange.operator, await invocationDetail(engine, context, row)),
    ...(blocked === undefined ? {} : { blockedBy: blocked }),
    ...(holders.length === 0
      ? {}
      : { slotHolders: holders.map((holder) => redactPayloads(exchange.operator, holder)) }),
    ...decisions,
    ...pendingUndo,
  };
  return { body };
}

/** Returns the journal, starting with entry `from`. */
export async function getJournal(exchange: AdminRequest): Promise<AdminResponse> {
  const { engine } = exchange;
  const { from, limit, cursor } = readQuery(exchange, "from", "limit", "cursor");
  const row = requireInvocation(engine, pathParam(exchange, "id"));
  if (row.journalLength === 0) throw new HoldfastError("journal-gone", { invocationId: row.id });
  const first = countParam(
    cursor ?? from,
    cursor === undefined ? "from" : "cursor",
    0,
    Number.MAX_SAFE_INTEGER,
  );
  const pageSize = parsePageSize(limit, JOURNAL_PAGE_MAX, JOURNAL_PAGE_MAX);
  const entries = await journalPage(engine, row, { from: first, limit: pageSize });
  const end = first + entries.length;
  const body: Page<JournalEntryInfo> = {
    items: entries.map((entry) => redactPayloads(exchange.operator, entry)),
    ...(entries.length > 0 && end < row.journalLength ? { nextCursor: String(end) } : {}),
  };
  return { body };
}

/** Returns the full value or failure of one entry, which a journal page truncates. No entry is larger than a handler message. */
export function getJournalEntryPayload(exchange: AdminRequest): AdminResponse | undefined {
  const { engine, res } = exchange;
  readQuery(exchange);
  const row = requireInvocation(engine, pathParam(exchange, "id"));
  if (row.journalLength === 0) throw new HoldfastError("journal-gone", { invocationId: row.id });
  const index = countParam(pathParam(exchange, "index"), "index", 0, Number.MAX_SAFE_INTEGER);
  const { first, entries } = engine.tables.journalPart(row, index);
  const entry = entries[index - first];
  if (entry === undefined)
    throw invalidRequest(`the journal entry index must be between 0 and ${row.journalLength - 1}`, {
      field: "index",
    });
  const message = tryDecodeJournalEntry(withListReadItems(engine.tables, entry));
  const result = message !== undefined && "result" in message ? message.result : undefined;
  if (result?.kind === "failure")
    return { body: { ...result.failure, metadata: Object.fromEntries(result.failure.metadata ?? []) } };
  const holder = result ?? message ?? {};
  const plain = "value" in holder ? holder.value : "parameter" in holder ? holder.parameter : undefined;
  const value = (message && extensionEntryPayload(message)) ?? plain;
  if (!(value instanceof Uint8Array))
    throw invalidRequest(`entry ${index} has neither a value nor a failure`, { field: "index" });
  sendBytes(res, 200, "application/octet-stream", [value]);
  return undefined;
}

export async function getInvocationCounts(exchange: AdminRequest): Promise<AdminResponse> {
  const { engine } = exchange;
  const { by: input, ...query } = readQuery(exchange, "by", ...CALL_FILTER_NAMES);
  if (input?.startsWith(GROUP_BY_TAG_PREFIX) === true) {
    const name = requireTagName(input.slice(GROUP_BY_TAG_PREFIX.length), "by");
    const filter = await expandFilterIds(
      engine,
      filterFromQueryParams(query, maySeePayloads(exchange.operator)),
    );
    return { body: toApiTagCounts(name, await countInvocationsByTag(engine, filter, name)) };
  }
  const by = oneOf(...COUNT_GROUP_BY_FIELDS)(input ?? "status", "by");
  const filter = await expandFilterIds(
    engine,
    filterFromQueryParams(query, maySeePayloads(exchange.operator)),
  );
  return { body: await countAllByField(engine, filter, by) };
}

export async function getFailureReport(exchange: AdminRequest): Promise<AdminResponse> {
  const { engine } = exchange;
  const query = readQuery(exchange, "after", "until", "service", "handler", "tags");
  const until = query.until === undefined ? engine.now() : asTimestamp(query.until, "until");
  const after = query.after === undefined ? until - DAY : asTimestamp(query.after, "after");
  const { tags, ...filter } = query;
  if (after >= until) throw invalidRequest('"after" must be before "until"', { field: "after" });
  return {
    body: await reportFailureGroups(engine, { ...filter, ...tagsFromQueryParam(tags), after, until }),
  };
}

/** A page contains the decisions of up to `limit` invocations. */
export async function listPendingDecisions(exchange: AdminRequest): Promise<AdminResponse> {
  const { engine } = exchange;
  const { limit, cursor, service } = readQuery(exchange, "limit", "cursor", "service");
  const request: CallPageRequest = {
    filter: { reason: ["decision"], ...(service === undefined ? {} : { service }) },
    order: "oldest",
    limit: parsePageSize(limit, PAGE_DEFAULT),
    cursor,
  };
  return { body: mergeInvocationPage(await callAllPartitions(engine, LIST_DECISIONS_RPC, request), request) };
}

export async function settleAwakeable(exchange: AdminRequest): Promise<undefined> {
  const { engine, settings, onInternalError, req, res, body } = exchange;
  const [text, verb] = [pathParam(exchange, "id"), pathParam(exchange, "verb")];
  if (verb !== "resolve" && verb !== "reject") throw pathNotFound(["awakeables", text, verb]);
  const id = validateAwakeableId(text);
  if (engine.tables.invocations.get(id.invocationId) === undefined)
    throw new HoldfastError("invocation-not-found", { invocationId: id.invocationId });
  await handleCompleteAwakeable(
    { engine, settings, source: "admin", onInternalError },
    req,
    res,
    { text, id, verb },
    body,
  );
}

export async function getStepOutput(exchange: AdminRequest): Promise<AdminResponse> {
  const { engine } = exchange;
  readQuery(exchange);
  const row = requireInvocation(engine, pathParam(exchange, "id"));
  const { id } = row;
  const items: StepOutput[] = [];
  for (const { key, steps = [] } of writtenStreamsOf(row) ?? []) {
    const owner = remoteOwnerOfStream(engine.tables, key);
    if (owner === undefined || steps.length > 0)
      items.push(...(await callPartition(engine, owner, STEP_OUTPUT_RPC, { id, key })));
  }
  return { body: { items } };
}

const NODES_DEFAULT = 300;

export async function getCallTree(exchange: AdminRequest): Promise<AdminResponse> {
  const { engine } = exchange;
  const query = readQuery(exchange, "root", "limit");
  const isRoot = booleanParam(query.root, "root");
  const limit = parsePageSize(query.limit, NODES_DEFAULT);
  const requested = await requireExistingCallId(engine, pathParam(exchange, "id"));
  return { body: await buildCallTree(engine, requested, isRoot, limit) };
}
