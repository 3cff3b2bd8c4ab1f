/** The routes that list objects and their queues, and that read and repair the state of objects and workflows. */

import {
  toObjectRowKey,
  objectRowKey,
  objectLists,
  type ObjectRef,
  type ObjectRow,
  splitObjectRowKey,
} from "@holdfast/engine";
import {
  type InvocationSummary,
  type KeyQueue,
  type ObjectList,
  HoldfastError,
  type Page,
  type StateChangeResponse,
  type StateInfo,
  type StateKeyInfo,
} from "@holdfast/protocol";

import {
  eachStateEdit,
  RAW_STATE_JSON_KEY,
  sendBytes,
  STATE_VERSION_MAX,
  type ParsedStateChange,
} from "../../../base/index.ts";
import { requireService, rejectionToError, requireValidKey, validateScope } from "../../../ingress/index.ts";
import { callAllPartitions, type EngineAccess, type Rpc } from "../../../runtime/index.ts";
import { maySeePayloads } from "../../operations/access/payload-redaction.ts";
import { lockBlockerChain } from "../../operations/invocations/blocking-chain.ts";
import { invocationSummary, loadWaitContext } from "../../operations/invocations/invocation-view.ts";
import { compareStrings, mergePages } from "../../operations/pagination/merge-pages.ts";
import { FIND_OBJECTS_RPC, readInboxEntries, toStateKeyInfo } from "../../operations/search/object-search.ts";
import { checkLargeNumbers } from "../../operations/values/large-numbers.ts";
import {
  type AdminRequest,
  type AdminResponse,
  parsePageSize,
  readQuery,
  pathParam,
  countParam,
} from "../request-context.ts";

type Entry = readonly [name: string, value: Uint8Array];

/** "clear" deletes all lists of the key, and "patch" deletes those that it names. */
type Mode = "patch" | "replace" | "clear";

/** The maximum number of attempts to apply a change if the state keeps changing concurrently. */
const ATTEMPTS_MAX = 5;
/** The number of entries that are processed between two pauses. */
const ENTRIES_PER_STEP = 1_000;

export async function listObjectStates(exchange: AdminRequest): Promise<AdminResponse> {
  const { engine } = exchange;
  const service = pathParam(exchange, "service");
  const { limit, cursor, scope } = readQuery(exchange, "limit", "cursor", "scope");
  validateScope(scope);
  const pageSize = parsePageSize(limit);
  // Start right after the last key of the previous page. No string sorts between a key and that key with a NUL appended.
  const from =
    cursor === undefined ? objectRowKey(service, "", scope) : `${objectRowKey(service, cursor, scope)}\u0000`;
  const pages = await callAllPartitions(engine, LIST_STATE_KEYS_RPC, {
    from,
    to: objectRowKey(service, "\uffff", scope),
    pageSize,
  });
  const body = mergePages(pages, pageSize, ({ key }) => key);
  // The keys of a removed service are listed too.
  const hadState = pages.some((page) => page.hasClearedKeys) || body.items.some(({ version }) => version > 0);
  if (cursor === undefined && !hadState) requireStateful(exchange, service);
  return { body };
}

function hasClearedKeys({ tables }: EngineAccess, service: string): boolean {
  return tables.meta.clearedServices?.includes(service) === true;
}

type KeyRange = { readonly from: string; readonly to: string; readonly pageSize: number };

export const LIST_STATE_KEYS_RPC: Rpc<KeyRange, Page<StateKeyInfo> & { readonly hasClearedKeys?: boolean }> =
  {
    name: "admin.state-keys",
    async run(engine, { from, to, pageSize }) {
      const items: StateKeyInfo[] = [];
      for (const [key, row] of engine.tables.objects.each(from, to)) {
        if (items.length === pageSize) return { items, nextCursor: items.at(-1)?.key ?? "" };
        items.push(toStateKeyInfo(splitObjectRowKey(key).key, row));
        await engine.pause();
      }
      return { items, hasClearedKeys: hasClearedKeys(engine, splitObjectRowKey(from).service) };
    },
  };

/** Sends the values as they are stored, because parsing them would multiply their size in memory. */
export async function getObjectState(exchange: AdminRequest): Promise<undefined> {
  const address = requireObjectName(exchange, readQuery(exchange, "scope"));
  const row = stateRow(exchange, address);
  const lists = Array.from(objectLists(exchange.engine.tables, row), ([name, { next, bytes }]) => ({
    name,
    length: next,
    bytes,
  }));
  const rest: Omit<StateInfo, "entries"> = {
    ...address,
    version: row?.stateVersion ?? 0,
    ...(row?.holder === undefined ? {} : { lockedBy: row.holder }),
    queued: row?.inboxLength ?? 0,
    ...(lists.length === 0 ? {} : { lists }),
  };
  const chunks: Uint8Array[] = [Buffer.from(`${JSON.stringify(rest).slice(0, -1)},"entries":{`)];
  // Iterate over a copy, because the state may change while the loop yields to other work.
  for (const [index, [name, value]] of Array.from(row?.state ?? []).entries()) {
    const json = maySeePayloads(exchange.operator)
      ? await formatValue(exchange.engine, value)
      : Buffer.from(JSON.stringify({ $hidden: value.length }));
    chunks.push(Buffer.from(`${index === 0 ? "" : ","}${JSON.stringify(name)}:`), json);
    await exchange.engine.pause();
  }
  chunks.push(Buffer.from("}}"));
  sendBytes(exchange.res, 200, "application/json", chunks);
}

export function putObjectState(exchange: AdminRequest): Promise<AdminResponse> {
  return changeFromBody(exchange, "replace");
}

export function patchObjectState(exchange: AdminRequest): Promise<AdminResponse> {
  return changeFromBody(exchange, "patch");
}

async function changeFromBody(exchange: AdminRequest, mode: Mode): Promise<AdminResponse> {
  const { engine, body, req } = exchange;
  const address = requireObjectName(exchange, readQuery(exchange, "scope"));
  const contentType = req.headers["content-type"];
  const input = await engine.bodies.runOrReject("readStateChange", body, {
    contentType,
    isPatch: mode === "patch",
  });
  checkLargeNumbers(
    engine.tables,
    address.service,
    input.oversized,
    stateRow(exchange, address)?.state.values(),
  );
  const removedLists: string[] = [];
  const lists = stateRow(exchange, address)?.lists;
  if (lists !== undefined) {
    let steps = 0;
    for (const [name, value] of eachStateEdit(input.edits)) {
      if (value === undefined && lists.has(name)) removedLists.push(name);
      if (++steps % ENTRIES_PER_STEP === 0) await engine.pause();
    }
  }
  return editObjectState(exchange, address, input, mode, removedLists);
}

/** Returns the entries that result from applying the edits to `base`. Pauses regularly if there are many. */
export async function entriesAfterStateEdits(
  engine: EngineAccess,
  edits: Uint8Array,
  base: Iterable<Entry> = [],
): Promise<{ readonly entries: readonly Entry[]; readonly prebuilt: Map<string, Uint8Array> }> {
  const state = new Map<string, Uint8Array>();
  let steps = 0;
  for (const source of [base, eachStateEdit(edits)]) {
    for (const [name, value] of source) {
      if (value === undefined) state.delete(name);
      else state.set(name, value);
      if (++steps % ENTRIES_PER_STEP === 0) await engine.pause();
    }
  }
  const entries: Entry[] = [];
  for (const entry of state) if (entries.push(entry) % ENTRIES_PER_STEP === 0) await engine.pause();
  return { entries, prebuilt: state };
}

export function clearObjectState(exchange: AdminRequest): Promise<AdminResponse> {
  const { expectedVersion, scope } = readQuery(exchange, "expectedVersion", "scope");
  const address = requireObjectName(exchange, { scope });
  const change = { expectedVersion: versionParam(expectedVersion), edits: new Uint8Array(0) };
  return editObjectState(exchange, address, change, "clear");
}

export function versionParam(text: string | undefined): number | undefined {
  return text === undefined ? undefined : countParam(text, "expectedVersion", 0, STATE_VERSION_MAX);
}

/** Computes the new state from the current state, and proposes it on the condition that the state version has not changed. */
export async function editObjectState(
  exchange: AdminRequest,
  address: ObjectRef,
  { expectedVersion, edits }: ParsedStateChange,
  mode: Mode,
  removedLists: readonly string[] = [],
): Promise<AdminResponse> {
  const { engine } = exchange;
  await suspendHeldStateWriter(engine, address);
  for (let attempts = 1; ; attempts++) {
    const row = stateRow(exchange, address);
    const version = expectedVersion ?? row?.stateVersion ?? 0;
    // If the state changes while this pauses, its version changes too, and the record is rejected. Version 0 can
    // return after a clear, so an edit that expects it must not contain the current entries.
    const base = mode === "patch" && version > 0 ? row?.state : undefined;
    const edited = await entriesAfterStateEdits(engine, edits, base);
    const outcome = await engine.propose({
      kind: "patch-state",
      ...address,
      expectedVersion: version,
      ...edited,
      ...(mode === "clear" && row?.lists !== undefined ? { clearsLists: true } : {}),
      ...(removedLists.length === 0 ? {} : { removedLists }),
    });
    if (outcome.ok) {
      const body: StateChangeResponse = { version: outcome.detail?.version ?? version + 1 };
      return { body };
    }
    const mayTryAgain = outcome.code === "state-version-conflict" && expectedVersion === undefined;
    if (mayTryAgain && attempts < ATTEMPTS_MAX) continue;
    throw rejectionToError(outcome, { ...address, version });
  }
}

/** The state machine rejects an edit while an invocation that can write the state is running. */
export async function suspendHeldStateWriter(
  engine: EngineAccess,
  { service, key, scope }: ObjectRef,
): Promise<void> {
  const object = engine.tables.objects.get(objectRowKey(service, key, scope));
  const id = object?.holder ?? object?.runId;
  if (id !== undefined) await engine.suspendHeldAttempts([id]);
}

export function requireObjectName(
  exchange: AdminRequest,
  { scope }: { readonly scope?: string | undefined },
): ObjectRef {
  const service = pathParam(exchange, "service");
  const key = pathParam(exchange, "key");
  // State outlives its service, and must remain visible and erasable.
  const version = exchange.engine.tables.objects.get(objectRowKey(service, key, scope))?.stateVersion ?? 0;
  if (version === 0 && !hasClearedKeys(exchange.engine, service)) requireStateful(exchange, service);
  requireValidKey(service, key, exchange.settings.keyBytesMax);
  return { service, key, ...validateScope(scope) };
}

export function requireStateful(exchange: AdminRequest, service: string): void {
  if (requireService(exchange.engine.tables, service).manifest.kind !== "service") return;
  throw new HoldfastError("state-not-allowed", { service, reason: "it is a plain service" });
}

function stateRow(exchange: AdminRequest, address: ObjectRef): Readonly<ObjectRow> | undefined {
  return exchange.engine.tables.objects.get(toObjectRowKey(address));
}

/**
 * Wraps a non-JSON value as base64. Such a value was written by an SDK that uses another encoding. JSON that looks like this
 * wrapper is wrapped too, so that writing it back does not change it.
 */
async function formatValue({ bodies }: EngineAccess, value: Uint8Array): Promise<Uint8Array> {
  if (await bodies.runOrReject("isPlainStateValue", value, undefined)) return value;
  const base64 = Buffer.from(value.buffer, value.byteOffset, value.length).toString("base64");
  return Buffer.from(`{"${RAW_STATE_JSON_KEY}":"${base64}"}`);
}

/** Lists the objects with the longest queues first, followed by the others in name order. */
export async function listVirtualObjects(exchange: AdminRequest): Promise<AdminResponse> {
  const { engine } = exchange;
  const { service, prefix = "", limit } = readQuery(exchange, "service", "prefix", "limit");
  const pageSize = parsePageSize(limit);
  if (service !== undefined) requireStateful(exchange, service);
  // Omit workflows by default. Every workflow run has its own key, and most have neither state nor a queue.
  const services =
    service === undefined
      ? [...engine.tables.services.values()].flatMap(({ manifest: { name, kind } }) =>
          kind === "object" ? [name] : [],
        )
      : [service];
  const all = await callAllPartitions(engine, FIND_OBJECTS_RPC, { services, prefix, most: pageSize });
  const found = all.flat();
  if (all.length > 1) found.sort(([a, m], [b, n]) => n.queued - m.queued || compareStrings(a, b));
  const body: ObjectList = {
    items: found.slice(0, pageSize).map(([, info]) => info),
    hasMore: found.length > pageSize,
  };
  return { body };
}

export async function getInboxRoute(exchange: AdminRequest): Promise<AdminResponse> {
  const { engine } = exchange;
  const { scope, limit } = readQuery(exchange, "scope", "limit");
  const address = requireObjectName(exchange, { scope });
  const pageSize = parsePageSize(limit);
  const key = toObjectRowKey(address);
  const holder = engine.tables.objects.get(key)?.holder;
  const blocked = holder === undefined ? undefined : await lockBlockerChain(engine, holder);
  const rows = await readInboxEntries(engine, key, pageSize);
  const context = await loadWaitContext(engine, rows);
  const queue: InvocationSummary[] = [];
  for (const row of rows) {
    await engine.pause();
    queue.push(invocationSummary(context, row));
  }
  const object = engine.tables.objects.get(key);
  const body: KeyQueue = {
    ...address,
    ...(blocked === undefined ? {} : { blockedBy: blocked }),
    queued: object?.inboxLength ?? 0,
    queue,
    version: object?.stateVersion ?? 0,
  };
  return { body };
}
