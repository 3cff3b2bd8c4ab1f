/** Finds the files that a container has written outside its volumes. They are deleted with the container. */

import { posix } from "node:path";

import type { DockerApiClient } from "./docker-api-client.ts";

/**
 * The name of a JSON file in a deployment's directory. When a container exits with unsaved files, their paths are written to
 * this file, replacing the previous list.
 */
export const EPHEMERAL_FILE_LIST_NAME = "unsaved-files";

/**
 * The timeout for listing changes, in milliseconds. The engine compares the whole file system, which can be slow for a large
 * image.
 */
const COMPARE_MS = 5_000;
const PATHS_MAX = 20;
const DELETED = 2;
const SYSTEM = /^\/(dev|proc|sys|etc|run|var\/(run|lock|lib\/nginx)|(usr\/)?sbin\/docker-init)(\/|$)/;
const DISPOSABLE =
  /\/(\.?te?mp|\.?cache|logs?|__pycache__|\.npm|\.gunicorn|\w+_temp)(\/|$)|\.(pid|sock|lock|log|pyc)$/;

/** Returns a container's unsaved files, or an empty list if the engine does not respond. */
export async function listEphemeralContainerFiles(
  engine: DockerApiClient,
  container: string,
): Promise<readonly string[]> {
  type Inspected = { Config: { WorkingDir?: string }; Mounts?: readonly { Destination: string }[] | null };
  type Change = { readonly Path: string; readonly Kind: number };
  const options = { signal: AbortSignal.timeout(COMPARE_MS) };
  try {
    const { Config, Mounts } = await engine.call<Inspected>("GET", `/containers/${container}/json`, options);
    const changes = await engine.call<Change[] | null>("GET", `/containers/${container}/changes`, options);
    // Exclude directories that the application did not write itself. The engine reports mount points, the working directory
    // and the parent of every changed path as changes.
    const folders = new Set([
      posix.resolve("/", Config.WorkingDir ?? ""),
      ...(Mounts ?? []).flatMap(({ Destination }) => withAncestors(Destination)),
      ...(changes ?? []).map(({ Path }) => posix.dirname(Path)),
    ]);
    return (changes ?? [])
      .filter(({ Path, Kind }) => Kind !== DELETED && !folders.has(Path))
      .map(({ Path }) => Path)
      .filter((path) => !SYSTEM.test(path) && !DISPOSABLE.test(path))
      .slice(0, PATHS_MAX);
  } catch {
    return []; // A warning must not fail or delay a deployment.
  }
}

function withAncestors(path: string): readonly string[] {
  return path.split("/").map((_, index, parts) => parts.slice(0, index + 1).join("/"));
}
