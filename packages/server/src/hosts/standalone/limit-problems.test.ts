import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { temporaryDirectory } from "@holdfast/testkit";

import { DiskWatch, isDiskNearlyFull } from "./disk-watch.ts";
import { diskBudgetProblem, connectionLimitProblem, waitingCallerLimitProblem } from "./problem-watch.ts";

const GIB = 1024 ** 3;

test("a small disk is nearly full by percentage, and a large disk by absolute free space", () => {
  const free = (totalBytes: number, freeBytes: number) => isDiskNearlyFull({ totalBytes, freeBytes });
  assert.deepEqual([free(GIB, 0.2 * GIB), free(GIB, 0.09 * GIB)], [false, true]);
  assert.deepEqual([free(1_000 * GIB, 6 * GIB), free(1_000 * GIB, 4 * GIB)], [false, true]);
});

test("the disk watcher reports the size of the data and the log's share of it", async (t) => {
  const directory = temporaryDirectory(t);
  mkdirSync(join(directory, "log"));
  writeFileSync(join(directory, "checkpoint.db"), "x".repeat(5_000));
  writeFileSync(join(directory, "log", "1.segment"), "x".repeat(700));
  const watch = await DiskWatch.start(directory);
  watch.close();
  assert.deepEqual([watch.use?.usedBytes, watch.use?.logBytes], [5_700, 700]);
  assert.ok((watch.use?.freeBytes ?? 0) <= (watch.use?.totalBytes ?? -1));
});

test("connections, waiting callers and the disk budget are reported before they run out, with the setting to change", () => {
  const use = { source: "ingress", connectionsMax: 100 };
  assert.deepEqual(connectionLimitProblem({ ...use, connections: 89 }), []);
  assert.match(
    connectionLimitProblem({ ...use, connections: 90 })[0]?.message ?? "",
    /ingress\.connectionsMax/,
  );
  assert.deepEqual(waitingCallerLimitProblem(89, 100), []);
  assert.match(waitingCallerLimitProblem(90, 100)[0]?.message ?? "", /ingress\.waitingCallsMax/);
  const usage = (invocations: number, lists = 0) => ({
    invocationBytes: invocations * GIB,
    stateBytes: 0,
    listBytes: lists * GIB,
    streamBytes: 0,
    eventBytes: 0,
    protectedBytes: lists * GIB,
  });
  assert.deepEqual(diskBudgetProblem(usage(17), 20 * GIB), []);
  assert.deepEqual(diskBudgetProblem(usage(17), 0), []);
  assert.equal(diskBudgetProblem(usage(12, 9), 20 * GIB)[0]?.code, "disk-budget-nearly-used");
  assert.equal(diskBudgetProblem(usage(10, 11), 20 * GIB)[0]?.code, "disk-budget-exceeded");
  assert.match(
    diskBudgetProblem(usage(18), 20 * GIB)[0]?.message ?? "",
    /18 GiB of the 20 GiB.*diskBudgetBytes/,
  );
});
