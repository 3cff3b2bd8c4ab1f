/**
 * Lowers the connection limits to fit the open file limit. Each client connection uses a file descriptor, as do each log
 * segment, the checkpoint and each handler connection. Idle client connections must not exhaust the descriptors that the
 * log, the checkpoint and the handlers need.
 */

import { readFileSync } from "node:fs";

import { REFUSED_MAX, refusedConnections } from "../http/refused-connections.ts";
import type { LoadedConfig } from "./config.ts";

/** The descriptors reserved for the log, the checkpoint, handlers and Node itself. An idle server uses about 40. */
const FILES_KEPT = 64;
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

export type FittedConnections = {
  /** The configuration, with its connection limits lowered if necessary to fit the open file limit. */
  readonly config: LoadedConfig;
  /** A warning for the operator if the limits were lowered. */
  readonly warning: string | undefined;
};

export function fitConnections(config: LoadedConfig, filesMax: number | undefined): FittedConnections {
  const { "ingress.connectionsMax": ingress, "admin.connectionsMax": admin } = config.values;
  const room = Math.max(CONNECTIONS_MIN, (filesMax ?? Number.POSITIVE_INFINITY) - FILES_KEPT);
  const adminWanted = admin + refusedConnections(admin);
  if (room >= ingress + refusedConnections(ingress) + adminWanted) return { config, warning: undefined };
  const adminRoom = Math.min(adminWanted, Math.floor(room * ADMIN_PART));
  const fitted = {
    "ingress.connectionsMax": Math.min(ingress, servedOf(room - adminRoom)),
    "admin.connectionsMax": Math.min(admin, servedOf(adminRoom)),
  };
  const numbers = Object.entries(fitted).map(([key, value]) => `${key} is ${value}`);
  return {
    config: { ...config, values: { ...config.values, ...fitted } },
    warning: `the open file limit of this process is ${filesMax}, so ${numbers.join(" and ")}: increase ulimit -n to allow more connections`,
  };
}

/**
 * Returns how many connections can be served with `room` descriptors. Some descriptors are reserved for connections that are
 * accepted only to be rejected.
 */
function servedOf(room: number): number {
  return room - Math.min(REFUSED_MAX, Math.ceil(room / 4));
}
