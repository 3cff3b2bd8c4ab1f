import assert from "node:assert/strict";
import { getPriority } from "node:os";
import { it } from "node:test";

import { SqliteStore } from "@holdfast/storage/internals";
import { TemporaryDirectory } from "@holdfast/testkit";

import { QueryProcess } from "./query-process-handle.ts";
import { sqlProcessCommand } from "./query-spawn-command.ts";

const limits = { timeMs: 60_000, rowsMax: 10, resultBytesMax: 1_000, memoryBytesMax: 2 ** 30 };
const LOWEST_PRIORITY = 19;

for (const lowered of [0, 15]) {
  it(`queries run at low priority, and never at a higher priority than the engine: nice ${lowered}`, async (t) => {
    const dir = new TemporaryDirectory().path;

    await using store = await SqliteStore.open({ dir });
    const { file, args } = sqlProcessCommand();
    const program = { file: "nice", args: ["-n", String(lowered), file, ...args] };
    const child = new QueryProcess(program, () => undefined);
    t.after(() => child.kill());
    await child.run({ path: store.filePath, sql: "SELECT 1", parameters: [], format: "json", limits });
    const started = Math.min(LOWEST_PRIORITY, getPriority() + lowered);
    assert.equal(getPriority(child.pid), Math.max(10, started));
  });
}
