/** Builds the test programs in the build cache. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { cpSync, globSync, readFileSync } from "node:fs";
import { basename, join, relative } from "node:path";
import { it } from "node:test";

import { cachedBuild, runBuild } from "@holdfast/testkit";

import type { Program } from "./languages.ts";

/** The timeout of one build command. The first build downloads dependencies and takes minutes. */
const BUILD_TIMEOUT_MS = 1_200_000;
/** The directories that a manual build or an editor creates next to the sources. */
const GENERATED = new Set(["node_modules", "target", "venv", "__pycache__"]);

const builds = new Map<Program, Promise<string>>();

/** Returns the reason to skip the tests of a program, or false if its toolchain is installed. */
export function lacksToolchain(program: Program): string | false {
  return toolVersions(program).includes(undefined) && `needs ${program.tool}`;
}

/** Declares a test that builds the program. */
export function testBuild(program: Program): void {
  it(`The program for ${program.name} can be built`, { skip: lacksToolchain(program) }, async () => {
    await buildProgram(program);
  });
}

/** Builds the program unless it is cached. Returns the directory that contains its sources and the build output. */
export function buildProgram(program: Program): Promise<string> {
  const build = builds.get(program) ?? buildInCache(program);
  builds.set(program, build);
  return build;
}

async function buildInCache(program: Program): Promise<string> {
  const { build, folder } = program;
  if (build.length === 0) return folder;
  const sources = listSources(folder);
  const inputs = [
    JSON.stringify([build, toolVersions(program), sources]),
    ...sources.map((path) => readFileSync(join(folder, path))),
  ];
  return cachedBuild(`interop-${basename(folder)}`, inputs, (cwd) => {
    for (const path of sources) cpSync(join(folder, path), join(cwd, path));
    for (const [command, ...args] of build) {
      const done = runBuild(command, args, { cwd, timeout: BUILD_TIMEOUT_MS });
      assert.ifError(done.error);
      assert.equal(done.status, 0, `${[command, ...args].join(" ")}\n${done.stdout}${done.stderr}`);
    }
  });
}

/** Returns the version of each tool, or undefined for a tool that is missing. */
function toolVersions({ versionCommands }: Program): (string | undefined)[] {
  return versionCommands.map(([command, ...args]) => {
    const { status, stdout } = spawnSync(command, args, { encoding: "utf8" });
    return status === 0 ? stdout.split("\n")[0] : undefined;
  });
}

function listSources(folder: string): string[] {
  return globSync("**", { cwd: folder, withFileTypes: true, exclude: ({ name }) => GENERATED.has(name) })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => relative(folder, join(parentPath, name)))
    .toSorted();
}
