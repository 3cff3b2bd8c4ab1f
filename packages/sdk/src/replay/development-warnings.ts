/** Warns about code that is probably wrong. Most warnings appear only in `holdfast dev` and in the test engine. */
import { isFirstWarning } from "@holdfast/protocol";

import { describeOperation, type DurableOp } from "./durable-operations.ts";
import { logWarning, type LogContext } from "./error-conversion.ts";

/** Returns true if an attempt reports development warnings. Check this before doing any work for a warning. */
export function hasDevelopmentWarnings(
  { start, environment }: LogContext,
  program: { readonly warnings?: boolean | undefined },
): boolean {
  return environment.isDevelopment === true && program.warnings !== false && start.isTrial !== true;
}

export function warnOfLostRaceWait(attempt: LogContext, step: string, wait: DurableOp | undefined): void {
  if (wait === undefined) return;
  const message =
    `step ${JSON.stringify(step)} starts while ${describeOperation(wait)} is still awaited. If that wait lost a Promise.race, ` +
    "it consumes the next message, which is then lost. Use ctx.race([…]) instead.";
  warnOnce(attempt, "pending-wait", message);
}

export function warnOfSwallowedCancellation(attempt: LogContext): void {
  const message =
    'the handler succeeded after a cancellation. To make every cancellation final, set cancellation: "strict" and use ctx.cleanup.';
  warnOnce(attempt, "swallowed-cancellation", message);
}

export function warnOfUnprotectedCleanup(attempt: LogContext): void {
  warnOnce(
    attempt,
    "cleanup",
    'ctx.cleanup can be interrupted in this handler. To protect it, set cancellation: "strict".',
  );
}

/** Returns a suffix for the log entry of a retried step, once for each handler. A retry is normal, so it gets no warning. */
export function takeRetryHint({ start, environment }: LogContext): string {
  return isFirstWarning(environment.process, `${start.service}/${start.handler} retry`)
    ? ". The step is retried. A try/catch around it sees the error only if the step throws a TerminalError, or has a limit such as retry: { attempts: 3 }."
    : "";
}

/** Logs a warning once for each handler, topic and location. `location` is a result of `describeCallSite`. */
export function warnOnce(attempt: LogContext, topic: string, message: string, location?: string): void {
  const { service, handler, isTrial } = attempt.start;
  const prefix = location === undefined ? "" : `${location}: `;
  if (
    isTrial !== true &&
    isFirstWarning(attempt.environment.process, `${service}/${handler} ${prefix}${topic}`)
  )
    logWarning(attempt, `${prefix}${message} If this is intended, set the handler option warnings: false.`);
}
