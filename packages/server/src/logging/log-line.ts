/** One line of the server's log, as text for people and as JSON for programs. docs/server-log.md lists the kinds. */

import { shortText, shownLine } from "@holdfast/protocol";

/** From the worst. */
export const LOG_LEVELS = ["error", "warn", "info"] as const;
export type LogLevel = (typeof LOG_LEVELS)[number];

export type LogFields = Readonly<Record<string, string | number | boolean | undefined>>;

export type LogLine = {
  /** Milliseconds since the Unix epoch, by this machine's clock. */
  readonly time: number;
  readonly level: LogLevel;
  /** What has happened, for programs: a name that stays the same. */
  readonly kind: string;
  /** The same for people. Complete without the fields. */
  readonly message: string;
  readonly fields: LogFields;
};

/** Longest text in a line, in characters. Some messages contain whole documents. */
const TEXT_LENGTH_MAX = 1_000;

/** Text of others may be of any length. */
export function bounded(text: string): string {
  return shortText(text, TEXT_LENGTH_MAX);
}

export function textLine({ time, level, message }: LogLine): string {
  const at = new Date(time).toISOString().replace("T", " ").replace(/\.\d+/, "");
  return `${at} ${level.padEnd(5)} ${shownLine(message)}`;
}

/**
 * `event`: name of the line among the events of a command. The escapes of `shownLine` are those of JSON, so the line stays valid,
 * and it is harmless on a terminal.
 */
export function jsonLine({ time, level, kind, message, fields }: LogLine, event?: string): string {
  const line = { event, time: new Date(time).toISOString(), level, kind, message, ...fields };
  return shownLine(JSON.stringify(line));
}
