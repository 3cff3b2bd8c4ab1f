/** Finds the TCP ports that a program listens on. Finds none on Windows, or in a container on macOS. */

import { readdirSync, readlinkSync } from "node:fs";

import { findOwnedProcesses } from "../../processes/orphans.ts";
import { listPids, processGroup, readProcFile } from "../../processes/process-table.ts";
import { portsWithLsof } from "../../processes/ps-and-lsof.ts";

const LISTENING = "0A";
const HEX = 16;

/** Returns the ports that any process in the group listens on, in ascending order. */
export async function portsOfGroup(leader: number): Promise<readonly number[]> {
  if (process.platform === "darwin") return portsWithLsof(leader);
  if (process.platform !== "linux") return [];
  return listeningPorts(listPids().filter((pid) => processGroup(pid) === leader));
}

/** Returns the ports that an instance's container listens on, as seen from inside the container. */
export function portsOfContainer(home: string): readonly number[] {
  if (process.platform !== "linux") return [];
  return listeningPorts(findOwnedProcesses(home).map(String).filter(isInContainer));
}

/** Excludes the supervisor, which has the same directory in its environment but runs outside the container. */
function isInContainer(pid: string): boolean {
  return readLink(`/proc/${pid}/ns/pid`) !== readLink("/proc/self/ns/pid");
}

function listeningPorts(pids: readonly string[]): readonly number[] {
  const sockets = new Set(pids.flatMap(listSockets));
  const ports = ["net/tcp", "net/tcp6"].flatMap((table) =>
    readProcFile(pids[0] ?? "self", table)
      .split("\n")
      .map((line) => line.trim().split(/\s+/))
      .filter((fields) => fields[3] === LISTENING && sockets.has(`socket:[${fields[9]}]`))
      .map((fields) => Number.parseInt(fields[1]?.split(":")[1] ?? "", HEX)),
  );
  return [...new Set(ports)].toSorted((one, other) => one - other);
}

function listSockets(pid: string): readonly string[] {
  try {
    return readdirSync(`/proc/${pid}/fd`).map((file) => readLink(`/proc/${pid}/fd/${file}`));
  } catch {
    return []; // The process has exited, or belongs to another user.
  }
}

function readLink(path: string): string {
  try {
    return readlinkSync(path);
  } catch {
    return ""; // The file was closed in the meantime.
  }
}
