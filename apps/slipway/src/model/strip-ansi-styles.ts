const ESCAPE = String.fromCodePoint(0x1b);
const BELL = String.fromCodePoint(0x07);
/** Matches the terminal sequences that set colors, erase lines and mark hyperlinks. */
const STYLE = new RegExp(
  String.raw`${ESCAPE}\[[\d;:]*[mK]|${ESCAPE}\]8;[^${BELL}${ESCAPE}]*(?:${BELL}|${ESCAPE}\\)`,
  "g",
);

/** Returns a log line without the sequences that only change its appearance in a terminal. */
export function stripAnsiStyles(line: string): string {
  return line.includes(ESCAPE) ? line.replaceAll(STYLE, "") : line;
}
