/** Prepares the lines of a log for display. */
import { shownLine } from "@holdfast/ui/text";

import { withoutStyles } from "../../../model/terminal-styles.ts";

/** Matches the words that typically mark errors from compilers, package managers and interpreters. */
const ERROR =
  /\b(\w*error|fatal|panic|\w*exception|traceback|cannot find|not found|undefined reference|segmentation fault|out of memory)\b|\bERR!/i;
/** Matches lines that report zero errors. */
const NO_ERROR = /\b(0|no) errors?\b|\berrors?:? 0\b/i;

export function isErrorLine(line: string): boolean {
  const text = withoutStyles(line);
  return ERROR.test(text) && !NO_ERROR.test(text);
}

/** Removes terminal colors, and escapes all other control characters except tabs. */
export function plainLine(line: string): string {
  return withoutStyles(line).replaceAll(/[^\t]+/g, (part) => shownLine(part));
}

/** Splits a line into parts. The parts with odd indexes equal `search`, ignoring case. */
export function splitAtMatches(line: string, search: string): readonly string[] {
  if (search === "") return [line];
  return line.split(new RegExp(`(${search.replaceAll(/[$()*+.?[\\\]^{|}]/g, String.raw`\$&`)})`, "i"));
}
