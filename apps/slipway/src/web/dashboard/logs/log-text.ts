/** Prepares the lines of a log for display. */
import { escapeLine } from "@holdfast/ui/text";

import { stripAnsiStyles } from "../../../model/strip-ansi-styles.ts";

/** Matches the words that typically mark errors from compilers, package managers and interpreters. */
const ERROR =
  /\b(\w*error|fatal|panic|\w*exception|traceback|cannot find|not found|undefined reference|segmentation fault|out of memory)\b|\bERR!/i;
/** Matches lines that report zero errors. */
const NO_ERROR = /\b(0|no) errors?\b|\berrors?:? 0\b/i;

/** Progress output rewrites its line after each carriage return. Returns the text that it wrote last. */
function lastUpdate(line: string): string {
  return (
    stripAnsiStyles(line)
      .split("\r")
      .findLast((update) => update !== "") ?? ""
  );
}

export function isErrorLine(line: string): boolean {
  const text = lastUpdate(line);
  return ERROR.test(text) && !NO_ERROR.test(text);
}

/**
 * Removes terminal colors, and escapes all other control characters except tabs. Omits the earlier updates of progress
 * output, unless `search` matches only those.
 */
export function toPlainLogLine(line: string, search = ""): string {
  const last = lastUpdate(line);
  const displayed = last.toLowerCase().includes(search.toLowerCase()) ? last : stripAnsiStyles(line);
  return displayed.replaceAll(/[^\t]+/g, (part) => escapeLine(part));
}

/** Splits a line into parts. The parts with odd indexes equal `search`, ignoring case. */
export function splitAtMatches(line: string, search: string): readonly string[] {
  if (search === "") return [line];
  return line.split(new RegExp(`(${search.replaceAll(/[$()*+.?[\\\]^{|}]/g, String.raw`\$&`)})`, "i"));
}
