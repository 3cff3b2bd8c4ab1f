import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { needsPosix, TemporaryDirectory } from "@holdfast/testkit";

const skip = needsPosix("shell scripts");
const LOADER_ERROR =
  "node: error while loading shared libraries: libatomic.so.1: cannot open shared object file";

/** Launches a shell script in place of Node. */
function launch(script) {
  using directory = new TemporaryDirectory();
  const node = join(directory.path, "node");
  writeFileSync(node, `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  const program = `import { run } from ${JSON.stringify(import.meta.resolve("./launcher.mjs"))}; run(process.argv[1], [], {});`;
  return spawnSync(process.execPath, ["--input-type=module", "--eval", program, node], { encoding: "utf8" });
}

test("a Node that lacks libatomic is reported with the command that installs it", { skip }, () => {
  const { status, stderr } = launch(`echo "${LOADER_ERROR}" >&2; exit 127`);
  assert.equal(status, 1);
  assert.match(stderr, /apt-get install libatomic1/);
});

test("a program's own exit code 127 is passed on", { skip }, () => {
  const { status, stderr } = launch('[ "$1" = --version ] || exit 127');
  assert.deepEqual([status, stderr], [127, ""]);
});
