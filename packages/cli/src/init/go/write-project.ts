/** Adds the Go module and a sample to a new or existing Go project. It needs neither a network nor the go command. */
import { existsSync, readFileSync } from "node:fs";
import { isAbsolute, join, posix, resolve } from "node:path";

import { CliError } from "../../cli-error.ts";
import { ExitCode } from "../../exit-code.ts";
import {
  ancestorDirectories,
  listEntries,
  missingLines,
  readFileIfExists,
  replaceProjectFile,
  writeProjectFile,
} from "../project-directory.ts";
import type { FileContents, GoSources } from "./checkout-sources.ts";
import { isOlderGo, missingDirectives, MODULE_NAME, newGoMod, parseGoMod } from "./go-mod.ts";
import { syncModuleCopy, type ModuleCopyResult } from "./module-copy.ts";
import { readmeTemplate } from "./readme-template.ts";

const COPY_PARENT = "third_party";
const DEFAULT_COPY_PATH = `./${COPY_PARENT}/${MODULE_NAME}`;
/** `hftest` starts the program that this file names if `holdfast` is not on PATH. */
const EXECUTABLE_FILE = ".holdfast/executable";

export type GoProjectOptions = {
  readonly directory: string;
  readonly sources: GoSources;
  /** The path of the running `holdfast` program. */
  readonly executable: string;
  /** Discards local edits in the copy of the module. */
  readonly force: boolean;
};

export type GoProjectResult = {
  /** The project-relative paths of the files that were created or extended, except for the copy of the module. */
  readonly written: readonly string[];
  readonly module: ModuleCopyResult & { readonly path: string };
  /** The package of the sample, such as "." or "./cmd/workflows". Undefined if the project already used the module. */
  readonly sample: string | undefined;
  /** The oldest Go version that can build the module. */
  readonly goVersion: string;
  /** The commands that the project needs before it builds. */
  readonly setup: readonly string[];
};

/** go.mod is written last. Until then the project does not use the module, so a second run completes an interrupted one. */
export function writeGoProject({ directory, sources, executable, force }: GoProjectOptions): GoProjectResult {
  const goVersion = parseGoMod(sources.module["go.mod"] ?? "").go ?? "";
  const existing = readFileIfExists(join(directory, "go.mod"));
  if (existing === undefined) assertOutsideModule(directory);
  const text = existing ?? newGoMod(directory, goVersion);
  const goMod = parseGoMod(text);
  const copyPath = goMod.replacement ?? DEFAULT_COPY_PATH;
  if (goMod.module === MODULE_NAME)
    throw conflict(`The module in ${directory} is itself named "${MODULE_NAME}"`, "Rename it in go.mod.");
  if (!/^\.\.?[\\/]/.test(copyPath) && !isAbsolute(copyPath))
    throw conflict(
      `go.mod replaces ${MODULE_NAME} with ${copyPath}, which is not a directory`,
      "To use a local copy, remove that replace directive.",
    );

  const isFirstRun = !goMod.requiresHoldfast && goMod.replacement === undefined;
  const sample = isFirstRun ? samplePackage(directory, sources.sample) : undefined;
  const copy = syncModuleCopy(resolve(directory, copyPath), sources.module, force);
  const written: string[] = [];
  if (sample !== undefined) {
    const files = { ...sources.sample, "README.md": readmeTemplate({ sample, copyPath, goVersion }) };
    for (const [name, contents] of Object.entries(files)) {
      const path = posix.join(sample, name);
      if (existsSync(join(directory, path))) continue;
      replaceProjectFile(join(directory, path), contents);
      written.push(path);
    }
  }
  const append = (path: string, addition: string): void => {
    if (addition === "") return;
    writeProjectFile(join(directory, path), addition, { flag: "a" });
    written.push(path);
  };
  append(".gitignore", missingLines(readFileIfExists(join(directory, ".gitignore")) ?? "", [".holdfast/"]));
  replaceProjectFile(join(directory, EXECUTABLE_FILE), `${executable}\n`);
  append("go.mod", (existing === undefined ? text : "") + missingDirectives(text, copyPath));

  const hasChanged = copy.status !== "current" || written.includes("go.mod");
  const setup = [
    ...(isOlderGo(goMod.go ?? "1.16", goVersion) ? [`go mod edit -go=${goVersion}`] : []),
    ...(hasChanged && existsSync(join(directory, "vendor/modules.txt")) ? ["go mod vendor"] : []),
  ];
  return { written, module: { path: copyPath, ...copy }, sample, goVersion, setup };
}

/** A new go.mod would remove the directory's packages from the enclosing module. */
function assertOutsideModule(directory: string): void {
  const root = ancestorDirectories(directory).find((each) => existsSync(join(each, "go.mod")));
  if (root !== undefined)
    throw conflict(
      `${directory} is inside the Go module in ${root}`,
      "To add Holdfast to that module, run the command in its root directory. To create a separate module, run go mod init first.",
    );
}

/** Returns the root for a project without code, and otherwise a directory under cmd that has none of the user's code. */
function samplePackage(directory: string, sample: FileContents): string {
  const isFree = (path: string): boolean =>
    listEntries(join(directory, path)).every((entry) => {
      const { name } = entry;
      if (name.startsWith(".") || name === COPY_PARENT) return true;
      if (!entry.isFile()) return false;
      return !name.endsWith(".go") || readFileSync(join(directory, path, name), "utf8") === sample[name];
    });
  for (let attempt = 0; ; attempt++) {
    const path = [".", "./cmd/workflows"][attempt] ?? `./cmd/workflows${attempt}`;
    if (isFree(path)) return path;
  }
}

function conflict(message: string, hint: string): CliError {
  return new CliError("go-module-conflict", message, { exitCode: ExitCode.conflict, hint });
}
