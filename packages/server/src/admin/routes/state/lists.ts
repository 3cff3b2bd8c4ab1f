/** The routes that find, read and delete the lists of objects and workflows. */

import {
  type ListRow,
  objectRowKey,
  objectLists,
  type ObjectRef,
  splitObjectRowKey,
  toObjectRowKey,
} from "@holdfast/engine";
import { HoldfastError, type ListInfo, type ListItem, type Page } from "@holdfast/protocol";

import { invalidRequest, PAGE_BYTES_MAX } from "../../../base/index.ts";
import { validateScope } from "../../../ingress/index.ts";
import { callAllPartitions, type Rpc } from "../../../runtime/index.ts";
import { maySeePayloads } from "../../operations/access/payload-redaction.ts";
import {
  compareStrings,
  mergePartitionPages,
  type PartitionPage,
  MAX_KEY_SUFFIX,
} from "../../operations/pagination/merge-pages.ts";
import { previewValue } from "../../operations/values/value-preview.ts";
import {
  type AdminRequest,
  type AdminResponse,
  parsePageSize,
  countParam,
  readQuery,
} from "../request-context.ts";
import { keyToCursor, keyRangeAfterCursor, scanRows, type KeyScanRange } from "../row-scan.ts";
import { editObjectState, requireObjectName, versionParam } from "./object-state.ts";

type Filter = { readonly prefix: string; readonly scope: string | undefined };

export async function listStateLists(exchange: AdminRequest): Promise<AdminResponse> {
  const query = readQuery(exchange, "service", "prefix", "scope", "limit", "cursor");
  const { service, prefix = "", scope } = query;
  if (scope !== "") validateScope(scope);
  const scan = keyRangeAfterCursor(rangeOf(service, { prefix, scope }), query);
  const runs = await callAllPartitions(exchange.engine, SCAN_LISTS_RPC, { ...scan, prefix, scope });
  return { body: mergePartitionPages(runs, scan.limit, compareStrings, keyToCursor) };
}

function rangeOf(service: string | undefined, { prefix, scope }: Filter): readonly [string, string] {
  if (service === undefined) return ["", MAX_KEY_SUFFIX];
  if (scope === undefined) return [objectRowKey(service, ""), objectRowKey(service, "", MAX_KEY_SUFFIX)];
  const from = objectRowKey(service, prefix, scope || undefined);
  return [from, from + MAX_KEY_SUFFIX];
}

export const SCAN_LISTS_RPC: Rpc<KeyScanRange & Filter, PartitionPage<string, ListInfo>> = {
  name: "admin.lists",
  run: (engine, { from, to, limit, prefix, scope }) =>
    scanRows(engine, engine.tables.objects.each(from, to), limit, (key, row) => {
      const object = splitObjectRowKey(key);
      if (!object.key.startsWith(prefix) || (scope !== undefined && scope !== (object.scope ?? "")))
        return [];
      return [...objectLists(engine.tables, row)]
        .toSorted(([a], [b]) => compareStrings(a, b))
        .map(([name, { next, bytes }]) => ({ ...object, name, length: next, bytes }));
    }),
};

/** The name is a query parameter, because a path cannot represent names such as "..". */
export function getStateListItems(exchange: AdminRequest): AdminResponse {
  const query = readQuery(exchange, "name", "scope", "limit", "cursor");
  const [, list] = requireList(exchange, requireObjectName(exchange, query), query.name);
  let index = countParam(query.cursor, "cursor", 0, Number.MAX_SAFE_INTEGER);
  const to = Math.min(list.next, index + parsePageSize(query.limit));
  const items: ListItem[] = [];
  for (let bytes = 0; index < to && bytes < PAGE_BYTES_MAX;) {
    for (const { value } of exchange.engine.tables.sequences.read(list, index, to)) {
      const preview = maySeePayloads(exchange.operator)
        ? previewValue(value)
        : { bytes: value.length, hidden: true as const };
      items.push({ index: index++, value: preview });
      bytes += value.length;
    }
  }
  const body: Page<ListItem> = index < list.next ? { items, nextCursor: String(index) } : { items };
  return { body };
}

export function deleteStateList(exchange: AdminRequest): Promise<AdminResponse> {
  const query = readQuery(exchange, "name", "scope", "expectedVersion");
  const address = requireObjectName(exchange, query);
  const [name] = requireList(exchange, address, query.name);
  const change = { expectedVersion: versionParam(query.expectedVersion), edits: new Uint8Array(0) };
  return editObjectState(exchange, address, change, "patch", [name]);
}

function requireList(
  { engine: { tables } }: AdminRequest,
  address: ObjectRef,
  name: string | undefined,
): readonly [name: string, list: Readonly<ListRow>] {
  if (name === undefined) throw invalidRequest('the query parameter "name" is required', { field: "name" });
  const list = objectLists(tables, tables.objects.get(toObjectRowKey(address))).get(name);
  if (list === undefined) throw new HoldfastError("list-not-found", { ...address, name });
  return [name, list];
}
