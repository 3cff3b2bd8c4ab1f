/** Defines a line of the server log and formats it as text or JSON. docs/operations/logging.md lists the kinds. */

import { truncateText, escapeLine } from "@holdfast/protocol";

/** The log levels, most severe first. */
export const LOG_LEVELS = ["error", "warn", "info"] as const;
export type LogLevel = (typeof LOG_LEVELS)[number];

export type LogFields = Readonly<Record<string, string | number | boolean | undefined>>;

export type LogLine = {
  /** The time on this machine's clock, in epoch milliseconds. */
  readonly time: number;
  readonly level: LogLevel;
  /** A stable, machine-readable name for the event. */
  readonly kind: string;
  /** A human-readable description of the event. It must be understandable without the fields. */
  readonly message: string;
  readonly fields: LogFields;
};

/** The maximum length of a string in a line, in characters. Some messages contain whole documents. */
const TEXT_LENGTH_MAX = 1_000;

/** Truncates a string, because external input can have any length. */
export function truncateForLog(text: string): string {
  return truncateText(text, TEXT_LENGTH_MAX);
}

export function formatTextLogLine({ time, level, message }: LogLine): string {
  const at = new Date(time).toISOString().replace("T", " ").replace(/\.\d+/, "");
  return `${at} ${level.padEnd(5)} ${escapeLine(message)}`;
}

/**
 * Formats a line as JSON. `event` is the line's event name in a command's output. `escapeLine` uses JSON escape sequences, so
 * the line remains valid JSON and is safe to print on a terminal.
 */
export function formatJsonLogLine({ time, level, kind, message, fields }: LogLine, event?: string): string {
  const line = { event, time: new Date(time).toISOString(), level, kind, message, ...fields };
  return escapeLine(JSON.stringify(line));
}
