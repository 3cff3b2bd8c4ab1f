/** The routes that find, read and delete the lists of objects and workflows. */

import { listsOf, objectKey, objectKeyOf, splitObjectKey, type ListRow } from "@holdfast/engine";
import { HoldfastError, type ListInfo, type ListItem, type Page } from "@holdfast/protocol";

import { PAGE_BYTES_MAX } from "../base/shown-length.ts";
import type { Procedure } from "../engine/engine-access.ts";
import { askAll } from "../engine/partition-calls.ts";
import { invalid } from "../http/json-request.ts";
import { requireScope } from "../ingress/scopes.ts";
import { queryCount, readQuery, type AdminAnswer, type AdminExchange } from "./exchange.ts";
import { compareTexts, mergeRuns, type Run } from "./partitions/merge-runs.ts";
import { seesPayloads } from "./payloads.ts";
import { cursorOf, LAST_KEY, pageSizeOf, scanOf, scanRows, type Scan } from "./row-scan.ts";
import { changeState, requireAddress, versionInQuery, type Address } from "./state.ts";
import { previewOf } from "./value-preview.ts";

type Filter = { readonly prefix: string; readonly scope: string | undefined };

export async function listLists(exchange: AdminExchange): Promise<AdminAnswer> {
  const query = readQuery(exchange, "service", "prefix", "scope", "limit", "cursor");
  const { service, prefix = "", scope } = query;
  if (scope !== "") requireScope(scope);
  const scan = scanOf(rangeOf(service, { prefix, scope }), query);
  const runs = await askAll(exchange.engine, LISTS, { ...scan, prefix, scope });
  return { body: mergeRuns(runs, scan.limit, compareTexts, cursorOf) };
}

function rangeOf(service: string | undefined, { prefix, scope }: Filter): readonly [string, string] {
  if (service === undefined) return ["", LAST_KEY];
  if (scope === undefined) return [objectKey(service, ""), objectKey(service, "", LAST_KEY)];
  const from = objectKey(service, prefix, scope || undefined);
  return [from, from + LAST_KEY];
}

export const LISTS: Procedure<Scan & Filter, Run<string, ListInfo>> = {
  name: "admin.lists",
  run: (engine, { from, to, limit, prefix, scope }) =>
    scanRows(engine, engine.tables.objects.each(from, to), limit, (key, row) => {
      const object = splitObjectKey(key);
      if (!object.key.startsWith(prefix) || (scope !== undefined && scope !== (object.scope ?? "")))
        return [];
      return [...listsOf(engine.tables, row)]
        .toSorted(([a], [b]) => compareTexts(a, b))
        .map(([name, { next, bytes }]) => ({ ...object, name, length: next, bytes }));
    }),
};

/** The name is a query parameter, because a path cannot represent names such as "..". */
export function getListItems(exchange: AdminExchange): AdminAnswer {
  const query = readQuery(exchange, "name", "scope", "limit", "cursor");
  const [, list] = requireList(exchange, requireAddress(exchange, query), query.name);
  let index = queryCount(query.cursor, "cursor", 0, Number.MAX_SAFE_INTEGER);
  const to = Math.min(list.next, index + pageSizeOf(query.limit));
  const items: ListItem[] = [];
  for (let bytes = 0; index < to && bytes < PAGE_BYTES_MAX;) {
    for (const { value } of exchange.engine.tables.sequences.read(list, index, to)) {
      const preview = seesPayloads(exchange.operator)
        ? previewOf(value)
        : { bytes: value.length, hidden: true as const };
      items.push({ index: index++, value: preview });
      bytes += value.length;
    }
  }
  const body: Page<ListItem> = index < list.next ? { items, nextCursor: String(index) } : { items };
  return { body };
}

export function deleteList(exchange: AdminExchange): Promise<AdminAnswer> {
  const query = readQuery(exchange, "name", "scope", "expectedVersion");
  const address = requireAddress(exchange, query);
  const [name] = requireList(exchange, address, query.name);
  const change = { expectedVersion: versionInQuery(query.expectedVersion), edits: new Uint8Array(0) };
  return changeState(exchange, address, change, "patch", [name]);
}

function requireList(
  { engine: { tables } }: AdminExchange,
  address: Address,
  name: string | undefined,
): readonly [name: string, list: Readonly<ListRow>] {
  if (name === undefined) throw invalid('the query parameter "name" is required', { field: "name" });
  const list = listsOf(tables, tables.objects.get(objectKeyOf(address))).get(name);
  if (list === undefined) throw new HoldfastError("list-not-found", { ...address, name });
  return [name, list];
}
