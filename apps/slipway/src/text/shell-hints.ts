/** Formats the parts of suggested commands that depend on the user's operating system. */

import { shellQuote } from "@holdfast/ui/text";

const isWindows = process.platform === "win32";

/** Explains how to stop Slipway gracefully. Windows has no command for that. */
export function stopSlipwayHint(pid: number): string {
  return isWindows ? "press Ctrl-C in Slipway's terminal" : `kill ${pid}`;
}

export function killPidHint(pid: number): string {
  return isWindows ? `taskkill /F /PID ${pid}` : `kill -9 ${pid}`;
}

/** Quotes a path. Both cmd.exe and PowerShell accept double quotes. */
export function quotePathArgument(path: string): string {
  return isWindows ? `"${path}"` : shellQuote(path);
}
