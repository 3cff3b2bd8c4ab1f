// Preloaded before the test files of a recorded run. Appends each input (inputs.ts) that the process reads through `node:fs` to
// reads.txt, one per line. The write is synchronous, so the trace of a process that is killed is complete.

import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { isAbsolute, join, relative } from "node:path";
import { fileURLToPath } from "node:url";

import { ROOT } from "../../source-files.ts";
import { FILE_NAMES, isSeparate } from "./inputs.ts";

const LOG_DIRECTORY = process.env["HOLDFAST_TEST_LOG_DIRECTORY"];
const { appendFileSync, statSync } = fs;
/** The test files of this process. */
const OWN_FILES = new Set(process.argv.slice(1).map(sourcePath));
const traced = new Set<string>();

type Call = (...args: unknown[]) => unknown;

if (LOG_DIRECTORY !== undefined) {
  intercept(["readFile", "open", "createReadStream", "copyFile"], ([path]) => readInput(path));
  intercept(["cp"], ([path]) => directory(path) ?? separateFile(path));
  intercept(["exists", "access", "stat", "lstat"], ([path]) => separateFile(path) && FILE_NAMES);
  intercept(["readdir", "opendir"], ([path]) => directory(path) && FILE_NAMES);
  intercept(
    ["glob"],
    ([, options]) => directory((options as fs.GlobOptions | undefined)?.cwd ?? ".") && FILE_NAMES,
  );
  syncBuiltinESMExports();
}

/** Wraps the callback, synchronous and promise forms of these functions. */
function intercept(names: readonly string[], inputOf: (args: unknown[]) => string | undefined): void {
  const apply = (original: Call, receiver: unknown, args: unknown[]): unknown => {
    const input = inputOf(args);
    if (LOG_DIRECTORY !== undefined && input !== undefined && !traced.has(input)) {
      traced.add(input);
      appendFileSync(join(LOG_DIRECTORY, "reads.txt"), `${input}\n`);
    }
    return Reflect.apply(original, receiver, args);
  };
  for (const functions of [fs, fs.promises] as unknown as Record<string, Call | undefined>[])
    for (const name of names.flatMap((each) => [each, `${each}Sync`])) {
      const original = functions[name];
      if (original !== undefined) functions[name] = new Proxy(original, { apply });
    }
}

/** Loading a test file does not make it an input of the other files in the process. */
function readInput(argument: unknown): string | undefined {
  const path = separateFile(argument);
  const isLoad =
    path !== undefined &&
    OWN_FILES.has(path) &&
    new Error().stack?.includes("(node:internal/modules/esm/load:");
  return isLoad === true ? undefined : path;
}

function separateFile(argument: unknown): string | undefined {
  const path = sourcePath(argument);
  return path !== undefined && isSeparate(path) ? path : undefined;
}

function directory(argument: unknown): string | undefined {
  const path = sourcePath(argument);
  if (path === undefined || statSync(join(ROOT, path), { throwIfNoEntry: false })?.isDirectory() !== true)
    return undefined;
  return path === "" ? "*" : `${path}/`;
}

/** Returns the path relative to the repository, or undefined if it is outside the repository or generated. */
function sourcePath(argument: unknown): string | undefined {
  const file = argument instanceof URL && argument.protocol === "file:" ? fileURLToPath(argument) : argument;
  if (typeof file !== "string") return undefined;
  const path = relative(ROOT, file).replaceAll("\\", "/");
  return isAbsolute(path) || /(^|\/)(\.\.|node_modules|dist)(\/|$)/.test(path) ? undefined : path;
}
