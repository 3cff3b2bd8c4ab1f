import assert from "node:assert/strict";
import { mkdirSync, realpathSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { JOURNAL_EXPORT_END } from "@holdfast/protocol";
import { HoldfastProcess, TemporaryDirectory } from "@holdfast/testkit";

import { JOURNAL_EXPORT_HEADER } from "../replay-check/journal-source.ts";
import { writeFiles } from "../testing/load-project.ts";
import { runInProcess } from "../testing/run-in-process.ts";
import { analyzeSources } from "./analysis-process.ts";
import { BackgroundAnalysis } from "./background-analysis.ts";

const SHOP = `import { service } from "@holdfast/sdk";
export const shop = service("shop", { async order(ctx) { ctx.sleep("3d"); } });`;

function writeProject({ path }: TemporaryDirectory): string {
  writeFiles(path, {
    // Only the loader can tell which file a computed import loads.
    "services.mjs": 'export const { shop } = await import("./shop" + ".mjs");',
    "shop.mjs": SHOP,
    "journals.jsonl": `${JSON.stringify({ ...JOURNAL_EXPORT_HEADER, exportedAt: 0 })}\n${JOURNAL_EXPORT_END}\n`,
  });
  mkdirSync(join(path, "node_modules/@holdfast"), { recursive: true });
  symlinkSync(
    join(import.meta.dirname, "../../../sdk"),
    join(path, "node_modules/@holdfast/sdk"),
    "junction",
  );
  return realpathSync(path);
}

test("a strict check passes, and includes the warnings in its JSON", async () => {
  using project = new TemporaryDirectory();
  const args = ["check", "services.mjs", "--against", "journals.jsonl", "--strict", "--json"];
  const { code, stdout, stderr } = await runInProcess(args, { directory: writeProject(project) });
  assert.equal(code, 0, stderr);
  assert.match(
    (JSON.parse(stdout) as { warnings: string[] }).warnings.join("\n"),
    /^shop.mjs:2: ctx.sleep.*$/,
  );
});

test("dev warns after the services are ready, and after a reload", async () => {
  using project = new TemporaryDirectory();
  const directory = writeProject(project);
  const args = ["dev", "services.mjs", "--ingress-port", "0", "--admin-port", "0", "--json"];
  await using dev = new HoldfastProcess(args, { directory });
  await dev.event("ready");
  assert.match(JSON.stringify(await dev.event("warning")), /"shop.mjs:2: ctx.sleep/);
  writeFiles(directory, { "shop.mjs": `\n${SHOP}` });
  await dev.event("reloaded");
  assert.match(JSON.stringify(await dev.event("warning")), /"shop.mjs:3: ctx.sleep/);
});

test("reloads do not abort an analysis, and only the last one is analyzed next", async (t) => {
  using project = new TemporaryDirectory();
  const directory = writeProject(project);
  const files = { "first.mjs": SHOP, "second.mjs": SHOP, "last.mjs": SHOP };
  writeFiles(directory, files);
  const warnings: string[] = [];
  const finished = Promise.withResolvers<void>();
  const warning = (message: string): void => {
    if (warnings.push(message) === 2 || message.startsWith("last")) finished.resolve();
  };
  const analysis = new BackgroundAnalysis({
    directory,
    variables: {},
    reporter: { warning },
    stop: t.signal,
  });
  for (const name of Object.keys(files)) analysis.request([join(directory, name)]);
  await finished.promise;
  assert.match(warnings.join("\n"), /^first.mjs:2: .*\nlast.mjs:2: .*$/);
});

test("a failed analysis is a warning, and an aborted one has none", async () => {
  using project = new TemporaryDirectory();
  const directory = writeProject(project);
  const failed = await analyzeSources([directory], { directory, variables: { NODE_OPTIONS: "--unknown" } });
  assert.match(failed.join("\n"), /could not be checked.*--unknown/);
  assert.deepEqual(await analyzeSources([directory], { directory, variables: {} }, AbortSignal.abort()), []);
});
