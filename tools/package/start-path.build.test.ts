/** Limits the work that the packed `holdfast serve` does before it is ready. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { basename, join } from "node:path";
import { before, test, type TestContext } from "node:test";
import { Script } from "node:vm";

import { Child, temporaryDirectory } from "@holdfast/testkit";
import { parseSync, Visitor } from "oxc-parser";

import { ROOT } from "../source-files.ts";
import loader from "./require-module.cjs";

const LAUNCHER = "packages/cli/bin/holdfast.mjs";
const FILES_MAX = 45;
const BYTES_MAX = 4_700_000;
const UNNEEDED_SOURCES =
  /^\/\/ packages\/(sdk\/|log-|cli\/src\/(init|dev|loader)\/|server\/src\/(hosts\/(embedded|rehearsal)\/|sql\/query-supervisor)).*/m;
/** Prints each thread's start, and whether V8 still has the flags that Node's built-in code cache requires. */
const REPORT_THREADS = `import { cachedDataVersionTag as tag } from "node:v8";
const initial = tag();
process.on("worker", (worker) => worker.on("online", () => console.log("thread", worker.threadName, tag() === initial)));`;

before(() => void execFileSync(process.execPath, [join(ROOT, "tools/package/library.mjs")]));

function install(t: TestContext): string {
  const root = temporaryDirectory(t);
  for (const path of ["package.json", "dist/node", LAUNCHER])
    fs.cpSync(join(ROOT, path), join(root, path), { recursive: true });
  fs.symlinkSync(join(ROOT, "node_modules"), join(root, "node_modules"), "junction");
  return root;
}

async function serve(t: TestContext, root: string, ...options: readonly string[]) {
  const preload = `data:text/javascript,${encodeURIComponent(REPORT_THREADS)}`;
  const locations = ["--data", join(root, "data"), "--ingress-port", "0", "--admin-port", "0"];
  const child = new Child({
    command: process.execPath,
    args: ["--import", preload, join(root, LAUNCHER), "serve", "--json", ...locations, ...options],
    environment: { NODE_COMPILE_CACHE: join(root, "cache") },
  });
  t.after(() => child.kill());
  const { adminUrl } = await child.line("ready", (line) =>
    line.includes('"ready"') ? (JSON.parse(line) as { readonly adminUrl: string }) : undefined,
  );
  // The server has written its cache by the time that it responds.
  assert.equal((await fetch(`${adminUrl}/health`)).status, 200);
  return { child, adminUrl };
}

/** Returns one cache file for each module that the server has loaded. */
function cacheFiles(root: string): string[] {
  const files = fs.globSync(join(root, "cache/**/*.cache"));
  assert.ok(files.length > 0);
  return files;
}

test("a start loads only the server and one thread, and the start after a kill compiles no module", async (t) => {
  const root = install(t);
  const { child } = await serve(t, root);
  await child.kill();
  const [beforeReady = ""] = (await child.ended).stdout.split('"ready"');
  assert.deepEqual(beforeReady.match(/^thread .*/gm), ["thread holdfast-log true"]);
  const files = cacheFiles(root);
  const code = files
    .map((file) => fs.readFileSync(join(root, "dist/node", basename(file, ".cache")), "utf8"))
    .join("\n");
  t.diagnostic(`${files.length} files, ${code.length} bytes`);
  assert.ok(files.length <= FILES_MAX && code.length <= BYTES_MAX);
  assert.equal(UNNEEDED_SOURCES.exec(code)?.[0], undefined);

  for (const file of files) fs.utimesSync(file, 0, 0);
  await (await serve(t, root)).child.kill();
  assert.deepEqual(
    cacheFiles(root).filter((file) => fs.statSync(file).mtimeMs !== 0),
    [],
  );
});

for (const partitions of ["1", "2"])
  test(`a server with --partitions ${partitions} keeps working after an upgrade deletes its code`, async (t) => {
    const root = install(t);
    const { child, adminUrl } = await serve(t, root, "--partitions", partitions);
    for (const name of ["dist", "cache", "node_modules"]) fs.rmSync(join(root, name), { recursive: true });
    for (const path of ["/", "/metrics", "/invocations"]) {
      const response = await fetch(adminUrl + path, { headers: { accept: "text/html, */*" } });
      assert.equal(response.status, 200, await response.text());
    }
    await child.stop();
    const { code, stderr } = await child.ended;
    assert.equal(code, 0, stderr);
  });

test("converting the server's modules to scripts changes no literal and no line number", () => {
  const directory = join(ROOT, "dist/node");
  const names = new Set(fs.globSync("{serve,partition-process}-*.js", { cwd: directory }));
  assert.equal(names.size, 2);
  for (const name of names) {
    const code = fs.readFileSync(join(directory, name), "utf8");
    const script = `(() => {${loader.toFunctionBody(code)}})`;
    assert.doesNotThrow(() => new Script(script), name);
    assert.equal(script.split("\n").length, code.split("\n").length, name);
    const literals = literalsOf(code);
    assert.deepEqual([...literals.symmetricDifference(literalsOf(script))], [], name);
    for (const [, imported = ""] of code.matchAll(/(?:from |import[ (])"\.\/([\w.-]+\.js)"/g))
      names.add(imported);
  }
});

function literalsOf(code: string): Set<unknown> {
  const literals = new Set<unknown>();
  new Visitor({
    Literal: ({ raw }) => void literals.add(raw),
    TemplateElement: ({ value }) => void literals.add(value.raw),
  }).visit(parseSync("module.js", code).program);
  return literals;
}
