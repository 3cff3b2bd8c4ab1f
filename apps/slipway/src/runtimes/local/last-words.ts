import { OWN_LINE } from "../../processes/limited-log.ts";
import { readLog } from "./log-reader.ts";

const LINES_MAX = 20;
/** An address in a native program. Node writes a page of them behind the reason, such as that its memory has run out. */
const ADDRESS = /^\s*\d+: 0x[0-9a-f]+ /;
const LOOKED_AT = 3 * LINES_MAX;

/** The last lines that a program has written into its log, without those of the starts before. */
export function lastWords(log: string): readonly string[] {
  const lines = readLog(log, LOOKED_AT).lines.filter((line) => !ADDRESS.test(line));
  const last = lines.findLastIndex((line) => !line.startsWith(OWN_LINE));
  // Slipway writes a line when a program ends.
  const before = lines.findLastIndex((line, index) => index < last && line.startsWith(OWN_LINE));
  return lines.slice(before + 1, last + 1).slice(-LINES_MAX);
}
