/** The edge and the instances of a data directory, which go on when no Slipway runs on it. */

import { globSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";

import { findAllWithin, killLeftovers } from "../processes/leftovers.ts";
import { holdAgain, isRunningAt } from "../processes/lifeline.ts";
import { edgeLineIn } from "../proxy/edge-process.ts";
import { sendMessage } from "../proxy/messages.ts";
import { ENGINE_FILE, removeStrays } from "../runtimes/containers/strays.ts";
import { GRACE_MS } from "../runtimes/local/open-regions.ts";
import { readIfThere } from "../runtimes/local/version-folder.ts";
import { SupervisedProcess, LINE_FILE } from "../runtimes/supervisor/supervised-process.ts";
import { resume } from "./backup/paused.ts";

/** Whether the edge of the data directory runs. */
export function isServing(dataDirectory: string): Promise<boolean> {
  return isRunningAt(edgeLineIn(dataDirectory));
}

/** Ends them as an orderly stop does, and returns what there was. The caller holds the lock on the data directory. */
export async function endLeftRunning(
  dataDirectory: string,
): Promise<{ readonly edge: boolean; readonly instances: number }> {
  resumePaused(dataDirectory);
  const edge = await holdAgain(edgeLineIn(dataDirectory));
  const held = await Promise.all(
    instanceLines(dataDirectory).map((file) => SupervisedProcess.takeOver(dirname(file))),
  );
  const instances = held.filter((instance) => instance !== undefined);
  disown(dataDirectory);
  if (edge !== undefined) {
    sendMessage(edge, { kind: "close" });
    await new Promise((resolve) =>
      edge.destroyed ? resolve(undefined) : edge.resume().once("close", resolve),
    );
  }
  for (const instance of instances) instance.stop(instance.graceMs ?? GRACE_MS);
  await Promise.all(instances.map(({ exited }) => exited));
  killLeftovers(dataDirectory);
  await removeContainers(dataDirectory);
  return { edge: edge !== undefined, instances: instances.length };
}

/** Those whose supervisors were killed. */
async function removeContainers(dataDirectory: string): Promise<void> {
  const socket = readIfThere(join(dataDirectory, ENGINE_FILE));
  if (socket === undefined) return;
  const { ContainerEngine } = await import("../runtimes/containers/container-engine.ts");
  // If the engine is gone, the next Slipway removes them.
  await removeStrays(new ContainerEngine(socket), dataDirectory, () => true).catch(() => undefined);
}

/** Lets go on what a backup had paused when it was killed with all its children. The caller holds the lock on the data directory. */
export function resumePaused(dataDirectory: string): void {
  resume(findAllWithin(join(dataDirectory, "apps")));
}

/** Whoever holds them calls this before ending them. If that one is killed half-way, they then end by themselves. */
export function disown(dataDirectory: string): void {
  for (const file of [edgeLineIn(dataDirectory), ...instanceLines(dataDirectory)])
    rmSync(file, { force: true });
}

function instanceLines(dataDirectory: string): readonly string[] {
  const apps = join(dataDirectory, "apps");
  // The folder `app` is the application's own.
  const files = globSync(`*/*/${LINE_FILE}`, { cwd: apps, exclude: ["*/app/*"] });
  return files.map((file) => join(apps, file));
}
