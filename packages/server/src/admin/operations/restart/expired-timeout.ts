/**
 * Decides whether a restart gives up the timeout after which its handler threw, because a message has arrived since. The restart
 * then omits the timer's result. The timer ends again at once, but follows the message.
 */
import { findRetainedEvent, type Invocation, type Tables } from "@holdfast/engine";
import { MessageType } from "@holdfast/protocol";

import { hasStepSucceeded, isCancelStep, isStateRead, type Step } from "../journal/journal-step.ts";
import type { RestartPlanContext } from "./step-decisions.ts";

const QUESTION = {
  kind: "expired-timeout",
  reason:
    "a message has arrived since the handler's last timeout. If that timeout has caused the error, the handler fails again",
  answers: ["keep", "rerun"],
  assumed: "keep",
  warning: null,
} as const;

/** Returns the timeout that the restart gives up, if any. `hasLateSignal` is true if the operator has confirmed such a signal. */
export function planExpiredTimeout(
  tables: Tables,
  { history: { row, work }, cause, horizon, choices }: RestartPlanContext,
  hasLateSignal: boolean,
): Step | undefined {
  const waits = cause.kind === "threw" ? work.slice(0, cause.end).filter(hasStepSucceeded) : [];
  const timeout = waits.findLast(({ command }) => command.type === MessageType.Sleep);
  if (timeout === undefined || timeout.doneAt >= horizon) return undefined;
  const later = work.filter(
    (step) => step.issuedAt > timeout.doneAt && !isStateRead(step) && !isCancelStep(step),
  );
  if (hasLateSignal && later.length === 0) return timeout;
  // A timeout is a sleep that directly follows its wait. A handler that has waited again may have received the message.
  const wait = work[timeout.index - 1];
  const isLastWait = later.every(({ command }) => command.type !== wait?.command.type);
  const hasMissed =
    wait !== undefined && wait.doneAt > timeout.doneAt && isLastWait && hasEventArrived(tables, row, wait);
  if (!hasLateSignal && !hasMissed) return undefined;
  const subject = { invocationId: row.id, commandIndex: 0, name: "expired timeout" };
  return choices.doubt(subject, QUESTION) === "rerun" ? timeout : undefined;
}

function hasEventArrived(tables: Tables, row: Readonly<Invocation>, { command }: Step): boolean {
  if (command.type !== MessageType.RequestEvent) return false;
  const topic = { name: command.event, key: command.key, scope: command.scope };
  return findRetainedEvent(tables, row, topic, command) !== undefined;
}
