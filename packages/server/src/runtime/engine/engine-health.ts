/** Summarizes the state of an engine for health checks. */

import type { Invoker } from "../invoker/invoker.ts";
import type { Transport } from "../invoker/transport.ts";
import type { PartitionProcessor } from "../processor/processor.ts";
import type { EngineHealth } from "./engine-access.ts";

export function engineHealth(
  processor: PartitionProcessor,
  invoker: Invoker,
  transports: ReadonlyMap<string, { readonly transport: Transport }>,
): EngineHealth {
  const { failure, isFull, isSlow, logTrouble, checkpointFailure } = processor;
  const rejection = processor.refusalOf();
  const slow =
    logTrouble === undefined
      ? "The disk or the shared log is slow"
      : `The shared log is not accepting writes (${logTrouble})`;
  const unreachable: string[] = [];
  const deploymentRefusals = new Map<string, string>();
  for (const [id, { transport }] of transports) {
    if (transport.isReachable) continue;
    unreachable.push(id);
    if (transport.refusal !== undefined) deploymentRefusals.set(id, transport.refusal);
  }
  const problem = isFull
    ? "The disk or the shared log is full, or the process has too many open files: new work is rejected"
    : isSlow
      ? `${slow}: recent writes have been pending for several seconds`
      : checkpointFailure !== undefined
        ? `The checkpoint could not be written and will be retried: ${checkpointFailure}`
        : undefined;
  const status = failure !== undefined ? "failed" : problem !== undefined ? "degraded" : "ok";
  const reason = failure?.message ?? problem;
  const why = rejection?.details["reason"];
  return {
    status,
    ...(reason === undefined ? {} : { reason }),
    ...(rejection === undefined ? {} : { refusal: typeof why === "string" ? why : rejection.message }),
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
