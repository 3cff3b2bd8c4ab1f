import { parseInvocationId, hashPartitionKey } from "@holdfast/protocol";

import { column, type ViewColumn } from "../view.ts";

/** Reads eight bytes as a signed integer, which is how SQLite stores integers. */
function signed(bytes: Uint8Array): bigint {
  const view = new DataView(bytes.buffer, bytes.byteOffset, 8);
  return view.getBigInt64(0);
}

export function partitionKeyColumnFromId<Row>(idOf: (row: Row) => string): ViewColumn<Row> {
  const meaning = "First part of the invocation ID. Provided for Restate's tools";
  return column("partition_key", "unsigned", meaning, (row) => {
    const raw = parseInvocationId(idOf(row));
    return raw === undefined ? undefined : signed(raw);
  });
}

/** Returns the `partition_key` column. `keyOf` returns the key that is hashed for a row. */
export function partitionKeyColumn<Row>(keyOf: (row: Row) => string): ViewColumn<Row> {
  return column("partition_key", "unsigned", "Hash of the key. Provided for Restate's tools", (row) =>
    signed(hashPartitionKey(keyOf(row))),
  );
}
