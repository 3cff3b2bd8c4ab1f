/** Manages the edge proxy and instances that keep running after a data directory's Slipway process has exited. */

import { globSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";

import { reconnectDetachedProcess, isDetachedProcessRunning } from "../processes/detached-process-socket.ts";
import { findOwnedProcesses, killOrphans } from "../processes/orphans.ts";
import { sendEdgeMessage } from "../proxy/control-messages.ts";
import { edgeLocatorFilePath } from "../proxy/edge-process.ts";
import { DOCKER_SOCKET_PATH_FILE, removeOrphanContainers } from "../runtimes/containers/orphan-containers.ts";
import { STOP_GRACE_MS } from "../runtimes/local/open-regions.ts";
import { SupervisedProcess, SUPERVISOR_LOCATOR_FILE } from "../runtimes/supervisor/supervised-process.ts";
import { readIfExists } from "../secrets/private-files.ts";
import { resumeProcesses } from "./backup/pause-processes.ts";

export function isEdgeRunning(dataDirectory: string): Promise<boolean> {
  return isDetachedProcessRunning(edgeLocatorFilePath(dataDirectory));
}

/**
 * Stops the edge proxy and instances gracefully, and returns what was running. The caller must hold the data directory's
 * lock.
 */
export async function stopDetachedProcesses(
  dataDirectory: string,
): Promise<{ readonly edge: boolean; readonly instances: number }> {
  resumePausedApps(dataDirectory);
  const edge = await reconnectDetachedProcess(edgeLocatorFilePath(dataDirectory));
  const held = await Promise.all(
    instanceLifelines(dataDirectory).map((file) => SupervisedProcess.takeOver(dirname(file))),
  );
  const instances = held.filter((instance) => instance !== undefined);
  deleteLifelineFiles(dataDirectory);
  if (edge !== undefined) {
    sendEdgeMessage(edge, { kind: "close" });
    await new Promise((resolve) =>
      edge.destroyed ? resolve(undefined) : edge.resume().once("close", resolve),
    );
  }
  for (const instance of instances) instance.stop(instance.graceMs ?? STOP_GRACE_MS);
  await Promise.all(instances.map(({ exited }) => exited));
  killOrphans(dataDirectory);
  await removeContainers(dataDirectory);
  return { edge: edge !== undefined, instances: instances.length };
}

async function removeContainers(dataDirectory: string): Promise<void> {
  const socket = readIfExists(join(dataDirectory, DOCKER_SOCKET_PATH_FILE))?.toString();
  if (socket === undefined) return;
  const { DockerApiClient } = await import("../runtimes/container-engine/docker-api-client.ts");
  // If the engine is unavailable, the next Slipway run removes them.
  await removeOrphanContainers(new DockerApiClient(socket), dataDirectory, () => true).catch(() => undefined);
}

/**
 * Resumes application processes that an interrupted backup left suspended. This happens if the backup process and all of its
 * children are killed. The caller must hold the data directory's lock.
 */
export function resumePausedApps(dataDirectory: string): void {
  resumeProcesses(findOwnedProcesses(join(dataDirectory, "apps")));
}

/**
 * Deletes the lifeline files of the edge proxy and the instances. Call this before stopping those processes, so that they
 * exit on their own if the caller is killed partway through.
 */
export function deleteLifelineFiles(dataDirectory: string): void {
  for (const file of [edgeLocatorFilePath(dataDirectory), ...instanceLifelines(dataDirectory)])
    rmSync(file, { force: true });
}

function instanceLifelines(dataDirectory: string): readonly string[] {
  const apps = join(dataDirectory, "apps");
  // Skip the `app` directories, which contain the applications' own files.
  const files = globSync(`*/*/${SUPERVISOR_LOCATOR_FILE}`, { cwd: apps, exclude: ["*/app/*"] });
  return files.map((file) => join(apps, file));
}
