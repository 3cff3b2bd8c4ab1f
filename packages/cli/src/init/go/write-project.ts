/** Adds the Go module and a sample to a new or existing Go project. It needs neither a network nor the go command. */
import { existsSync, readFileSync } from "node:fs";
import { join, posix } from "node:path";

import {
  ancestorDirectories,
  listEntries,
  missingLines,
  readFileIfExists,
  replaceProjectFile,
  writeProjectFile,
} from "../project-directory.ts";
import type { FileContents, GoSources } from "./checkout-sources.ts";
import {
  formatDirectives,
  goModuleConflict,
  isOlderGo,
  MODULE_NAME,
  newGoMod,
  parseGoMod,
} from "./go-mod.ts";
import {
  COPY_PARENT,
  provideGoModule,
  type GoModuleDependency,
  type GoModuleOptions,
} from "./module-dependency.ts";
import { withModulePath } from "./module-path.ts";
import { readmeTemplate } from "./readme-template.ts";

/** `hftest` starts the program that this file names if `holdfast` is not on PATH. */
const EXECUTABLE_FILE = ".holdfast/executable";

export type GoProjectOptions = GoModuleOptions & {
  readonly sources: GoSources;
  /** The path of the running `holdfast` program. */
  readonly executable: string;
};

export type GoProjectResult = Pick<GoModuleDependency, "module" | "warning"> & {
  /** The project-relative paths of the files that were created or extended, except for the copy of the module. */
  readonly written: readonly string[];
  /** The package of the sample, such as "." or "./cmd/workflows". Undefined if the project already used the module. */
  readonly sample: string | undefined;
  /** The oldest Go version that can build the module. */
  readonly goVersion: string;
  /** The commands that the project needs before it builds. */
  readonly setup: readonly string[];
};

/** go.mod is written last. Until then the project does not use the module, so a second run completes an interrupted one. */
export function writeGoProject(options: GoProjectOptions): GoProjectResult {
  const { directory, sources, executable } = options;
  const goVersion = parseGoMod(sources.module["go.mod"] ?? "").go ?? "";
  const existing = readFileIfExists(join(directory, "go.mod"));
  if (existing === undefined) assertOutsideModule(directory);
  const text = existing ?? newGoMod(directory, goVersion);
  const goMod = parseGoMod(text);
  if (goMod.module === MODULE_NAME)
    throw goModuleConflict(
      `The module in ${directory} is itself named "${MODULE_NAME}"`,
      "Rename it in go.mod.",
    );

  const dependency = provideGoModule(goMod, sources.module, options);
  const { module, warning } = dependency;
  const importPath = module.status === "published" ? module.path : MODULE_NAME;
  const sampleFiles = Object.fromEntries(
    Object.entries(sources.sample).map(([name, source]) => [name, withModulePath(source, importPath)]),
  );
  const sample = dependency.isNew ? samplePackage(directory, sampleFiles) : undefined;
  const written: string[] = [];
  if (sample !== undefined) {
    const files = { ...sampleFiles, "README.md": readmeTemplate({ sample, module, goVersion }) };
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
  append("go.mod", (existing === undefined ? text : "") + formatDirectives(text, dependency.directives));

  const hasChanged = module.status !== "current" || written.includes("go.mod");
  const setup = [
    ...(isOlderGo(goMod.go ?? "1.16", goVersion) ? [`go mod edit -go=${goVersion}`] : []),
    ...workspaceCommands(options, goVersion),
    ...dependency.setup,
    ...(hasChanged ? vendorCommands(options) : []),
  ];
  return { written, module, sample, goVersion, setup, warning };
}

/** `go work use` adds the module to the workspace, and raises the workspace's Go version. */
function workspaceCommands({ directory, workspace }: GoModuleOptions, goVersion: string): readonly string[] {
  if (workspace === undefined) return [];
  const isReady = workspace.modules.includes(directory) && !isOlderGo(workspace.go ?? "1.18", goVersion);
  return isReady ? [] : ["go work use ."];
}

function vendorCommands({ directory, workspace }: GoModuleOptions): readonly string[] {
  const isVendored = (path: string): boolean => existsSync(join(path, "vendor/modules.txt"));
  if (workspace === undefined) return isVendored(directory) ? ["go mod vendor"] : [];
  if (isVendored(workspace.directory)) return ["go work vendor"];
  if (!isVendored(directory)) return [];
  // The first form works in both cmd and PowerShell.
  return [
    process.platform === "win32" ? 'cmd /c "set GOWORK=off&& go mod vendor"' : "GOWORK=off go mod vendor",
  ];
}

/** A new go.mod would remove the directory's packages from the enclosing module. */
function assertOutsideModule(directory: string): void {
  const root = ancestorDirectories(directory).find((each) => existsSync(join(each, "go.mod")));
  if (root !== undefined)
    throw goModuleConflict(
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
