/** Finds why a failed invocation gave up. The journal has the failures, but not which of them the handler could live with. */
import { MessageType, type Failure } from "@holdfast/protocol";

import {
  failureOf,
  hasEffect,
  hasSucceeded,
  nameOf,
  wasRefused,
  type History,
  type Step,
} from "./history.ts";

export type Cause = {
  readonly kind: "stopped" | "cancelled" | "failed" | "threw";
  /** The failures that ended it, in the order of their commands. */
  readonly failed: readonly Step[];
  /** From this position on the handler knew that it would not succeed. Infinity if the journal does not tell. */
  readonly since: number;
  readonly reason: string;
};

const CANCELLED = 409;

/** `work`: the commands without the undo steps at the end. */
export function causeOf(history: History, work: readonly Step[]): Cause {
  const { row, steps, isEndedByHandler, cancels, cancelled } = history;
  const end = failureOf(row);
  const effects = work.filter(hasEffect);
  const [cancelledAt = Infinity] = cancels;
  const wentOn = effects.filter(({ issuedAt }) => issuedAt > cancelledAt);
  if (!isEndedByHandler && work.length === steps.length && (cancels.length === 0 || wentOn.length > 0)) {
    const reason = "its handler was stopped, and goes on where it was";
    return { kind: "stopped", failed: [], since: Infinity, reason };
  }
  const failures = effects.filter(({ failure }) => failure !== undefined);
  const failedLater = end?.code !== CANCELLED && wentOn.some(({ failure }) => carries(end, failure));
  if (cancels.length > 0 && !failedLater) {
    // What it had called was cancelled with it.
    const failed = failures.filter(({ issuedAt, doneAt }) => issuedAt < cancelledAt && doneAt > cancelledAt);
    return {
      kind: "cancelled",
      failed,
      since: cancelledAt,
      reason: "it was cancelled, and goes on where it was",
    };
  }
  const unwanted = failures.filter(
    ({ callee = "", doneAt }) => (cancelled.get(callee)?.issuedAt ?? Infinity) > doneAt,
  );
  const failed = fatalFailures(effects, unwanted, end);
  const [first] = failed;
  if (first === undefined)
    return {
      kind: "threw",
      failed,
      since: Infinity,
      reason: "the handler itself ended it, not a failed step",
    };
  const since = failed.reduce((least, { doneAt }) => Math.min(least, doneAt), Infinity);
  const others = failed.length === 1 ? "" : ` and ${failed.length - 1} more`;
  return { kind: "failed", failed, since, reason: `${nameOf(first)}${others} failed` };
}

/** A failure after which the handler did something else may have been made up for, so that repeating it would do the work twice. */
function fatalFailures(
  effects: readonly Step[],
  failures: readonly Step[],
  end: Failure | undefined,
): readonly Step[] {
  const thrown = failures.findLast(({ failure }) => carries(end, failure));
  const last = thrown ?? failures.toSorted((a, b) => a.doneAt - b.doneAt).at(-1);
  if (last === undefined) return [];
  const isLoop = thrown === undefined && isInLoop(effects, last);
  const isFinal = effects.every(({ issuedAt }) => issuedAt < last.doneAt);
  if (thrown === undefined && !isFinal && !isLoop && !ranBesideOthers(effects, last)) return [];
  // Failures that came after the last thing that the handler began belong together, as those of one `Promise.allSettled` do.
  const begunAt = effects.findLast(({ issuedAt }) => issuedAt < last.doneAt)?.issuedAt ?? 0;
  const lastSuccesses = new Map(effects.filter(hasSucceeded).map((step) => [nameOf(step), step.issuedAt]));
  const fatal = new Set(
    failures.filter((step) => {
      if (step.issuedAt > last.doneAt) return false;
      if (step.doneAt > begunAt) return true;
      const isMadeUpFor = (lastSuccesses.get(nameOf(step)) ?? 0) > step.doneAt;
      return isLoop && step.command.callSite === last.command.callSite && !isMadeUpFor;
    }),
  );
  // Alternatives that were all refused: the first of them is tried again.
  for (let at = effects.indexOf(last); at > 0; at--) {
    const [before, step] = [effects[at - 1], effects[at]];
    if (before?.failure === undefined || step === undefined || !wasRefused(step)) break;
    fatal.add(before);
  }
  return failures.filter((step) => fatal.has(step));
}

/** True if the invocation ended with this failure, or with an error that quotes it or has it as its cause. */
function carries(end: Failure | undefined, failure: Failure | undefined): boolean {
  if (end === undefined || failure === undefined) return false;
  if (end.message === failure.message) return true;
  const cause = end.metadata?.find(([name]) => name === "holdfast.cause")?.[1] ?? "";
  const quoted = JSON.stringify(failure.message);
  return failure.message !== "" && (end.message.includes(`: ${failure.message}`) || cause.includes(quoted));
}

function ranBesideOthers(effects: readonly Step[], step: Step): boolean {
  const isWork = ({ command }: Step): boolean =>
    command.type === MessageType.Run || command.type === MessageType.Call;
  return effects.some(
    (other) =>
      other !== step && isWork(other) && other.issuedAt < step.doneAt && step.issuedAt < other.doneAt,
  );
}

/** A loop over items succeeds several times at one line of code. A loop over alternatives ends with its first success. */
function isInLoop(effects: readonly Step[], { command: { callSite } }: Step): boolean {
  if (callSite === undefined) return false;
  return effects.filter((step) => step.command.callSite === callSite && hasSucceeded(step)).length > 1;
}
