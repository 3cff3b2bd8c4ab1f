/** Writes the server log to a stream whose reader may be slow or gone. */

import { formatJsonLogLine, formatTextLogLine, type LogLine } from "./log-line.ts";

export type LogStream = {
  write(text: string): unknown;
  readonly isTTY?: boolean;
  /** The number of buffered characters that the reader has not consumed yet. */
  readonly writableLength?: number;
};

/** Lines are dropped while more than this is buffered. The engine neither blocks on the reader nor buffers without limit. */
const WAITING_MAX = 1024 * 1024;

/**
 * Writes to stderr through `console`, which ignores stream errors. A direct write is not safe, because the host program
 * might have no listener for those errors.
 */
export const stderrLogStream: LogStream = {
  write: (text) => console.error(text.trimEnd()),
  get isTTY() {
    return process.stderr.isTTY;
  },
  get writableLength() {
    return process.stderr.writableLength;
  },
};

/**
 * Returns a function that writes log lines to `stream`. `format` is "text", "json" or "auto", which selects text on a
 * terminal and JSON otherwise. `eventOf` returns the event name that a line has in a command's output.
 */
export function logTo(
  stream: LogStream,
  format: string,
  eventOf: (line: LogLine) => string | undefined = () => undefined,
): (line: LogLine) => void {
  const isText = format === "text" || (format === "auto" && stream.isTTY === true);
  const formatted = isText
    ? formatTextLogLine
    : (line: LogLine): string => formatJsonLogLine(line, eventOf(line));
  let left = 0;
  return (line) => {
    if ((stream.writableLength ?? 0) > WAITING_MAX) {
      left += 1;
      return;
    }
    if (left > 0) {
      const message = `Dropped ${left} log ${left === 1 ? "line" : "lines"} because the log output was not being read`;
      stream.write(
        `${formatted({ ...line, level: "warn", kind: "left-out", message, fields: { count: left } })}\n`,
      );
      left = 0;
    }
    stream.write(`${formatted(line)}\n`);
  };
}
