/** Reads the table of supported runtimes from the documentation, and tests each of its cells with the installed package. */
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";

import { Child, runProgram } from "@holdfast/testkit";

import { INSTALLED_NAMES } from "../../../../../tools/package/entry-points.mjs";

export const ROOT = join(import.meta.dirname, "../../../../..");

export const INSTALLED_CLI = "node_modules/holdfast/packages/cli/bin/holdfast.mjs";
export const AI_SDK = "ai@7.1.5";

export type Runtime = {
  readonly name: string;
  /** The first release of a documented minor version, or a major version, which selects its newest release. */
  readonly version: string;
  readonly embeds: boolean;
  readonly serves: boolean;
};

export function documentedRuntimes(): Runtime[] {
  const page = readFileSync(join(ROOT, "docs/operations/packaging.md"), "utf8");
  const rows = /^\| Runtime \|.*\n.*\n((?:\|.*\n)+)/m.exec(page)[1].trim().split("\n");
  return rows.flatMap((row) => {
    const [, runtime, handlers, embedded, cli] = row.split(/ ?\| ?/);
    assert.equal(handlers, "Yes");
    return runtime.match(/\d[\d.]*/g).map((version) => ({
      name: runtime.split(" ")[0],
      version: /^\d+\.\d+$/.test(version) ? `${version}.0` : version,
      embeds: embedded.startsWith("Yes"),
      serves: cli.startsWith("Yes"),
    }));
  });
}

/** `directory` has the package and the AI SDK installed. `command` and `options` start the runtime. */
export function testEntryPoints(
  { name, embeds, serves }: Runtime,
  directory: string,
  command: string,
  ...options: string[]
): void {
  const program = readFileSync(join(ROOT, "examples/src/testing/runtime-features.mjs"), "utf8");
  writeFileSync(
    join(directory, "features.mjs"),
    program.replaceAll(/@holdfast[\w/]+/g, (each) => INSTALLED_NAMES.get(each)),
  );
  const environment = { DENO_NO_UPDATE_CHECK: "1", DO_NOT_TRACK: "1" };
  const run = (...args) => runProgram(command, [...options, ...args], { directory, environment });
  const passes = async (...args) => assert.match(await run("features.mjs", ...args), /^ok$/m);

  it("runs the test engine", () => passes("testing"));
  if (name === "Node.js" && !serves)
    it("runs the engines where `require` cannot load an ES module", async () => {
      const required = readFileSync(join(directory, "features.mjs"), "utf8")
        .replace(/import (\{[^}]*\}) from "holdfast"/, 'const $1 = require("holdfast")')
        .replaceAll('import("holdfast', 'require("holdfast');
      const prelude = 'const require = process.getBuiltinModule("module").createRequire(import.meta.url);';
      const own = { directory: join(directory, "required") };
      mkdirSync(own.directory);
      writeFileSync(join(own.directory, "features.mjs"), prelude + required);
      const args = ["--no-experimental-require-module", "features.mjs", embeds ? "embedded" : "testing"];
      assert.match(await runProgram(command, args, own), /^ok$/m);
    });
  it("runs the AI adapter", () => passes("ai"));
  it("serves handlers, and calls them with the client", async () => {
    const args = [
      INSTALLED_CLI,
      "serve",
      "--data",
      "remote",
      "--ingress-port",
      "0",
      "--admin-port",
      "0",
      "--json",
    ];
    await using server = new Child({ command: process.execPath, args, directory });
    const { ingressUrl, adminUrl } = await server.line("ready", (line) => {
      const event = JSON.parse(line);
      return event.event === "ready" ? event : undefined;
    });
    await passes("remote", ingressUrl, adminUrl);
  });
  if (embeds) it("runs the embedded engine", () => passes("embedded"));
  else
    it("names the version that the embedded engine requires", () =>
      assert.rejects(
        passes("embedded"),
        /holdfast\/server requires Node 22\.13 or later.*running on \w+ \d/,
      ));
  if (!serves)
    it("names the version that the CLI requires, but runs `init`", async () => {
      await assert.rejects(run(INSTALLED_CLI, "version"), /holdfast requires Node 24\.15 or later/);
      // The second run reads the tsconfig that the first has written.
      await run(INSTALLED_CLI, "init", "app", "--no-install");
      assert.match(await run(INSTALLED_CLI, "init", "app", "--no-install"), /optional node-\S+@2\d/);
    });
}
