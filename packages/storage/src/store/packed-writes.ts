import { readCheckpointBlockWrites, type CheckpointBlock } from "@holdfast/engine/packed-writes";

import { KEY_VALUE_TABLES, type RowWrite, type StoreTable } from "./checkpoint-store.ts";

export const STORE_TABLES: readonly StoreTable[] = ["invocations", "journal", ...KEY_VALUE_TABLES];

const NAMES: ReadonlySet<string> = new Set(STORE_TABLES);

/** Yields the writes in a block. The values are views into the block. */
export function* unpackRowWrites(block: CheckpointBlock): Generator<RowWrite, void, undefined> {
  for (const write of readCheckpointBlockWrites(block)) {
    if (!isStoreWrite(write)) throw new Error(`Cannot store ${write.key}: there is no table ${write.table}`);
    yield write;
  }
}

function isStoreWrite(write: { readonly table: string }): write is RowWrite {
  return NAMES.has(write.table);
}
