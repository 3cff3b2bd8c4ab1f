import { writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { test } from "node:test";

import { HOLDFAST, temporaryDirectory } from "@holdfast/testkit";
import { lacksMariadb } from "@holdfast/testkit/mariadb";

import { followGoTutorial } from "./testing/follow-tutorial.ts";
import { lacksGo } from "./testing/go-checks.ts";

test("the Go tutorial works as written", { skip: lacksGo || lacksMariadb() }, async (t) => {
  const bin = temporaryDirectory(t);
  const launcher = `#!/bin/sh\nexec "${process.execPath}" "${HOLDFAST}" "$@"\n`;
  writeFileSync(join(bin, "holdfast"), launcher, { mode: 0o755 });
  await followGoTutorial(t, "holdfast", { PATH: bin + delimiter + process.env.PATH });
});
