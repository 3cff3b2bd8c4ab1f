/** Views of the state and promises of objects and workflows. */

import { splitObjectRowKey, type ObjectRef, type ObjectRow, type PromiseRow } from "@holdfast/engine";

import { truncateForDetail } from "../../base/truncation.ts";
import { sqlTruncateExpr } from "../sqlite-cell.ts";
import { column, defineView, requireRow, type SnapshotRows, sqlColumn, type ViewColumn } from "../view.ts";
import { formatFailure } from "./failure-columns.ts";
import { partitionKeyColumn } from "./partition-key.ts";

type Keyed = ObjectRef & { readonly row: Readonly<ObjectRow> };
type Named = Keyed & { readonly name: string };
type StateEntry = Named & { readonly value: Uint8Array };
type NamedPromise = Named & { readonly promise: PromiseRow };

const decoder = new TextDecoder("utf-8", { fatal: true });

/** Returns the address columns. They are computed from the row key alone, so filters skip other rows without decoding them. */
function address<Row extends ObjectRef>(): ReadonlyArray<ViewColumn<Row>> {
  return [
    partitionKeyColumn(({ scope, key }) => scope ?? key),
    sqlColumn(
      "service_name",
      "text",
      "Name of the object or workflow",
      "holdfast_address('service', CAST(o.key AS BLOB))",
    ),
    sqlColumn(
      "service_key",
      "text",
      "Key of the object or workflow",
      "holdfast_address('key', CAST(o.key AS BLOB))",
    ),
  ];
}

/** Returns the scope column. It is separate from the address, because only some of Restate's views have it. */
function scope<Row>(): ViewColumn<Row> {
  return sqlColumn(
    "scope",
    "text",
    "Scope of the key, if any",
    "holdfast_address('scope', CAST(o.key AS BLOB))",
  );
}

export const stateView = defineView<StateEntry>({
  name: "state",
  meaning: "State of objects and workflows, with one row per state entry.",
  columns: [
    ...address<StateEntry>(),
    scope(),
    sqlColumn("key", "text", "Name of the state entry", sqlTruncateExpr("e.value")),
    sqlColumn("key_length", "integer", "Length of the name in bytes", "octet_length(e.value)"),
    {
      name: "value_utf8",
      type: "text",
      meaning: "The value as text, if it is valid UTF-8",
      isPayload: true,
      read: ({ value }) => textOf(value),
    },
    {
      name: "value",
      type: "binary",
      meaning: "Stored bytes of the value",
      isPayload: true,
      read: ({ value }) => value,
    },
    column("value_length", "integer", "Length of the value in bytes", ({ value }) => value.length),
  ],
  branches: {
    whole: { from: "main.objects AS o, json_each(holdfast_names('state', CAST(o.key AS BLOB))) AS e" },
  },
  row: ["CAST(o.key AS BLOB)", "CAST(e.value AS BLOB)"],
  find: (snapshot, object, name) => {
    const keyed = keyedRow(snapshot, object);
    return { ...keyed, name: String(name), value: requireRow(keyed.row.state.get(String(name))) };
  },
});

export const promiseSqlView = defineView<NamedPromise>({
  name: "sys_promise",
  meaning: "Durable workflow promises that are settled or awaited.",
  columns: [
    ...address<NamedPromise>(),
    scope(),
    sqlColumn("key", "text", "Name of the promise", sqlTruncateExpr("e.value")),
    column(
      "completed",
      "boolean",
      "Whether the promise is settled",
      ({ promise }) => promise.result !== undefined,
    ),
    {
      name: "completion_success_value",
      type: "binary",
      meaning: "Value of a resolved promise",
      isPayload: true,
      read: ({ promise }) => successOf(promise),
    },
    {
      name: "completion_success_value_utf8",
      type: "text",
      meaning: "Value of a resolved promise as text, if it is valid UTF-8",
      isPayload: true,
      read: ({ promise }) => {
        const value = successOf(promise);
        return value === undefined ? undefined : textOf(value);
      },
    },
    column(
      "completion_failure",
      "text",
      "Failure of a rejected promise, as [code] message",
      ({ promise: { result } }, snapshot) =>
        result?.kind === "failure" ? formatFailure(result.failure, snapshot) : undefined,
    ),
  ],
  branches: {
    whole: { from: "main.objects AS o, json_each(holdfast_names('promises', CAST(o.key AS BLOB))) AS e" },
  },
  row: ["CAST(o.key AS BLOB)", "CAST(e.value AS BLOB)"],
  find: (snapshot, object, name) => {
    const keyed = keyedRow(snapshot, object);
    return { ...keyed, name: String(name), promise: requireRow(keyed.row.promises.get(String(name))) };
  },
});

function keyedRow({ tables }: SnapshotRows, key: string | number | undefined): Keyed {
  return { ...splitObjectRowKey(String(key)), row: requireRow(tables.objects.get(String(key))) };
}

/** Reads the service, key or scope from the key of an object's row. */
export function objectKeyPart(part: string, rowKey: string): string | undefined {
  const { service, key, scope } = splitObjectRowKey(rowKey);
  return part === "scope" ? scope : part === "service" ? service : truncateForDetail(key);
}

/**
 * Returns the names of the services, the limit rules, or an object's state entries or promises, depending on `what`. The
 * result is a JSON array, which `json_each` expands into rows.
 */
export function listEntityNamesAsJson({ tables }: SnapshotRows, what: string, key: string): string {
  if (what === "services") return JSON.stringify([...tables.services.keys()].toSorted());
  if (what === "rules") return JSON.stringify([...tables.limitRules.keys()].toSorted());
  const row = requireRow(tables.objects.get(key));
  if (what === "state") return JSON.stringify([...row.state.keys()]);
  return JSON.stringify([...row.promises.keys()]);
}

function successOf({ result }: PromiseRow): Uint8Array | undefined {
  return result?.kind === "value" ? result.value : undefined;
}

function textOf(value: Uint8Array): string | undefined {
  try {
    return decoder.decode(value);
  } catch {
    return undefined; // The value is not valid UTF-8.
  }
}
