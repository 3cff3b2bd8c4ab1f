/** Copies the rows that a statement needs out of each partition's snapshot, and into the snapshot that runs it. */

import { deserialize, serialize } from "node:v8";

import { planPushdown } from "./query-pushdown.ts";
import { QueryRefusal, type MultiPartitionSql, type QueryTask } from "./query-task.ts";
import type { SqlSnapshot } from "./snapshot.ts";
import type { SqlCell } from "./sqlite-cell.ts";
import { sqlRuntimeError } from "./statement-failure.ts";
import { partitionedViews } from "./views/views.ts";

/** The rows of all partitions can use this fraction of the memory limit. The process holds several copies of them. */
const MEMORY_SHARE = 1 / 8;
/** The approximate size of a chunk. */
const CHUNK_BYTES = 256 * 1024;
const CELL_BYTES = 8;

type Batch = readonly [view: string, rows: ReadonlyArray<readonly SqlCell[]>];
type Task = QueryTask & { readonly partitions: MultiPartitionSql };

/** Calls `send` with each chunk of this partition's rows. `sql` is the task's statement in SQLite's dialect. */
export function exportQueryRowChunks(
  snapshot: SqlSnapshot,
  sql: string,
  task: Task,
  send: (chunk: Uint8Array) => void,
): void {
  const limit = Math.floor((task.limits.memoryBytesMax * MEMORY_SHARE) / task.partitions.count);
  let sent = 0;
  for (const { view, sql: select, parameters } of planPushdown(sql, task.parameters)) {
    const statement = snapshot.prepare(select);
    statement.setReadBigInts(true);
    statement.setReturnArrays(true);
    let rows: SqlCell[][] = [];
    let bytes = 0;
    const flush = (): void => {
      const chunk = serialize([view, rows] satisfies Batch);
      sent += chunk.length;
      if (sent > limit) throw new QueryRefusal({ kind: "export", view, limit });
      send(chunk);
      [rows, bytes] = [[], 0];
    };
    try {
      for (const row of statement.iterate(...parameters) as unknown as Iterable<SqlCell[]>) {
        rows.push(row);
        for (const cell of row)
          bytes += typeof cell === "string" || cell instanceof Uint8Array ? cell.length + 1 : CELL_BYTES;
        if (bytes >= CHUNK_BYTES) flush();
      }
    } catch (error) {
      throw sqlRuntimeError(error);
    }
    flush();
  }
}

/** Makes the snapshot's views contain its own rows and those of the other partitions. */
export function loadPeerRowsIntoSqlSnapshot(snapshot: SqlSnapshot, sql: string, task: Task): void {
  const chunks = [...(task.partitions.rows ?? [])];
  exportQueryRowChunks(snapshot, sql, task, (chunk) => chunks.push(chunk));
  const plans = planPushdown(sql, task.parameters);
  const inserts = new Map(
    partitionedViews.map(({ name }) => [
      name,
      snapshot.replaceView(name, plans.find(({ view }) => view === name)?.columns),
    ]),
  );
  for (const chunk of chunks) {
    const [view, rows] = deserialize(chunk) as Batch;
    const insert = inserts.get(view);
    if (insert === undefined)
      throw new Error(`Another partition sent rows of ${view}, which the statement does not use`);
    insert(rows);
  }
}
