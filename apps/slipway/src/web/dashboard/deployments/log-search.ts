/** Finds lines in a log. */

/** Matches the words that typically mark errors from compilers, package managers and interpreters. */
const ERROR =
  /\b(\w*error|fatal|panic|\w*exception|traceback|cannot find|not found|undefined reference|segmentation fault|out of memory)\b|\bERR!/i;
/** Matches lines that report zero errors. */
const NO_ERROR = /\b(0|no) errors?\b|\berrors?:? 0\b/i;

/** Returns the index of the first line that reports an error. */
export function firstErrorIn(lines: readonly string[]): number | undefined {
  const index = lines.findIndex((line) => ERROR.test(line) && !NO_ERROR.test(line));
  return index === -1 ? undefined : index;
}

/** Returns the indexes of the lines that contain `text`, ignoring case. An empty string matches all lines. */
export function matchesOf(lines: readonly string[], text: string): readonly number[] {
  const wanted = text.toLowerCase();
  return lines.flatMap((line, index) => (line.toLowerCase().includes(wanted) ? [index] : []));
}
