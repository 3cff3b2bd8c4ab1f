/** Provides the Go module to a project: as an ordinary dependency if this release is published, and otherwise as a copy. */
import { resolve } from "node:path";

import { ancestorDirectories } from "../project-directory.ts";
import type { FileContents } from "./checkout-sources.ts";
import { goModuleConflict, isDirectoryPath, MODULE_NAME, quotePath, type GoMod } from "./go-mod.ts";
import { directivePath, type GoWorkspace } from "./go-workspace.ts";
import { isModuleCopy, syncModuleCopy, type ModuleCopyResult } from "./module-copy.ts";

export const COPY_PARENT = "third_party";
const DEFAULT_COPY_PATH = `./${COPY_PARENT}/${MODULE_NAME}`;

/** `version` starts with "v". */
export type PublishedGoModule = { readonly path: string; readonly version: string };

export type GoModuleOptions = {
  readonly directory: string;
  readonly workspace?: GoWorkspace | undefined;
  readonly published?: PublishedGoModule | undefined;
  /** Discards local edits in the copy of the module. */
  readonly force: boolean;
};

export type GoModuleDependency = {
  /** `path` is the module path if the status is "published", and otherwise the directory of the copy. */
  readonly module: { readonly path: string } & (
    | ModuleCopyResult
    | { readonly status: "published"; readonly version: string; readonly discarded: readonly [] }
  );
  /** True if the project did not use the module before. */
  readonly isNew: boolean;
  /** The lines that go.mod lacks. */
  readonly directives: readonly string[];
  /** The commands that complete the change. */
  readonly setup: readonly string[];
  readonly warning?: string | undefined;
};

/** A project or workspace that imports `holdfast` keeps its copy, because the types of the published module are distinct. */
export function provideGoModule(
  goMod: GoMod,
  files: FileContents,
  options: GoModuleOptions,
): GoModuleDependency {
  const { published } = options;
  const usesCopy = goMod.requires.has(MODULE_NAME) || goMod.replacement !== undefined;
  const shared = findSharedCopy(options);
  if (published !== undefined && !usesCopy && (shared === undefined || goMod.requires.has(published.path)))
    return requirePublished(goMod, published);

  const path = goMod.replacement ?? shared ?? DEFAULT_COPY_PATH;
  if (!isDirectoryPath(path))
    throw goModuleConflict(
      `go.mod replaces ${MODULE_NAME} with ${path}, which is not a directory`,
      "To use a local copy, remove that replace directive.",
    );
  const copy = resolve(options.directory, path);
  return {
    module: { path, ...syncModuleCopy(copy, files, options.force) },
    isNew: !usesCopy,
    directives: [
      ...(goMod.requires.has(MODULE_NAME) ? [] : [`require ${MODULE_NAME} v0.0.0`]),
      ...(goMod.replacement === undefined ? [`replace ${MODULE_NAME} => ${quotePath(path)}`] : []),
    ],
    ...checkOtherCopies(copy, options.workspace),
  };
}

/** `go get` records the checksum, and changes an existing requirement. */
function requirePublished({ requires }: GoMod, { path, version }: PublishedGoModule): GoModuleDependency {
  const isNew = !requires.has(path);
  return {
    module: { path, status: "published", version, discarded: [] },
    isNew,
    directives: isNew ? [`require ${path} ${version}`] : [],
    setup: [`go get ${path}@${version}`],
  };
}

/** Ignores a copy in another Git repository, because a clone of this one would lack it. */
function findSharedCopy({ directory, workspace }: GoModuleOptions): string | undefined {
  const repositoryOf = (path: string): string | undefined => ancestorDirectories(path).at(-1);
  const copy = [workspace?.override, ...(workspace?.copies ?? [])].find(
    (path) => path !== undefined && isModuleCopy(path) && repositoryOf(path) === repositoryOf(directory),
  );
  return copy && directivePath(directory, copy);
}

/** The go command rejects a workspace with two copies, unless go.work selects one. */
function checkOtherCopies(
  copy: string,
  workspace: GoWorkspace | undefined,
): Pick<GoModuleDependency, "setup" | "warning"> {
  if (workspace === undefined || workspace.override === copy) return { setup: [] };
  const replacement = quotePath(`${MODULE_NAME}=${directivePath(workspace.directory, copy)}`);
  const select = `go work edit -replace ${replacement}`;
  if (workspace.override === undefined)
    return { setup: workspace.copies.some((each) => each !== copy) ? [select] : [] };
  return {
    setup: [],
    warning: `go.work selects the Go module in ${workspace.override}, which was not updated. To select this copy, run: ${select}`,
  };
}
