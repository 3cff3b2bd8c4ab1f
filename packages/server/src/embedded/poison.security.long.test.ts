/** An invocation that brings the whole process down each time it runs, among others that do not. */

import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";

import { Child, TemporaryDirectory } from "@holdfast/testkit";

const PROGRAM = fileURLToPath(new URL("testing/poison-program.ts", import.meta.url));
const OTHERS = 3;
/** Eight are usual. A machine that is busy with other things may need some more until the wait is long enough. */
const CRASHES_MAX = 20;

const run = (dir: string) =>
  new Child({ command: process.execPath, args: [PROGRAM, dir, String(OTHERS)] }).ended;

test(
  "is found and paused with a reason, and everybody else's work is done",
  { timeout: 300_000 },
  async () => {
    using folder = new TemporaryDirectory();
    const dir = join(folder.path, "data");
    let ended = await run(dir);
    let crashes = 0;
    for (; ended.signal === "SIGKILL"; ended = await run(dir)) {
      crashes += 1;
      assert.ok(crashes <= CRASHES_MAX, `${crashes} crashes`);
    }
    assert.equal(ended.code, 0, ended.stderr);
    const { statuses, reason } = JSON.parse(ended.stdout);
    const { poison, ...others } = statuses;
    assert.equal(poison, "paused");
    assert.match(reason, /was running in each of the last \d+ crashes/);
    assert.match(ended.stderr, /worker\/work\) was running in each of the last crashes and is paused/);
    assert.deepEqual(new Set(Object.values(others)), new Set(["completed"]));
    assert.equal(Object.keys(others).length, OTHERS);
    assert.ok(crashes >= 2, `${crashes} crashes`);

    // It stays paused, and the end of the last process was a good one.
    const again = await run(dir);
    assert.equal(again.code, 0, again.stderr);
    assert.equal(JSON.parse(again.stdout).statuses.poison, "paused");
  },
);
