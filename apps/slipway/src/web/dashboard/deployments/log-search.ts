/** Finds lines in a log. */

/** What compilers, package managers and interpreters begin their bad news with. */
const ERROR =
  /\b(\w*error|fatal|panic|\w*exception|traceback|cannot find|not found|undefined reference|segmentation fault|out of memory)\b|\bERR!/i;
/** Says that there is none. */
const NO_ERROR = /\b(0|no) errors?\b|\berrors?:? 0\b/i;

/** Index of the first line that reports an error. */
export function firstErrorIn(lines: readonly string[]): number | undefined {
  const index = lines.findIndex((line) => ERROR.test(line) && !NO_ERROR.test(line));
  return index === -1 ? undefined : index;
}

/** Indexes of the lines that have the text, in any letter case. Without a text, of all. */
export function matchesOf(lines: readonly string[], text: string): readonly number[] {
  const wanted = text.toLowerCase();
  return lines.flatMap((line, index) => (line.toLowerCase().includes(wanted) ? [index] : []));
}
