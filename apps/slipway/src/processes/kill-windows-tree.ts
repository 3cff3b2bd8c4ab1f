import { spawnSync, type ChildProcess } from "node:child_process";
import { join } from "node:path";

/**
 * Kills a child and its descendants on Windows, which has neither process groups nor SIGTERM. The call is synchronous, because
 * callers exit when the child does, which would terminate taskkill before it has finished.
 */
export function killWindowsProcessTree(child: ChildProcess): void {
  // The PID of an exited child may already belong to another process.
  if (child.pid === undefined || child.exitCode !== null || child.signalCode !== null) return;
  // An application's variables can replace PATH.
  const taskkill = join(process.env["SystemRoot"] ?? "C:\\Windows", "System32", "taskkill.exe");
  spawnSync(taskkill, ["/pid", String(child.pid), "/T", "/F"], { stdio: "ignore", windowsHide: true });
}
