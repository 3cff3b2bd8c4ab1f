/** The server's diagnostic log. For the log of records, see `PartitionLog`. */

import { HoldfastError, maskMessageValues } from "@holdfast/protocol";

import { truncateForLog, LOG_LEVELS, type LogFields, type LogLevel, type LogLine } from "./log-line.ts";
import { LogRepeatFilter } from "./repeat-filter.ts";

/** The group for lines that are never suppressed as repeats. */
export const UNSUPPRESSED_LOG_GROUP = "";

export class ServerLog {
  readonly #levels: ReadonlySet<LogLevel>;
  readonly #write: (line: LogLine) => void;
  readonly #repeats: LogRepeatFilter;

  /** `level` is the least severe level that is written. */
  constructor(level: LogLevel, write: (line: LogLine) => void) {
    this.#levels = new Set(LOG_LEVELS.slice(0, LOG_LEVELS.indexOf(level) + 1));
    this.#write = write;
    this.#repeats = new LogRepeatFilter(write);
  }

  /**
   * Writes a line. Lines with the same `group` and partition count as repeats. The default group is the message without ids and
   * values.
   */
  write(
    level: LogLevel,
    kind: string,
    message: string,
    fields: LogFields = {},
    group: string = maskMessageValues(message),
  ): void {
    if (!this.#levels.has(level)) return;
    const formatted: Record<string, LogFields[string]> = {};
    for (const [name, value] of Object.entries(fields))
      formatted[name] = typeof value === "string" ? truncateForLog(value) : value;
    const line = { time: Date.now(), level, kind, message: truncateForLog(message), fields: formatted };
    if (group === UNSUPPRESSED_LOG_GROUP) this.#write(line);
    else this.#repeats.take(line, `${kind} ${fields["partition"] ?? ""} ${group}`);
  }

  readonly warn = (message: string): void => this.write("warn", "warning", message);

  /** Logs an internal server error. */
  readonly internalError = (error: unknown): void => {
    if (error instanceof HoldfastError && error.code === "document-unreadable")
      return this.write("error", error.code, `${error.message}. ${error.hint}`);
    const { message, stack } = error instanceof Error ? error : { message: String(error), stack: undefined };
    this.write(
      "error",
      "defect",
      `Internal error while handling a request: ${stack ?? message}`,
      {},
      maskMessageValues(message),
    );
  };

  /** Writes the pending counts of suppressed lines. */
  close(): void {
    this.#repeats.close();
  }
}
