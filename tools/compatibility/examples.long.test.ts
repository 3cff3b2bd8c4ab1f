/** Compiles `examples/` of earlier releases against the packed product, and runs it with each release's own tests. */
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { join, posix } from "node:path";
import { test, type TestContext } from "node:test";

import { Child, runProgram, temporaryDirectory } from "@holdfast/testkit";

import { createExamplesProject } from "./testing/examples-project.ts";
import { BASELINE_RELEASES, lacksRelease, type Release } from "./testing/releases.ts";

const NEVER_RUN = {
  "src/sdk/reference.test.ts": "compares the release's manual with its sources, and runs no example",
  "src/interceptors/tracing.process.test.ts": "needs the server's internals, so TRACED_CALL replaces it",
  "src/transactions/driver-types.ts": "only asserts types, which the compiler checks",
};
/** For each release, the files that do not run, with the reason. All paths are relative to `examples/`. */
const NOT_RUN: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  "0.5": NEVER_RUN,
  "0.6.0": {
    ...NEVER_RUN,
    "src/warnings/examples.long.test.ts":
      "repeats other tests to find warnings, which a later release may add",
    "src/warnings/libraries.long.test.ts": "tests the text of warnings, which is not guaranteed",
    "src/warnings/testing/print-warnings.ts": "belongs to the tests of the warnings",
  },
};

/** The programs that a test starts without importing them, with that test. */
const STARTED: Readonly<Record<string, string>> = {
  "go/main.go": "src/go.long.test.ts",
  "go/main_test.go": "src/go.long.test.ts",
  "go/failures_test.go": "src/go.long.test.ts",
  "go-outbox/main.go": "src/transactions/page.long.test.ts",
  "src/ai-chat/server.ts": "src/ai-chat/browser.long.test.ts",
  "src/ai-chat/page.tsx": "src/ai-chat/browser.long.test.ts",
};

const FEATURES = "src/testing/runtime-features.mjs";
const TRACING = "src/interceptors/tracing.ts";
const TRACED_CALL = `
  import * as otel from "@opentelemetry/sdk-trace-node";
  import { service } from "holdfast";
  import { createTestEngine } from "holdfast/testing";
  import { idGenerator, tracing } from "./${TRACING}";

  const [sampler, exporter] = [new otel.AlwaysOnSampler(), new otel.InMemorySpanExporter()];
  new otel.NodeTracerProvider({ sampler, idGenerator, spanProcessors: [new otel.SimpleSpanProcessor(exporter)] }).register();
  const orders = service("orders", { place: (ctx) => ctx.run("charge", () => 1) });
  const engine = await createTestEngine({ services: [orders], interceptors: [tracing(sampler)] });
  await engine.call(orders.place);
  await engine.close();
  console.log(exporter.getFinishedSpans().map(({ name }) => name).join());
`;

for (const release of BASELINE_RELEASES)
  test(`the examples of release ${release.name}`, { skip: lacksRelease(release.commit) }, (t) =>
    testExamples(t, release),
  );

async function testExamples(t: TestContext, { name, commit }: Release): Promise<void> {
  const notRun = NOT_RUN[name];
  const project = temporaryDirectory(t);
  await createExamplesProject(commit, project);
  const directory = join(project, "examples");
  const node = (...args: string[]): Promise<string> => runProgram(process.execPath, args, { directory });
  const files = globSync("**/*.{ts,tsx,mjs,go}", { cwd: directory, exclude: ["**/node_modules"] }).toSorted();
  const tests = files.filter((path) => path.endsWith(".test.ts") && !(path in notRun));

  await t.test("each file runs or is listed with a reason", () => {
    const started = Object.keys(STARTED).filter((path) => tests.includes(STARTED[path]));
    const reached = withImports(directory, [...tests, ...started, FEATURES, TRACING]);
    assert.deepEqual(
      files.filter((path) => !reached.has(path)),
      Object.keys(notRun).toSorted(),
    );
  });
  await t.test("compile against the declarations", () => node("../node_modules/typescript/bin/tsc"));
  await t.test(TRACING, async () =>
    assert.match(await node("--input-type=module", "--eval", TRACED_CALL), /^charge,.*orders\/place/),
  );
  await t.test(FEATURES, async () => {
    const args = [
      "../node_modules/.bin/holdfast",
      "serve",
      "--json",
      "--ingress-port",
      "0",
      "--admin-port",
      "0",
    ];
    await using server = new Child({ command: process.execPath, args, directory });
    const { ingressUrl, adminUrl } = await server.line("the ready event", (line) =>
      line.startsWith('{"event":"ready"') ? JSON.parse(line) : undefined,
    );
    for (const scenario of [["testing"], ["embedded"], ["ai"], ["remote", ingressUrl, adminUrl]])
      assert.match(await node(FEATURES, ...scenario), /^ok$/m);
  });
  for (const path of tests) await t.test(path, (subtest) => runTestFile(subtest, directory, path));
}

/** Skips `t` if the file has skipped a test, for example because a database is not installed. */
async function runTestFile(t: TestContext, directory: string, path: string): Promise<void> {
  const args = ["--import=@holdfast/testkit/loopback-only", "--test-reporter=tap", path];
  const { code, stdout, stderr } = await new Child({ command: process.execPath, args, directory }).ended;
  assert.equal(code, 0, stdout + stderr);
  const skipped = /^ *ok .* # SKIP ?(.*)$/m.exec(stdout);
  if (skipped === null) assert.match(stdout, /^# pass [1-9]/m);
  else t.skip(skipped[1]);
}

/** Returns the files and all examples that they import, directly or indirectly. */
function withImports(directory: string, files: readonly string[]): Set<string> {
  const reached = new Set(files);
  for (const path of reached) {
    if (path.startsWith("../")) continue;
    const source = readFileSync(join(directory, path), "utf8").replaceAll(/^import type [^;]+;/gm, "");
    for (const [, specifier] of source.matchAll(/(?:from |import\()"(\.[^"]+)"/g))
      reached.add(posix.join(posix.dirname(path), specifier));
  }
  return reached;
}
