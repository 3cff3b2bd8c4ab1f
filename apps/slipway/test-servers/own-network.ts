/** Bridges and rules of a firewall change the network that they are made in. So whoever makes them runs again in a namespace of its own. */

import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readlinkSync } from "node:fs";

/**
 * This machine, as pods reach it. It exists only in that namespace, from which no route leads out. The tests' guard (loopback-only.ts)
 * knows the namespace by it, and allows the pods' addresses there.
 */
export const OWN_ADDRESS = "10.200.0.1";

const OUTER = "SLIPWAY_OUTER_NETWORK";
const END_SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;
const PATH = `${process.env["PATH"]}:/usr/sbin:/sbin`;
const network = (): string => readlinkSync("/proc/self/ns/net");

/** Why there can be no such namespace here. Undefined if there can. */
export function ownNetworkMissing(): string | undefined {
  const { status } = spawnSync("unshare", ["--net", "ip", "link"], { env: { PATH } });
  return status === 0 ? undefined : "needs root on Linux, and ip: apt-get install iproute2";
}

export function isInOwnNetwork(): boolean {
  return process.env[OUTER] !== undefined && process.env[OUTER] !== network();
}

/** Runs Node with these words in a new namespace, with this process's output and signals. Resolves with its exit code. */
export async function runInOwnNetwork(words: readonly string[]): Promise<number> {
  const script = `ip link set lo up && ip address add ${OWN_ADDRESS}/32 dev lo && exec "$@"`;
  const env = { ...process.env, PATH, [OUTER]: network() };
  const command = ["--net", "sh", "-c", script, "sh", process.execPath, ...words];
  const child = spawn("unshare", command, { env, stdio: "inherit" });
  const tell = (signal: NodeJS.Signals): void => void child.kill(signal);
  for (const signal of END_SIGNALS) process.on(signal, tell);
  const [code] = (await once(child, "exit")) as [number | null];
  for (const signal of END_SIGNALS) process.off(signal, tell);
  return code ?? 1;
}

/** For the top of a test's file: runs the file in a new namespace and ends with it. Returns only there. */
export async function enterOwnNetwork(): Promise<void> {
  if (!isInOwnNetwork()) process.exit(await runInOwnNetwork([...process.execArgv, ...process.argv.slice(1)]));
}
