import { SLIPWAY_LOG_PREFIX } from "../../processes/rotating-log.ts";
import { readLog } from "./log-reader.ts";

const LINES_MAX = 20;
/** Matches a native stack frame. Node prints a page of them after the actual error, such as running out of memory. */
const NATIVE_FRAME = /^\s*\d+: 0x[0-9a-f]+ /;
const LINES_READ = 3 * LINES_MAX;

/** Returns the last lines that a program wrote to its log, excluding those of earlier runs. */
export function readLogTail(log: string): readonly string[] {
  const lines = readLog(log, LINES_READ)
    .lines.map(({ text }) => text)
    .filter((line) => !NATIVE_FRAME.test(line));
  const last = lines.findLastIndex((line) => !line.startsWith(SLIPWAY_LOG_PREFIX));
  // Slipway writes its own line each time a program exits, so the previous such line marks the start of this run.
  const before = lines.findLastIndex((line, index) => index < last && line.startsWith(SLIPWAY_LOG_PREFIX));
  return lines.slice(before + 1, last + 1).slice(-LINES_MAX);
}
