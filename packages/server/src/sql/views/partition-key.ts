import { parseInvocationId, hashPartitionKey } from "@holdfast/protocol";

import type { ViewColumn } from "../view.ts";

/** Reads eight bytes as a signed integer, which is how SQLite stores integers. */
function signed(bytes: Uint8Array): bigint {
  const view = new DataView(bytes.buffer, bytes.byteOffset, 8);
  return view.getBigInt64(0);
}

export function partitionKeyOfInvocation(id: string): bigint | undefined {
  const raw = parseInvocationId(id);
  return raw === undefined ? undefined : signed(raw);
}

/** Returns the `partition_key` column. `keyOf` returns the key that is hashed for a row. */
export function partitionKeyColumn<Row>(keyOf: (row: Row) => string): ViewColumn<Row> {
  return {
    name: "partition_key",
    type: "unsigned",
    meaning: "Hash of the key. Provided for Restate's tools",
    read: (row) => signed(hashPartitionKey(keyOf(row))),
  };
}
