/**
 * Logs attempt failures that the engine detects, such as a call to an unregistered service. The handler process does not log
 * these failures, because its own code did not fail.
 */

import type { Invocation } from "@holdfast/engine";
import type { LogEntry, LogSink } from "@holdfast/protocol";

import type { AttemptFailure, FailureListener } from "./attempt-failure.ts";

const PERIOD_MS = 60_000;
/**
 * The maximum number of lines per period. Each reason is logged once per period, regardless of how many invocations it
 * affects.
 */
const LINES_MAX = 100;

export type FailureLogOptions = {
  readonly log: LogSink;
  /** A sentence that explains how to add a missing service to this engine. */
  readonly howToServe: string;
};

export class FailureLog implements FailureListener {
  readonly #options: FailureLogOptions;
  /** A monotonic clock, in milliseconds. */
  readonly #elapsed: () => number;
  readonly #logged = new Set<string>();
  #periodStart = Number.NEGATIVE_INFINITY;

  constructor(options: FailureLogOptions, elapsed: () => number) {
    this.#options = options;
    this.#elapsed = elapsed;
  }

  write(failure: AttemptFailure): void {
    const { invocation: row, by, attempt } = failure;
    // Lost connections are not logged, because every restart of a handler process breaks many of them.
    if (by === "engine") this.#writeReason(failure);
    if (row.status !== "paused") return;
    const text = `paused; to resume, call \`await engine.handle("${row.id}").resume()\``;
    logForInvocation(this.#options.log, row, { level: "error", attempt, message: text });
  }

  #writeReason({ invocation: row, attempt, code, message }: AttemptFailure): void {
    if (!this.#isNew(`${row.target.service}/${row.target.handler} ${message}`)) return;
    const hint = code === "service-not-found" ? `. ${this.#options.howToServe}` : "";
    const text = `attempt ${attempt} failed: ${message}${hint}`;
    logForInvocation(this.#options.log, row, { level: "error", attempt, message: text });
  }

  #isNew(reason: string): boolean {
    const now = this.#elapsed();
    if (now - this.#periodStart >= PERIOD_MS) {
      this.#periodStart = now;
      this.#logged.clear();
    }
    if (this.#logged.has(reason) || this.#logged.size >= LINES_MAX) return false;
    this.#logged.add(reason);
    return true;
  }
}

/** Logs an engine message about an invocation. */
export function logForInvocation(
  log: LogSink,
  { id, target }: Readonly<Invocation>,
  entry: Pick<LogEntry, "level" | "attempt" | "message">,
): void {
  const { service, handler, key } = target;
  try {
    log({ ...entry, fields: undefined, invocationId: id, service, handler, key });
  } catch {
    // The user's log sink threw. That must not affect the engine.
  }
}
