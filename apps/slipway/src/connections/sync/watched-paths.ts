/** Compares the object IDs of watched paths, which needs neither the history nor a list of changed files. */

import { posix } from "node:path";

import { TerminalError } from "@holdfast/sdk/v1";

import type { GitLink } from "../../model/git-connection.ts";
import type { GitHeadProblem, PathIds, RequestedCommit } from "../../model/git-head.ts";
import type { GitHost } from "../../model/interfaces/git-host.ts";
import type { FetchedCommit } from "../../sources/remote-commits.ts";
import { GitFetchError } from "../../sources/remote-git.ts";
import type { SyncDeps } from "./dependencies.ts";
import type { UpdateTask } from "./plan.ts";

/** By an application's manifest, the lock files that its workspace can have in a parent directory. */
const LOCK_FILES: Readonly<Record<string, readonly string[]>> = {
  "package.json": [
    "package-lock.json",
    "npm-shrinkwrap.json",
    "pnpm-lock.yaml",
    "yarn.lock",
    "bun.lock",
    "bun.lockb",
  ],
  "pyproject.toml": ["uv.lock"],
  "go.mod": ["go.work.sum"],
};

interface Comparison {
  readonly task: UpdateTask;
  readonly pathIds: PathIds;
  readonly previous: RequestedCommit | undefined;
}

/** An empty list means that every commit deploys. */
function listedPaths({ watch, folder }: GitLink): readonly string[] {
  return watch.length === 0 || folder === undefined ? watch : [...new Set([folder, ...watch])];
}

/** Reads the listed paths and the possible lock files. An absent lock file is included, so that deleting one is a change. */
export async function readWatchedPaths(fetched: FetchedCommit, link: GitLink): Promise<PathIds> {
  const listed = listedPaths(link);
  if (listed.length === 0) return [];
  const { folder = "." } = link;
  const manifests = await fetched.pathIds(Object.keys(LOCK_FILES).map((name) => posix.join(folder, name)));
  const names = manifests.flatMap(([path, id]) =>
    id === null ? [] : (LOCK_FILES[posix.basename(path)] ?? []),
  );
  const lockFiles = parentDirectories(folder).flatMap((parent) =>
    names.map((name) => posix.join(parent, name)),
  );
  return fetched.pathIds([...new Set([...listed, ...lockFiles])]);
}

/** The root is its own parent, because an application in the root has no watched folder that covers its lock file. */
function parentDirectories(folder: string): readonly string[] {
  const parent = posix.dirname(folder);
  return parent === "." ? [parent] : [parent, ...parentDirectories(parent)];
}

/** Compares with the previous request, or else with a pull request's merge base. Without either, everything has changed. */
export async function hasWatchedChanges(
  { commits }: SyncDeps,
  host: GitHost,
  { task: { link, pull }, pathIds, previous }: Comparison,
  signal: AbortSignal,
): Promise<boolean> {
  if (pathIds.length === 0 || (previous !== undefined && previous.folder !== link.folder)) return true;
  let before = new Map(previous?.pathIds);
  if (pathIds.some(([path]) => !before.has(path))) {
    const base = previous?.commit ?? (pull && (await host.mergeBase(pull, signal)));
    if (base === undefined) return true;
    try {
      before = new Map(
        await commits.use(link.connection, base, (fetched) => fetched.pathIds(pathIds.map(([path]) => path))),
      );
    } catch (error) {
      signal.throwIfAborted();
      // After a force-push, the commit may never be available again. Waiting for it would block every later commit.
      if (error instanceof GitFetchError || error instanceof TerminalError) return true;
      throw error;
    }
  }
  return pathIds.some(([path, id]) => before.get(path) !== id);
}

/** Reports only production's paths, because a pull request can be older than a path. */
export function missingPathProblem({ link, pull }: UpdateTask, pathIds: PathIds): GitHeadProblem | undefined {
  const listed = listedPaths(link);
  const missing = pathIds
    .filter(([path, id]) => id === null && listed.includes(path))
    .map(([path]) => `"${path}"`);
  if (pull !== undefined || missing.length === 0) return undefined;
  return { kind: "path_missing", message: `These watched paths do not exist: ${missing.join(", ")}.` };
}
