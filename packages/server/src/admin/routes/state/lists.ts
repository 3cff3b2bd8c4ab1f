/** The routes that find, read and delete the lists of objects and workflows. */

import {
  type ListRow,
  objectKey,
  objectLists,
  type ObjectName,
  splitObjectKey,
  toObjectKey,
} from "@holdfast/engine";
import { HoldfastError, type ListInfo, type ListItem, type Page } from "@holdfast/protocol";

import { invalidRequest, PAGE_BYTES_MAX } from "../../../base/index.ts";
import { requireScope } from "../../../ingress/index.ts";
import { callAllPartitions, type Procedure } from "../../../runtime/index.ts";
import { maySeePayloads } from "../../operations/access/payload-redaction.ts";
import {
  compareStrings,
  mergePartitionPages,
  type PartitionPage,
  LAST_KEY,
} from "../../operations/pagination/merge-pages.ts";
import { previewValue } from "../../operations/values/value-preview.ts";
import {
  type AdminExchange,
  type AdminResponse,
  pageSizeOf,
  queryCount,
  readQuery,
} from "../request-context.ts";
import { cursorOf, scanRange, scanRows, type ScanRange } from "../row-scan.ts";
import { changeState, requireObjectName, versionInQuery } from "./state.ts";

type Filter = { readonly prefix: string; readonly scope: string | undefined };

export async function listLists(exchange: AdminExchange): Promise<AdminResponse> {
  const query = readQuery(exchange, "service", "prefix", "scope", "limit", "cursor");
  const { service, prefix = "", scope } = query;
  if (scope !== "") requireScope(scope);
  const scan = scanRange(rangeOf(service, { prefix, scope }), query);
  const runs = await callAllPartitions(exchange.engine, SCAN_LISTS, { ...scan, prefix, scope });
  return { body: mergePartitionPages(runs, scan.limit, compareStrings, cursorOf) };
}

function rangeOf(service: string | undefined, { prefix, scope }: Filter): readonly [string, string] {
  if (service === undefined) return ["", LAST_KEY];
  if (scope === undefined) return [objectKey(service, ""), objectKey(service, "", LAST_KEY)];
  const from = objectKey(service, prefix, scope || undefined);
  return [from, from + LAST_KEY];
}

export const SCAN_LISTS: Procedure<ScanRange & Filter, PartitionPage<string, ListInfo>> = {
  name: "admin.lists",
  run: (engine, { from, to, limit, prefix, scope }) =>
    scanRows(engine, engine.tables.objects.each(from, to), limit, (key, row) => {
      const object = splitObjectKey(key);
      if (!object.key.startsWith(prefix) || (scope !== undefined && scope !== (object.scope ?? "")))
        return [];
      return [...objectLists(engine.tables, row)]
        .toSorted(([a], [b]) => compareStrings(a, b))
        .map(([name, { next, bytes }]) => ({ ...object, name, length: next, bytes }));
    }),
};

/** The name is a query parameter, because a path cannot represent names such as "..". */
export function getListItems(exchange: AdminExchange): AdminResponse {
  const query = readQuery(exchange, "name", "scope", "limit", "cursor");
  const [, list] = requireList(exchange, requireObjectName(exchange, query), query.name);
  let index = queryCount(query.cursor, "cursor", 0, Number.MAX_SAFE_INTEGER);
  const to = Math.min(list.next, index + pageSizeOf(query.limit));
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

export function deleteList(exchange: AdminExchange): Promise<AdminResponse> {
  const query = readQuery(exchange, "name", "scope", "expectedVersion");
  const address = requireObjectName(exchange, query);
  const [name] = requireList(exchange, address, query.name);
  const change = { expectedVersion: versionInQuery(query.expectedVersion), edits: new Uint8Array(0) };
  return changeState(exchange, address, change, "patch", [name]);
}

function requireList(
  { engine: { tables } }: AdminExchange,
  address: ObjectName,
  name: string | undefined,
): readonly [name: string, list: Readonly<ListRow>] {
  if (name === undefined) throw invalidRequest('the query parameter "name" is required', { field: "name" });
  const list = objectLists(tables, tables.objects.get(toObjectKey(address))).get(name);
  if (list === undefined) throw new HoldfastError("list-not-found", { ...address, name });
  return [name, list];
}
