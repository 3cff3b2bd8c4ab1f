/** Describes the failures of attempts and steps, and reports them to a log. */

import { hasUnstoredResult, type Invocation, nextRetryTime, type Tables } from "@holdfast/engine";
import { ErrorBehavior, type LogEntry, type LogSink, MessageType } from "@holdfast/protocol";

import type { EngineClock } from "../processor/engine-clock.ts";
import type { AttemptSession, RetryableFailure } from "./attempt-session.ts";

export type FailureLogEntry = {
  readonly invocation: Readonly<Invocation>;
  readonly attempt: number;
  /**
   * Where the failure was detected: in the handler's process, which also logs it; on the connection to that process; or in
   * the engine, for example because the handler called a service that is not registered.
   */
  readonly by: "handler" | "connection" | "engine";
  /** A code from the error catalog, or "handler-error". */
  readonly code: string;
  readonly message: string;
  /** The step that failed, or "" if the failure was not in a step. */
  readonly step: string;
  /** The number of times that the step has failed, if it is retried within the attempt. */
  readonly executions?: number;
  /** True if the error itself asked for a pause. Resuming can then be wrong, so only its message gives advice. */
  readonly isPauseRequested?: boolean;
  /** The time until the next retry, in ms. Undefined if the invocation is paused or has completed and will not be retried. */
  readonly nextTryMs: number | undefined;
};

export interface AttemptFailureSink {
  write(failure: FailureLogEntry): void;
}

const PERIOD_MS = 60_000;
/**
 * The maximum number of lines per period. Each reason is logged once per period, regardless of how many invocations it
 * affects.
 */
const LINES_MAX = 100;

export type AttemptFailureLogOptions = {
  readonly log: LogSink;
  readonly howToServe: string;
};

/**
 * Logs attempt failures that the engine detects, such as a call to an unregistered service. The handler process does not log
 * these failures, because its own code did not fail.
 */
export class AttemptFailureLog implements AttemptFailureSink {
  readonly #options: AttemptFailureLogOptions;
  /** A monotonic clock, in milliseconds. */
  readonly #elapsed: () => number;
  readonly #logged = new Set<string>();
  #periodStart = Number.NEGATIVE_INFINITY;

  constructor(options: AttemptFailureLogOptions, elapsed: () => number) {
    this.#options = options;
    this.#elapsed = elapsed;
  }

  write(failure: FailureLogEntry): void {
    const { invocation: row, by, attempt } = failure;
    // Lost connections are not logged, because every restart of a handler process breaks many of them.
    if (by === "engine") this.#writeReason(failure);
    if (row.status !== "paused") return;
    const text = hasUnstoredResult(row)
      ? `paused; to continue without repeating the step, call \`await engine.handle("${row.id}").act("complete-step", { value })\``
      : `paused; to resume, unless the error advises otherwise, call \`await engine.handle("${row.id}").resume()\``;
    logInvocationEntry(this.#options.log, row, { level: "error", attempt, message: text });
  }

  #writeReason({ invocation: row, attempt, code, message }: FailureLogEntry): void {
    if (!this.#isNew(`${row.target.service}/${row.target.handler} ${message}`)) return;
    const hint = code === "service-not-found" ? `. ${this.#options.howToServe}` : "";
    const text = `attempt ${attempt} failed: ${message}${hint}`;
    logInvocationEntry(this.#options.log, row, { level: "error", attempt, message: text });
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

export function logInvocationEntry(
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

type Options = {
  readonly clock: EngineClock;
  readonly tables: Tables;
  readonly failureLog: AttemptFailureSink | undefined;
};

/** Call this after the failure has been applied, because the invocation's status then determines what happens next. */
export function logAttemptFailure(
  options: Options,
  id: string,
  failure: Omit<FailureLogEntry, "invocation" | "nextTryMs">,
): void {
  const { failureLog, tables, clock } = options;
  const invocation = failureLog === undefined ? undefined : tables.invocations.get(id);
  if (invocation === undefined) return;
  const { status } = invocation;
  const isOver = status === "paused" || status === "completed";
  const nextTryMs = isOver
    ? undefined
    : status === "backing-off"
      ? Math.max(0, nextRetryTime(tables, invocation) - clock.now())
      : 0;
  failureLog?.write({ ...failure, invocation, nextTryMs });
}

export function logHandlerFailure(
  options: Options,
  { id, attempt }: AttemptSession,
  message: RetryableFailure,
): void {
  const invocation = options.tables.invocations.get(id);
  const by = "handler";
  if (message.type === MessageType.Error) {
    const code =
      invocation?.events.findLast(({ kind }) => kind === "attempt-failed")?.code ?? "handler-error";
    const { message: reason, relatedCommandName: step = "" } = message;
    const isPauseRequested = message.behavior === ErrorBehavior.Pause;
    logAttemptFailure(options, id, { attempt, by, code, message: reason, step, isPauseRequested });
    return;
  }
  const { completionId, failure, failures: executions, nextDelayMs: nextTryMs } = message;
  const step = invocation?.open.get(completionId)?.detail ?? "";
  if (invocation === undefined) return;
  const failed = { invocation, attempt, by, code: "handler-error", step, executions, nextTryMs } as const;
  options.failureLog?.write({ ...failed, message: failure.message });
}
