/** Waits for the aborted step functions of an invocation, so that their effects cannot land after the work that follows. */
import type { Environment, Timers } from "./environment.ts";
import { logWarning, type LogContext } from "./error-conversion.ts";
import { isStepRunning, whenStepsFinished, type StepExecution } from "./step-executions.ts";

/** How long the wait lasts in real time if the clock is virtual, because a test may await the outcome without advancing it. */
const REAL_WAIT_MS = 1_000;

type Attempt = LogContext & { readonly group: string };

/** Returns the aborted executions in this process whose `stopTimeout` has not passed. */
export function abortedExecutions({ environment, group, start }: Attempt): readonly StepExecution[] {
  const now = environment.elapsed();
  return environment.left
    .of(group)
    .filter((one) => one.invocationId === start.invocationId && isStepRunning(one) && one.blocksUntil > now);
}

/** Calls `callback` when the functions have returned or their time is up. Returns a function that cancels the callback. */
export function whenStepsStopped(
  attempt: Attempt,
  executions: readonly StepExecution[],
  callback: () => void,
): () => void {
  const { environment } = attempt;
  const until = executions.reduce((latest, { blocksUntil }) => Math.max(latest, blocksUntil), 0);
  return whenStepsFinished(
    executions,
    Math.max(0, until - environment.elapsed()),
    selectTimers(environment),
    () => {
      const late = executions.filter((one) => isStepRunning(one) && one.blocksUntil > 0);
      for (const execution of late) execution.blocksUntil = 0;
      if (late.length > 0)
        logWarning(
          attempt,
          "continuing while an aborted step is still running. Pass the step's `signal` to the functions that it calls, or set the `stopTimeout` option",
        );
      callback();
    },
  );
}

function selectTimers({ timers, trialTimers }: Environment): Timers {
  if (timers === trialTimers) return timers;
  return {
    set(ms, callback) {
      const stops = [timers.set(ms, callback), trialTimers.set(REAL_WAIT_MS, callback)];
      return () => stops.forEach((stop) => stop());
    },
  };
}
