/**
 * Activates passive data in all partitions. Partition 0 decides, and its record has the audit entry. Each other passive partition
 * keeps asking for that decision, so a crash halfway only delays the rest. They all adopt its history, because commits move
 * between partitions and need one timeline.
 */

import { readRestoreHistory, COORDINATOR_ID, RESTORE_DOCUMENT, type RestoreHistory } from "@holdfast/engine";
import { HoldfastError, SECOND } from "@holdfast/protocol";

import { type EngineAccess, type Rpc, SHORT_RPC_TIMEOUT } from "../../../runtime/index.ts";

const POLL_MS = SECOND;
/** Returns the history of partition 0 once its activation is durable. */
const READ_ACTIVATION: Rpc<undefined, RestoreHistory | undefined> = { name: "admin.read-activation" };
/** Returns true if the partition was passive. */
const ACTIVATE: Rpc<RestoreHistory | undefined, boolean> = { name: "admin.activate" };

/** Call this in partition 0, once it is active. Resolves with true if another partition was passive. */
export async function activateOtherPartitions(engine: EngineAccess): Promise<boolean> {
  if (engine.partitions === undefined) return false;
  const results = await engine.partitions.callAll(
    ACTIVATE,
    readRestoreHistory(engine.tables),
    SHORT_RPC_TIMEOUT,
  );
  const late = results.flatMap(({ status }, partition) => (status === "rejected" ? [partition] : []));
  if (late.length === 0) return results.some((each) => each.status === "fulfilled" && each.value);
  const message = `The activation was recorded, but these partitions have not confirmed it yet: ${late.join(", ")}`;
  const hint = "They become active as soon as they are available. Run holdfast health to find the cause.";
  throw new HoldfastError("outcome-unknown", {}, { message, hint });
}

export function serveActivation(engine: EngineAccess, closing: AbortSignal | undefined): void {
  const { partitions } = engine;
  if (partitions === undefined) return;
  const adopt = (history: RestoreHistory | undefined): Promise<boolean> =>
    engine.activate(history === undefined ? [] : [{ key: RESTORE_DOCUMENT, text: JSON.stringify(history) }]);
  partitions.serve(ACTIVATE, adopt);
  if (engine.tables.partitions.isCoordinator) {
    let isActive = false;
    engine.whenActive(() => (isActive = true));
    partitions.serve(READ_ACTIVATION, () => (isActive ? readRestoreHistory(engine.tables) : undefined));
    return;
  }
  const poll = async (): Promise<void> => {
    const history = await partitions.call(COORDINATOR_ID, READ_ACTIVATION, undefined, SHORT_RPC_TIMEOUT);
    // An earlier activation belongs to other data, with which this partition has been mixed.
    const { backupAt = 0 } = readRestoreHistory(engine.tables) ?? {};
    if (history?.activatedAt !== undefined && history.activatedAt >= backupAt) await adopt(history);
  };
  const follow = async (): Promise<void> => {
    // The health report shows an unavailable partition, and one that accepts no records.
    for (; engine.isPassive && closing?.aborted !== true; await engine.delay(POLL_MS))
      await poll().catch(() => undefined);
  };
  void follow();
}
