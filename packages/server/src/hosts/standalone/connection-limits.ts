/**
 * Lowers the connection limits to fit the open file limit. Each client connection uses a file descriptor, as do each log
 * segment, the checkpoint and each handler connection. Idle client connections must not exhaust the descriptors that the
 * log, the checkpoint and the handlers need.
 */

import { readFileSync } from "node:fs";

import { OVERFLOW_CONNECTIONS_MAX, overflowConnections } from "../../base/index.ts";
import type { LoadedConfig } from "./config.ts";

/** The descriptors reserved for the log, the checkpoint, handlers and Node itself. An idle server uses about 40. */
const RESERVED_FILES = 64;
/** The minimum number of connections, even if the open file limit is lower. */
const CONNECTIONS_MIN = 16;
/** The fraction of the available connections that is reserved for the admin API. */
const ADMIN_PART = 1 / 4;

/**
 * Returns this process's open file limit, or undefined if the system does not report it. Node raises the soft limit at
 * startup.
 */
export function openFilesMax(): number | undefined {
  if (process.platform !== "linux") return undefined;
  try {
    return parseOpenFilesMax(readFileSync("/proc/self/limits", "utf8"));
  } catch {
    return undefined; // Without /proc, the limit is unknown and the configured values apply.
  }
}

/** Parses the soft limit from the contents of /proc/PID/limits. */
export function parseOpenFilesMax(limits: string): number | undefined {
  const soft = /^Max open files +(\d+) /m.exec(limits)?.[1];
  return soft === undefined ? undefined : Number(soft);
}

export type ConnectionLimits = {
  /** The configuration, with its connection limits lowered if necessary to fit the open file limit. */
  readonly config: LoadedConfig;
  /** A warning for the operator if the limits were lowered. */
  readonly warning: string | undefined;
};

export function capConnections(config: LoadedConfig, filesMax: number | undefined): ConnectionLimits {
  const { "ingress.connectionsMax": ingress, "admin.connectionsMax": admin } = config.values;
  const capacity = Math.max(CONNECTIONS_MIN, (filesMax ?? Number.POSITIVE_INFINITY) - RESERVED_FILES);
  const adminWanted = admin + overflowConnections(admin);
  if (capacity >= ingress + overflowConnections(ingress) + adminWanted) return { config, warning: undefined };
  const adminRoom = Math.min(adminWanted, Math.floor(capacity * ADMIN_PART));
  const fitted = {
    "ingress.connectionsMax": Math.min(ingress, servableConnections(capacity - adminRoom)),
    "admin.connectionsMax": Math.min(admin, servableConnections(adminRoom)),
  };
  const numbers = Object.entries(fitted).map(([key, value]) => `${key} is ${value}`);
  return {
    config: { ...config, values: { ...config.values, ...fitted } },
    warning: `the open file limit of this process is ${filesMax}, so ${numbers.join(" and ")}: increase ulimit -n to allow more connections`,
  };
}

/**
 * Returns how many connections can be served with `capacity` descriptors. Some descriptors are reserved for connections that are
 * accepted only to be rejected.
 */
function servableConnections(capacity: number): number {
  return capacity - Math.min(OVERFLOW_CONNECTIONS_MAX, Math.ceil(capacity / 4));
}
