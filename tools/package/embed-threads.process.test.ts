import assert from "node:assert/strict";
import { test } from "node:test";

import { build } from "esbuild";

import { ROOT } from "../source-files.ts";
import { embedThreads } from "./embed-threads.mjs";

test("an embedded thread requires only built-in modules, even if its dependencies are external", async () => {
  const options = { absWorkingDir: ROOT, external: ["@cfworker/json-schema"] };
  const { outputFiles } = await build({
    absWorkingDir: ROOT,
    entryPoints: ["packages/server/src/base/bodies/body-thread.ts"],
    write: false,
    plugins: [embedThreads(build, options)],
  });
  const required = [...(outputFiles[0]?.text ?? "").matchAll(/require\(\\?"([^"\\]+)/g)].map(
    ([, name = ""]) => name,
  );
  assert.ok(required.includes("node:worker_threads"));
  assert.deepEqual(
    required.filter((name) => !name.startsWith("node:")),
    [],
  );
});
