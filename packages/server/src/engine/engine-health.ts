/** Summarizes the state of an engine for health checks. */

import type { Invoker } from "../invoker/invoker.ts";
import type { Wire } from "../invoker/wire.ts";
import type { PartitionProcessor } from "../partition/processor.ts";
import type { EngineHealth } from "./engine-access.ts";

export function healthOf(
  processor: PartitionProcessor,
  invoker: Invoker,
  wires: ReadonlyMap<string, { readonly wire: Wire }>,
): EngineHealth {
  const { failure, isFull, isSlow, logTrouble, checkpointFailure } = processor;
  const refusal = processor.refusalOf();
  const slow =
    logTrouble === undefined
      ? "The disk or the shared log is slow"
      : `The shared log is not accepting writes (${logTrouble})`;
  const unreachable: string[] = [];
  const deploymentRefusals = new Map<string, string>();
  for (const [id, { wire }] of wires) {
    if (wire.isReachable) continue;
    unreachable.push(id);
    if (wire.refusal !== undefined) deploymentRefusals.set(id, wire.refusal);
  }
  const trouble = isFull
    ? "The disk or the shared log is full, or the process has too many open files: new work is rejected"
    : isSlow
      ? `${slow}: recent writes have been pending for several seconds`
      : checkpointFailure !== undefined
        ? `The checkpoint could not be written and will be retried: ${checkpointFailure}`
        : undefined;
  const status = failure !== undefined ? "failed" : trouble !== undefined ? "degraded" : "ok";
  const reason = failure?.message ?? trouble;
  const why = refusal?.details["reason"];
  return {
    status,
    ...(reason === undefined ? {} : { reason }),
    ...(refusal === undefined ? {} : { refusal: typeof why === "string" ? why : refusal.message }),
    durablePosition: processor.durablePosition,
    appliedPosition: processor.appliedPosition,
    checkpointPosition: processor.checkpointPosition,
    runningAttempts: invoker.runningCount,
    waitingAttempts: invoker.waitingCount,
    stopped: processor.meters.count("paused") + processor.meters.count("backing-off"),
    waitingCallers: processor.waitingCallers,
    deploymentsUnreachable: unreachable,
    deploymentRefusals,
    clockAheadMs: processor.clock.aheadOfWall,
  };
}
