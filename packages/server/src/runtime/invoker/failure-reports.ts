/** Reports the failures of attempts and steps to the failure log. */
import { nextRetryTime, type Tables } from "@holdfast/engine";
import { MessageType } from "@holdfast/protocol";

import type { EngineClock } from "../processor/engine-clock.ts";
import type { AttemptFailure, FailureListener } from "./attempt-failure.ts";
import type { AttemptSession, FailureMessage } from "./attempt-session.ts";

type Options = {
  readonly clock: EngineClock;
  readonly tables: Tables;
  readonly failureLog: FailureListener | undefined;
};

/** Call this after the failure has been applied, because the invocation's status then determines what happens next. */
export function logFailure(
  options: Options,
  id: string,
  failure: Omit<AttemptFailure, "invocation" | "nextTryMs">,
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
  message: FailureMessage,
): void {
  const invocation = options.tables.invocations.get(id);
  const by = "handler";
  if (message.type === MessageType.Error) {
    const code =
      invocation?.events.findLast(({ kind }) => kind === "attempt-failed")?.code ?? "handler-error";
    const { message: reason, relatedCommandName: step = "" } = message;
    logFailure(options, id, { attempt, by, code, message: reason, step });
    return;
  }
  const { completionId, failure, failures: executions, nextDelayMs: nextTryMs } = message;
  const step = invocation?.open.get(completionId)?.detail ?? "";
  if (invocation === undefined) return;
  const failed = { invocation, attempt, by, code: "handler-error", step, executions, nextTryMs } as const;
  options.failureLog?.write({ ...failed, message: failure.message });
}
