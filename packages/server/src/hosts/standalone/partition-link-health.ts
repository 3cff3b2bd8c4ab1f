/** Reports the problems and metrics of a partition's outboxes. With one partition, there are none. */

import { formatDuration } from "@holdfast/protocol";

import { type MetricSample, toSample, type ServerProblem } from "../../base/index.ts";
import type { Engine, PartitionLinkState } from "../../runtime/index.ts";

/** An outbox is stuck if its oldest message has waited this long, in ms. A restart or failover takes less time. */
const STUCK_MS = 30_000;

export function partitionLinkProblems(engine: Engine): readonly ServerProblem[] {
  const from = engine.tables.partitions.placement?.partition;
  return (engine.links?.outboxes() ?? []).flatMap((outbox): ServerProblem[] => {
    const { to: partition, hasDiverged } = outbox;
    if (hasDiverged) {
      const message =
        `Partitions ${from} and ${partition} disagree about which messages were sent, so partition ${from} has stopped sending them. ` +
        "One partition was restored without the other. Restore all partitions from the same backup";
      return [{ code: "partition-link-diverged", message, partition }];
    }
    const waitedMs = waitOf(engine, outbox);
    if (waitedMs < STUCK_MS) return [];
    const message =
      `Messages from partition ${from} to partition ${partition} have been waiting for ${formatDuration(waitedMs, 1)}, which delays calls and results. ` +
      `Check that partition ${partition} is running and accepts work`;
    return [{ code: "partition-outbox-stuck", message, partition }];
  });
}

export function linkMetrics(engine: Engine): readonly MetricSample[] {
  return (engine.links?.outboxes() ?? []).flatMap((outbox) => [
    toSample("holdfast_partition_outbox_messages", outbox.messages, String(outbox.to)),
    toSample("holdfast_partition_outbox_oldest_seconds", waitOf(engine, outbox) / 1_000, String(outbox.to)),
  ]);
}

function waitOf(engine: Engine, { oldestSentAt }: PartitionLinkState): number {
  return oldestSentAt === 0 || engine.isPassive ? 0 : Math.max(0, engine.now() - oldestSentAt);
}
