/** Makes the partitions of a cluster write the newest data format. `FormatUpgrade` decides when. */

import { editionOfFormat, STORE_VERSION } from "@holdfast/engine/versions";
import { HoldfastError } from "@holdfast/protocol";

import type { ServerLog } from "../../base/index.ts";
import { type Engine, rejectedRecordError, type Rpc } from "../../runtime/index.ts";

const SWITCH_FORMAT: Rpc<number, void> = { name: "switch-format" };

/** Call it when this process has become the leader. */
export function serveFormatSwitch(engine: Engine, log: ServerLog): void {
  engine.partitions?.serve(SWITCH_FORMAT, (format) => switchPartition(engine, format, log));
}

export async function switchAllPartitions(engine: Engine, log: ServerLog): Promise<void> {
  if (engine.partitions === undefined) return switchPartition(engine, STORE_VERSION, log);
  for (const result of await engine.partitions.callAll(SWITCH_FORMAT, STORE_VERSION))
    if (result.status === "rejected") throw result.reason;
}

/** The log's entries, the checkpoints and the backups take their format from the tables, so this one record changes them all. */
async function switchPartition(engine: Engine, format: number, log: ServerLog): Promise<void> {
  const { tables } = engine;
  if (format > STORE_VERSION)
    throw new HoldfastError("upgrade-blocked", { reason: "a leader runs an older version" });
  // An earlier request may have applied the record without having made it durable yet.
  if (tables.format >= format) return new Promise((resolve, reject) => engine.whenDurable(resolve, reject));
  const settings = { ...tables.settings, edition: editionOfFormat(format) };
  const outcome = await engine.propose({ kind: "engine-started", epoch: tables.meta.epoch, settings });
  if (!outcome.ok) throw rejectedRecordError(outcome);
  const message = `The shared log now uses data format ${format}. Older versions of Holdfast can no longer join`;
  log.write("info", "format-switched", message, { format });
}
