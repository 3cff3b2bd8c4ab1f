/** Reads the go.work file that applies to a module, without the go command. */
import { existsSync } from "node:fs";
import { dirname, isAbsolute, join, relative, resolve, sep } from "node:path";

import { readFileIfExists } from "../project-directory.ts";
import { isDirectoryPath, parseGoMod } from "./go-mod.ts";

/** All paths are absolute. */
export type GoWorkspace = {
  readonly directory: string;
  readonly go: string | undefined;
  readonly modules: readonly string[];
  /** The directory with which go.work replaces the Holdfast module. It overrides `copies`. */
  readonly override: string | undefined;
  /** The directories with which the modules replace the Holdfast module. */
  readonly copies: readonly string[];
};

/** `setting` is the value of the variable GOWORK. */
export function readGoWorkspace(moduleDirectory: string, setting = ""): GoWorkspace | undefined {
  if (setting === "off") return undefined;
  const file = isAbsolute(setting) ? setting : findGoWork(moduleDirectory);
  if (file === undefined) return undefined;
  const directory = dirname(file);
  const { go, uses } = parseGoMod(readFileIfExists(file) ?? "");
  const modules = uses.map((path) => resolve(directory, path));
  const copies = modules.flatMap((module) => replacementIn(join(module, "go.mod")) ?? []);
  return { directory, go, modules, override: replacementIn(file), copies };
}

/** Returns a relative path in the form that a replace directive requires. */
export function directivePath(from: string, to: string): string {
  const path = relative(from, to).replaceAll(sep, "/");
  return isDirectoryPath(path) ? path : `./${path}`;
}

/** Unlike package managers, the go command also searches above the root of a Git repository. */
function findGoWork(directory: string): string | undefined {
  const file = join(directory, "go.work");
  if (existsSync(file)) return file;
  return dirname(directory) === directory ? undefined : findGoWork(dirname(directory));
}

function replacementIn(file: string): string | undefined {
  const { replacement = "" } = parseGoMod(readFileIfExists(file) ?? "");
  return isDirectoryPath(replacement) ? resolve(dirname(file), replacement) : undefined;
}
