/** Runs an endless query and prints the pid of the query process. The test then kills this program. */

import { SqliteStore } from "@holdfast/storage/internals";
import { TemporaryDirectory } from "@holdfast/testkit";

import { QueryProcess } from "../query-process-handle.ts";
import { sqlProcessCommand } from "../query-spawn-command.ts";

const [dir = new TemporaryDirectory().path] = process.argv.slice(2);
const store = await SqliteStore.open({ dir });
const limits = { timeMs: 3_600_000, rowsMax: 10, resultBytesMax: 1_000, memoryBytesMax: 2 ** 30 };
const ask = (sql: string) => ({ path: store.filePath, sql, parameters: [], format: "json", limits }) as const;
const child = new QueryProcess(sqlProcessCommand(), () => undefined);
await child.run(ask("SELECT 1"));
console.log(child.pid);
await child.run(ask("WITH RECURSIVE n(x) AS (SELECT 1 UNION ALL SELECT x FROM n) SELECT count(*) FROM n"));
