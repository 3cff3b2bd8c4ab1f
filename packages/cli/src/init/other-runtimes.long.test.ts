/** Tests the tarball on Bun, Deno and unsupported versions of Node. supported-nodes.build.test.ts tests the supported ones. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { before, describe, it } from "node:test";

import { Child, packedTarball, runProgram, TemporaryDirectory } from "@holdfast/testkit";

import { nodeBinPackage } from "./install-packages.ts";
import { AI_SDK, documentedRuntimes, INSTALLED_CLI, testEntryPoints } from "./testing/runtimes.ts";

const OPTIONS = { bun: [], deno: ["run", "--allow-all"] };
const INSTALL_SCRIPTS = { bun: "install.js", deno: "install.cjs" };

describe("the tarball", { timeout: 900_000 }, () => {
  let tarball;
  before(async () => (tarball = await packedTarball()));
  const install = (directory, ...packages) => {
    writeFileSync(join(directory, "package.json"), "{}");
    return runProgram(
      "npm",
      ["install", "--no-audit", "--no-fund", "--ignore-scripts", tarball, ...packages],
      { directory },
    );
  };

  for (const runtime of documentedRuntimes().filter(({ name }) => name !== "Node.js"))
    describe(`on ${runtime.name} ${runtime.version}`, () => {
      const directory = new TemporaryDirectory().path;
      const name = runtime.name.toLowerCase();
      before(async () => {
        await install(directory, AI_SDK, `${name}@~${runtime.version}`);
        await runProgram(process.execPath, [INSTALL_SCRIPTS[name]], {
          directory: join(directory, "node_modules", name),
        });
      });
      testEntryPoints(runtime, directory, join(directory, "node_modules/.bin", name), ...OPTIONS[name]);
    });

  for (const version of ["16.20.2", "18.20.8", "20.11.1", "22.12.0"])
    it(`names the required version on Node ${version}, for each entry point`, async () => {
      using directory = new TemporaryDirectory();
      await install(directory.path, AI_SDK, `${nodeBinPackage(process).split("@")[0]}@${version}`);
      const assertNamed = async (entry, ...args) => {
        const command = directory.file("node_modules/.bin/node");
        const { stderr } = await new Child({ command, args, directory: directory.path }).ended;
        assert.match(stderr, new RegExp(`${entry} requires Node 2.*, but is running on Node ${version}\\.`));
      };
      for (const entry of [
        "holdfast",
        "holdfast/client",
        "holdfast/testing",
        "holdfast/server",
        "holdfast/ai",
      ])
        for (const load of ["import", "require"]) await assertNamed(entry, "--eval", `${load}("${entry}")`);
      await assertNamed("holdfast", INSTALLED_CLI, "version");
    });
});
