/** Compares the object IDs of watched paths, which needs neither the history nor a list of changed files. */

import { TerminalError } from "@holdfast/sdk/v1";

import type { GitLink } from "../../model/git-connection.ts";
import type { GitHeadProblem, PathIds, RequestedCommit } from "../../model/git-head.ts";
import type { GitHost } from "../../model/interfaces/git-host.ts";
import { GitFetchError } from "../../sources/remote-git.ts";
import type { SyncDeps } from "./dependencies.ts";
import type { UpdateTask } from "./plan.ts";

interface Comparison {
  readonly task: UpdateTask;
  readonly pathIds: PathIds;
  readonly previous: RequestedCommit | undefined;
}

/** An empty list means that every commit deploys. */
export function watchedPaths({ watch, folder }: GitLink): readonly string[] {
  return watch.length === 0 || folder === undefined ? watch : [...new Set([folder, ...watch])];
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
        await commits.use(link.connection, base, (fetched) => fetched.pathIds(watchedPaths(link))),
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
export function missingPathProblem({ pull }: UpdateTask, pathIds: PathIds): GitHeadProblem | undefined {
  const missing = pathIds.filter(([, id]) => id === null).map(([path]) => `"${path}"`);
  if (pull !== undefined || missing.length === 0) return undefined;
  return { kind: "path_missing", message: `These watched paths do not exist: ${missing.join(", ")}.` };
}
