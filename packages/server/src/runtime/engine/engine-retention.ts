import { dirname } from "node:path";

import type { StorageUsage } from "@holdfast/protocol";

import { diskSpace, type MetricSample, toSample, diskUsageSync } from "../../base/index.ts";
import { DiskBudget, type DiskBudgetDeps } from "../processor/disk-budget.ts";
import type { LocalDiskSpace } from "../processor/disk-reserve.ts";
import type { PartitionProcessor } from "../processor/processor.ts";
import { RetentionSweeper, type RetentionDeps } from "../processor/retention.ts";
import type { EngineOptions } from "./engine-options.ts";
import type { EngineSettings } from "./engine-settings.ts";

export const RETENTION_INTERVAL_MS = 5_000;

export function createRetentionSweeper(
  options: EngineOptions & EngineSettings,
  processor: PartitionProcessor,
  { pause, afterSweep }: Pick<DiskBudgetDeps, "pause"> & Required<Pick<RetentionDeps, "afterSweep">>,
): readonly [RetentionSweeper, DiskBudget] {
  const { clock, tables } = processor;
  const { store } = options;
  const budget = new DiskBudget({
    clock,
    tables,
    store,
    budgetBytes: options.limits.diskBudgetBytes,
    propose: (record) => processor.propose(record),
    pause,
  });
  const retention = new RetentionSweeper({
    clock,
    store,
    budget,
    afterSweep,
    intervalMs: options.retentionIntervalMs ?? RETENTION_INTERVAL_MS,
    stepRows: options.settings.sliceSize,
    holdsKeys: options.hasOutbox === true,
    invocation: (id) => tables.invocations.getOutline(id),
    expire: (ids, isForBudget) => processor.propose({ kind: "expire", ids, budget: isForBudget }),
    checkpoint: () => processor.checkpoint(),
  });
  return [retention, budget];
}

/** Returns undefined for a shared log, whose server can be replaced by one that has space. */
export function localDiskSpace({ log, store: { filePath } }: EngineOptions): LocalDiskSpace | undefined {
  if (filePath === undefined || log.isShared === true) return undefined;
  const directory = dirname(filePath);
  const space = diskSpace(directory);
  return space && { freeBytes: space.freeBytes, usedBytes: () => diskUsageSync(directory) };
}

export function dataUsageMetrics(usage: StorageUsage, budgetBytes: number): MetricSample[] {
  return [
    toSample("holdfast_retention_bytes", usage.invocationBytes),
    toSample("holdfast_retention_budget_bytes", budgetBytes),
    toSample("holdfast_data_bytes", usage.stateBytes, "state"),
    toSample("holdfast_data_bytes", usage.listBytes, "lists"),
    toSample("holdfast_data_bytes", usage.streamBytes, "streams"),
    toSample("holdfast_data_bytes", usage.eventBytes, "events"),
  ];
}
