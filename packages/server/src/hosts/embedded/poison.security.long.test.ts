/** Tests an invocation that crashes the whole process every time it runs, alongside healthy invocations. */

import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";

import { Child, TemporaryDirectory } from "@holdfast/testkit";

const PROGRAM = fileURLToPath(new URL("testing/poison-program.ts", import.meta.url));
const OTHERS = 3;
/** Eight crashes are typical. A busy machine may need a few more before the delay is long enough. */
const CRASHES_MAX = 20;

const run = (dir: string) =>
  new Child({ command: process.execPath, args: [PROGRAM, dir, String(OTHERS)] }).ended;

test(
  "a poison invocation is identified and paused with a reason, and all other invocations complete",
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
    assert.match(
      ended.stderr,
      /worker\/work\) was paused because it was running during each of the recent crashes/,
    );
    assert.deepEqual(new Set(Object.values(others)), new Set(["completed"]));
    assert.equal(Object.keys(others).length, OTHERS);
    assert.ok(crashes >= 2, `${crashes} crashes`);

    // The previous process exited cleanly, and the invocation stays paused.
    const again = await run(dir);
    assert.equal(again.code, 0, again.stderr);
    assert.equal(JSON.parse(again.stdout).statuses.poison, "paused");
  },
);
