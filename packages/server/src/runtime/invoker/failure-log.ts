/** Describes the failures of attempts and steps, and reports them to a log. */

import {
  hasUnstoredResult,
  type Invocation,
  nextRetryTime,
  openCommitQuestion,
  type Tables,
} from "@holdfast/engine";
import { ErrorBehavior, type LogEntry, type LogSink, MessageType, redactMessage } from "@holdfast/protocol";

import type { EngineClock } from "../processor/engine-clock.ts";
import type { AttemptSession, RetryableFailure } from "./attempt-session.ts";

/** What an operator should do about a pause. Each host words it for its own interface. */
export type PauseAdvice = "complete-step" | "read-error" | "resolve-commit" | "resume";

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
  /** Set if the invocation is paused. */
  readonly pauseAdvice?: PauseAdvice | undefined;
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

const PAUSE_TEXTS: Readonly<Record<PauseAdvice, (handle: string) => string>> = {
  "complete-step": (handle) =>
    `to continue without repeating the step, call \`await ${handle}.act("complete-step", { value })\``,
  "read-error": (handle) =>
    `to resume, unless the error advises otherwise, call \`await ${handle}.resume()\``,
  "resolve-commit": (handle) =>
    `to answer its question, compare the lost commits in the console, or call \`await ${handle}.act("resolve-commit", { answer })\``,
  resume: (handle) => `to resume, call \`await ${handle}.resume()\``,
};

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
    const { invocation: row, by, attempt, pauseAdvice } = failure;
    // Lost connections are not logged, because every restart of a handler process breaks many of them.
    if (by === "engine") this.#writeReason(failure);
    if (pauseAdvice === undefined) return;
    const text = `paused; ${PAUSE_TEXTS[pauseAdvice](`engine.handle("${row.id}")`)}`;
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
  readonly isDevelopment?: boolean | undefined;
};

/** Only the log of `holdfast dev` may quote payloads. */
function loggedMessage({ isDevelopment }: Options, message: string, code: string): string {
  return isDevelopment === true ? message : redactMessage(message, code);
}

/** Call this after the failure has been applied, because the invocation's status then determines what happens next. */
export function logAttemptFailure(
  options: Options,
  id: string,
  failure: Omit<FailureLogEntry, "invocation" | "nextTryMs" | "pauseAdvice">,
  isPauseRequested = false,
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
  const pauseAdvice = status === "paused" ? choosePauseAdvice(invocation, isPauseRequested) : undefined;
  const message = loggedMessage(options, failure.message, failure.code);
  failureLog?.write({ ...failure, message, invocation, nextTryMs, pauseAdvice });
}

function choosePauseAdvice(invocation: Readonly<Invocation>, isPauseRequested: boolean): PauseAdvice {
  if (openCommitQuestion(invocation) !== undefined) return "resolve-commit";
  if (hasUnstoredResult(invocation)) return "complete-step";
  // If the error itself asked for the pause, resuming can be wrong.
  return isPauseRequested ? "read-error" : "resume";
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
    logAttemptFailure(options, id, { attempt, by, code, message: reason, step }, isPauseRequested);
    return;
  }
  const { completionId, failure, failures: executions, nextDelayMs: nextTryMs } = message;
  const step = invocation?.open.get(completionId)?.detail ?? "";
  if (invocation === undefined) return;
  const failed = { invocation, attempt, by, code: "handler-error", step, executions, nextTryMs } as const;
  options.failureLog?.write({ ...failed, message: loggedMessage(options, failure.message, failed.code) });
}
