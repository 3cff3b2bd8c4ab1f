/** Creates, tests and runs a Go project with the packed product, outside the checkout and without a network. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { before, describe, it } from "node:test";

import { Child, packedTarball, runProgram, TemporaryDirectory } from "@holdfast/testkit";

import { buildExecutable, EXECUTABLE_NAME } from "../package/build-executable.ts";
import { lacksGo } from "./testing/go-checks.ts";

const NO_VARIABLES = Object.fromEntries(Object.keys(process.env).map((name) => [name, undefined]));
const OPTIONS = { skip: lacksGo, timeout: 1_800_000 };

/** Returns variables whose PATH has Go and the given directories, but neither `holdfast` nor Node. */
function goOnly(...directories: readonly string[]) {
  const goRoot = spawnSync("go", ["env", "GOROOT"], { encoding: "utf8" }).stdout.trim();
  const PATH = [join(goRoot, "bin"), ...directories].join(delimiter);
  return { PATH, GOPROXY: "off", GOWORK: "off", CGO_ENABLED: "0" };
}

async function assertTestsPass(directory: string, environment): Promise<void> {
  await runProgram("go", ["vet", "./..."], { directory, environment });
  const output = await runProgram("go", ["test", "-v", "./..."], { directory, environment });
  assert.match(output, /^--- PASS/m);
  assert.doesNotMatch(output, /--- SKIP/);
}

describe("a Go project from the executable", OPTIONS, () => {
  const folder = new TemporaryDirectory();
  const executable = join(folder.make("bin"), EXECUTABLE_NAME);
  const init = async (directory: string) =>
    JSON.parse(
      await runProgram(executable, ["init", "--go", directory, "--json"], {
        directory: folder.path,
        environment: NO_VARIABLES,
      }),
    );

  before(async () => copyFileSync(await buildExecutable(), executable));

  it("is created without Go, and passes its tests", async () => {
    const directory = folder.file("My Shop");
    assert.match((await init(directory)).warning, /Install Go/);
    await assertTestsPass(directory, goOnly());
    await runProgram("go", ["mod", "tidy", "-diff"], { directory, environment: goOnly() });
  });

  it("is added to an older project that vendors its dependencies", async () => {
    const directory = folder.make("existing");
    mkdirSync(join(directory, "vendor"));
    writeFileSync(join(directory, "vendor/modules.txt"), "");
    writeFileSync(join(directory, "go.mod"), "module example.com/existing\n\ngo 1.21\n");
    writeFileSync(join(directory, "main.go"), "package main\n\nfunc main() {}\n");
    for (const command of (await init(directory)).commands.setup)
      await runProgram("go", command.split(" ").slice(1), { directory, environment: goOnly() });
    await assertTestsPass(directory, goOnly());
  });

  it("is added to two modules of a workspace", async () => {
    const directory = folder.make("workspace");
    const environment = { ...goOnly(), GOWORK: undefined };
    writeFileSync(join(directory, "go.work"), "go 1.21\n");
    for (const module of [join(directory, "api"), join(directory, "worker")])
      for (const command of (await init(module)).commands.setup)
        await runProgram("go", command.split(" ").slice(1), { directory: module, environment });
    await runProgram("go", ["vet", "./api/...", "./worker/..."], { directory, environment });
  });

  it("runs the requests in its README, and continues a workflow with changed code", async () => {
    const directory = folder.file("developed");
    await init(directory);
    const args = ["dev", ".", "--ingress-port", "0", "--admin-port", "0", "--json"];
    await using dev = new Child({ command: executable, args, directory, environment: goOnly() });
    const next = async (name: string) => {
      const event = await dev.line(name, (line) =>
        [JSON.parse(line)].find((each) => [name, "failed"].includes(each.event)),
      );
      assert.equal(event.event, name, JSON.stringify(event));
      return event;
    };
    const { ingressUrl } = await next("server");
    await next("ready");
    const readme = readFileSync(join(directory, "README.md"), "utf8");
    const [start, approve, attach] = Array.from(
      readme.matchAll(/^curl localhost:8080(\S+)(?: --json '?([^'\n]+)'?)?$/gm),
      ([, path, body]) =>
        async () => {
          const post = { method: "POST", headers: { "content-type": "application/json" }, body };
          const response = await fetch(ingressUrl + path, body === undefined ? {} : post);
          const text = await response.text();
          assert.ok(response.ok, text);
          return text;
        },
    );
    await start();
    const source = join(directory, "deploy.go");
    writeFileSync(source, readFileSync(source, "utf8").replace('"released "', '"shipped "'));
    await next("reloaded");
    await approve();
    assert.equal(JSON.parse(await attach()), "shipped shop:v1");
    dev.signal("SIGTERM");
    await next("stopped");
  });
});

describe("a Go project from the npm package", OPTIONS, () => {
  it("passes its tests", async () => {
    using folder = new TemporaryDirectory();
    const tools = folder.make("tools");
    writeFileSync(join(tools, "package.json"), "{}");
    const tarball = await packedTarball();
    await runProgram("npm", ["install", "--prefer-offline", "--no-audit", "--no-fund", tarball], {
      directory: tools,
    });
    const environment = goOnly(dirname(process.execPath));
    const cli = join(tools, "node_modules/holdfast/packages/cli/bin/holdfast.mjs");
    await runProgram(process.execPath, [cli, "init", "--go", "shop"], {
      directory: folder.path,
      environment,
    });
    await assertTestsPass(folder.file("shop"), environment);
  });
});
