/**
 * Determines why an invocation failed. The journal contains the failures, but not how the handler interpreted them. If the
 * handler did more work after a failure, that work may have compensated for it (charging a second card) or reversed an
 * earlier step (a refund). Only an operator can tell which.
 */

import type { Work } from "@holdfast/engine";
import { CANCEL_SIGNAL, MessageType, TICKET_USED } from "@holdfast/protocol";

import {
  failureOf,
  hasEffect,
  nameOf,
  UnsafeRestart,
  wasRefused,
  type History,
  type Step,
} from "./history.ts";
import { filter, passOver } from "./pausing.ts";

export type Cause = {
  readonly kind: "stopped" | "cancelled" | "failed" | "threw";
  /** The failures that ended the invocation, in command order. */
  readonly failed: readonly Step[];
  /**
   * The journal position at which the handler learned that it would not succeed, or Infinity if the journal does not show
   * one.
   */
  readonly since: number;
  readonly reason: string;
};

/**
 * A step, handler or event whose name starts or ends with one of these words is treated as a report, which neither compensates for
 * a failure nor reverses a step. docs/concepts/idempotency.md lists the words.
 */
export const REPORT_WORDS = [
  "alert",
  "audit",
  "email",
  "log",
  "mail",
  "notification",
  "notify",
  "report",
  "status",
  "summary",
  "tell",
];

const CANCELLED = 409;

const STOPPED: Cause = {
  kind: "stopped",
  failed: [],
  since: Infinity,
  reason: "the handler was interrupted and resumes where it stopped",
};

/**
 * Returns the cause of the invocation's failure. `work` is the list of commands without the trailing undo steps. `takesAll`
 * means that an operator has confirmed that no later work compensated for a failure or reversed a step. Throws
 * UnsafeRestart.
 */
export function* causeOf(history: History, work: readonly Step[], takesAll: boolean): Work<Cause> {
  const { row, steps, isEndedByHandler, ending, cancels, cancelled } = history;
  // A cancellation that arrived after the handler had failed is not the cause.
  const cancelledAt = cancels.find((at) => at < (ending?.at ?? Infinity)) ?? Infinity;
  const effects = work.filter(hasEffect);
  const deeds = yield* filter(effects, 3, (step) => !onlyTells(step));
  const lastDeedAt = deeds.at(-1)?.issuedAt ?? 0;
  const isStopped =
    !isEndedByHandler &&
    ending === undefined &&
    work.length === steps.length &&
    (cancels.length === 0 || lastDeedAt > cancelledAt);
  if (isStopped) return STOPPED;
  const requireLast = (since: number, what: string): void => {
    const next = deeds.find(({ issuedAt }) => issuedAt > since);
    if (next !== undefined && !takesAll)
      throw new UnsafeRestart(`after ${what}, the handler continued with ${nameOf(next)}`, true);
  };
  // Neither a race loser nor anything that failed after the handler did can be the cause.
  const failures = effects.filter(
    ({ failure, lostAt, index }) =>
      failure !== undefined &&
      failure.message !== TICKET_USED &&
      lostAt === undefined &&
      index < (ending?.index ?? Infinity),
  );
  const failedLater =
    failureOf(row)?.code !== CANCELLED &&
    failures.some(({ issuedAt, doneAt }) => issuedAt > cancelledAt && doneAt > lastDeedAt);
  if (cancelledAt < Infinity && !failedLater) {
    requireLast(cancelledAt, "the cancellation");
    // Calls that were in flight were cancelled along with the invocation.
    const failed = failures.filter(({ issuedAt, doneAt }) => issuedAt < cancelledAt && doneAt > cancelledAt);
    return {
      kind: "cancelled",
      failed,
      since: cancelledAt,
      reason: "the invocation was cancelled and resumes where it stopped",
    };
  }
  const unwanted = yield* filter(
    failures,
    1,
    ({ callee = "", doneAt }) => (cancelled.get(callee)?.issuedAt ?? Infinity) > doneAt,
  );
  const failed = takesAll ? unwanted : lastFailures(effects, unwanted, lastDeedAt);
  yield passOver(work);
  const [first] = failed;
  if (first === undefined) {
    const last = unwanted.at(-1);
    if (last !== undefined) requireLast(last.doneAt, `${nameOf(last)} failed`);
    const end = firstOfEnding(history, work)?.index ?? Infinity;
    const cleanup = deeds.find(({ index }) => index >= end);
    if (cleanup !== undefined && !takesAll)
      throw new UnsafeRestart(`the handler failed and cleaned up with ${nameOf(cleanup)}`, true);
    return {
      kind: "threw",
      failed,
      since: Infinity,
      reason: "the error came from the handler rather than a step",
    };
  }
  const since = failed.reduce((least, { doneAt }) => Math.min(least, doneAt), Infinity);
  const others = failed.length === 1 ? "" : ` and ${failed.length - 1} more`;
  return { kind: "failed", failed, since, reason: `${nameOf(first)}${others} failed` };
}

/**
 * Returns the first of the trailing commands that clean up or end calls. A `finally` block runs before the SDK sees the error, so
 * its cleanup precedes the command that ends the calls.
 */
export function firstOfEnding({ ending }: History, work: readonly Step[]): Step | undefined {
  return work[work.slice(0, ending?.index).findLastIndex(({ command }) => command.isCleanup !== true) + 1];
}

/**
 * Returns the failures after which the handler did no more work. If the handler tried several fallbacks in sequence and each
 * one failed, returns all of them.
 */
function lastFailures(
  effects: readonly Step[],
  failures: readonly Step[],
  lastDeedAt: number,
): readonly Step[] {
  const fatal = new Set(failures.filter(({ doneAt }) => doneAt > lastDeedAt));
  const last = effects.findLastIndex((step) => fatal.has(step));
  const isSequential = effects.every(({ issuedAt }, at) => issuedAt > (effects[at - 1]?.doneAt ?? 0));
  for (let at = isSequential ? last : 0; at > 0; at--) {
    const [before, step] = [effects[at - 1], effects[at]];
    if (before?.failure === undefined || step === undefined || !wasRefused(step)) break;
    fatal.add(before);
  }
  return failures.filter((step) => fatal.has(step));
}

/** Returns true if a command is only a report (see `REPORT_WORDS`), or cancels work that the handler started. */
function onlyTells({ command }: Step): boolean {
  if (command.type === MessageType.SendSignal) return command.index === CANCEL_SIGNAL;
  if (command.isCleanup === true) return false;
  let names: readonly string[] = [];
  if (command.type === MessageType.Run) names = [command.name ?? ""];
  else if (command.type === MessageType.EmitEvent) names = [command.event];
  else if ("handler" in command) names = [command.service, command.handler];
  return names.some((name) => {
    const words: readonly string[] =
      name
        .replaceAll(/(?<=\p{Ll})(?=\p{Lu})/gu, " ")
        .toLowerCase()
        .match(/\p{L}+/gu) ?? [];
    return (
      !words.includes("and") && [words[0], words.at(-1)].some((word) => REPORT_WORDS.includes(word ?? ""))
    );
  });
}
