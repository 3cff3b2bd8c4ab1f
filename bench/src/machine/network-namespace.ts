/** Keeps the contenders off the network. Restate's server attempts an outside connection even if its telemetry is off. */
import { spawnSync } from "node:child_process";
import { networkInterfaces } from "node:os";

/** Debian installs `ip` in a directory that is only on root's PATH. */
const ENABLE_LOOPBACK = ["sh", "-c", 'PATH="$PATH:/usr/sbin:/sbin" ip link set lo up && exec "$@"', "sh"];

export function hasOnlyLoopback(): boolean {
  return Object.values(networkInterfaces()).every((addresses = []) =>
    addresses.every(({ internal }) => internal),
  );
}

/**
 * Restarts this program in a network namespace that has only loopback, with additional environment variables. The process keeps
 * its ID, so signals and the exit code need no forwarding. Returns only if the system does not allow it, with the reason.
 */
export function restartInNetworkNamespace(variables: Readonly<Record<string, string>>): string {
  if (process.platform !== "linux" || process.execve === undefined) return "network namespaces require Linux";
  const [uid, gid] = [process.getuid?.(), process.getgid?.()];
  // Only root can enable loopback, but PostgreSQL does not run as root. A second user namespace restores the user's IDs.
  const asUser = ["unshare", `--map-user=${uid}`, `--map-group=${gid}`];
  const command =
    uid === 0
      ? ["unshare", "--net", ...ENABLE_LOOPBACK]
      : ["unshare", "--net", "--map-root-user", ...ENABLE_LOOPBACK, ...asUser];
  const { status, stderr, error } = spawnSync("/usr/bin/env", [...command, "true"], { encoding: "utf8" });
  if (status !== 0) return `a network namespace could not be created (${error?.message ?? stderr.trim()})`;
  const program = [process.execPath, ...process.execArgv, ...process.argv.slice(1)];
  return process.execve("/usr/bin/env", ["env", ...command, ...program], { ...process.env, ...variables });
}
