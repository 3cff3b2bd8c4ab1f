/** Determines the layout of a data directory, and creates it for a new one. */

import { existsSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";

import { evenLayout } from "@holdfast/engine";
import { HoldfastError } from "@holdfast/protocol";
import { CHECKPOINT_FILE, hasEngineData } from "@holdfast/storage";
import {
  createPartitionLayout,
  partitionDirectories,
  readLayoutFile,
  requirePartitionLayoutFile,
  requirePartitionData,
  writePlaceholderStore,
  type LayoutFileData,
} from "@holdfast/storage/data-directory";

import { configError } from "../../base/index.ts";
import type { LoadedConfig } from "./config.ts";

/** Returns true if the settings or the data directory call for several partitions. */
export function hasPartitions({ values }: LoadedConfig): boolean {
  return (
    values["partitions.count"] > 1 || (values["log.url"] === "" && readLayoutFile(values.data) !== undefined)
  );
}

/**
 * Calls `start`. If that finds a shared log with several partitions, and the settings have no number, calls it again with the log's
 * number. Reading the number first would cost every start another connection.
 */
export async function withStoredPartitionCount<Result>(
  config: LoadedConfig,
  start: (config: LoadedConfig) => Promise<Result>,
): Promise<Result> {
  try {
    return await start(config);
  } catch (error) {
    const count = error instanceof HoldfastError ? error.details["storedPartitions"] : undefined;
    if (typeof count !== "number" || config.sources["partitions.count"] !== "default") throw error;
    return await start({ ...config, values: { ...config.values, "partitions.count": count } });
  }
}

/** The caller must hold the directory's lock. A setting that has its default accepts any stored value. */
export function openPartitionLayout(config: LoadedConfig): LayoutFileData {
  const { data } = config.values;
  requirePartitionLayoutFile(data);
  const layout = configuredLayout(config);
  for (const path of partitionDirectories(data, layout)) requirePartitionData(path);
  if (!existsSync(join(data, CHECKPOINT_FILE))) writePlaceholderStore(data);
  return layout;
}

export function configuredLayout({ values, sources }: LoadedConfig): LayoutFileData {
  const { data, "partitions.count": count } = values;
  const pinned = [...new Set(values["partitions.pinned"])].toSorted();
  const stored = readLayoutFile(data);
  if (stored === undefined) {
    if (hasEngineData(data)) throw layoutMismatchError(data, "1 partition", `${count}`);
    const layout = { ...evenLayout(count, pinned), generation: 1 };
    createPartitionLayout(data, layout);
    return layout;
  }
  if (sources["partitions.count"] !== "default" && stored.count !== count)
    throw layoutMismatchError(data, `${stored.count} partitions`, `${count}`);
  if (sources["partitions.pinned"] !== "default" && !isDeepStrictEqual(stored.pinned, pinned))
    throw layoutMismatchError(
      data,
      `the pinned services [${stored.pinned.join(", ")}]`,
      `[${pinned.join(", ")}]`,
      "Pins cannot be changed after the data directory is created.",
    );
  return stored;
}

function layoutMismatchError(
  data: string,
  stored: string,
  requested: string,
  advice = "To add partitions to existing data, run holdfast partitions grow.",
): HoldfastError {
  const message = `The data in ${data} has ${stored}, but the settings specify ${requested}`;
  return configError(message, `Remove the setting. ${advice}`);
}
