// Divides the full run into parts, each of which ends within `PART_MINUTES_MAX` on two cores. Every test belongs to one part.

import { areaOf } from "./areas.ts";
import type { Durations } from "./durations.ts";
import { isQuick, phaseOf } from "./file-kinds.ts";
import { schedule, scheduledSeconds } from "./schedule.ts";

export const PART_MINUTES_MAX = 100;
/** An upper estimate for the checks and all quick and slow tests, whose durations are not recorded. */
const QUICK_MINUTES = 40;

/** The areas of each part. */
export const PART_AREAS = {
  core: ["storage", "server", "cli", "outcome", "harnesses"],
  clusters: [
    "shared-log",
    "log-repair",
    "partial-replication",
    "fault-tests",
    "cluster-faults",
    "partition-faults",
    "partition-faults-mysql",
  ],
  integrations: [
    "console",
    "kafka",
    "examples",
    "go-sdk",
    "interop-typescript",
    "interop-go-python",
    "interop-jvm-rust",
  ],
  slipway: [
    "slipway",
    "slipway-demos",
    "slipway-builders",
    "slipway-containers",
    "slipway-replicas",
    "slipway-git-hosts",
  ],
  kubernetes: ["slipway-kubernetes", "slipway-production", "slipway-build-jobs", "slipway-failover"],
  stack: ["stack"],
  release: ["release", "package", "slipway-package", "platforms", "real-projects", "site", "compatibility"],
  simulator: ["simulator"],
  "seeded-bugs": ["seeded-bugs"],
  "fresh-seeds": ["fresh-seeds"],
} as const;

export type Part = keyof typeof PART_AREAS;
export const PARTS = Object.keys(PART_AREAS) as Part[];
/** The part that also has the checks, and the quick and slow tests. */
export const QUICK_PART: Part = "core";

export function partOf(path: string): Part | undefined {
  if (isQuick(path)) return QUICK_PART;
  const area = areaOf(path)?.name;
  return PARTS.find((part) => PART_AREAS[part].some((name) => name === area));
}

export function expectedMinutes(files: readonly string[], durations: Durations): number {
  const queues = (["build", "long"] as const).flatMap((phase) =>
    schedule(
      phase,
      files.filter((path) => phaseOf(path) === phase),
      durations,
    ),
  );
  return scheduledSeconds(queues, durations) / 60 + (files.some(isQuick) ? QUICK_MINUTES : 0);
}
