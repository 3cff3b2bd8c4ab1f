/**
 * Decides whether a restart gives up the timeout directly after which its handler threw, because a message has arrived since. The
 * restart then omits the timer's result. The timer ends again at once, but follows the message. If the handler has done anything
 * since the timeout, that work belongs to the other path, so the timeout always stays.
 */
import {
  findRetainedEvent,
  ROW_READ_COST,
  type Invocation,
  type PausableWork,
  type Tables,
} from "@holdfast/engine";
import { MessageType } from "@holdfast/protocol";

import { findCooperatively } from "../journal/cooperative-work.ts";
import { hasStepSucceeded, isCancelStep, isStateRead, type Step } from "../journal/journal-step.ts";
import type { RestartPlanContext } from "./step-decisions.ts";

const QUESTION = {
  kind: "expired-timeout",
  reason:
    "the handler failed directly after a timeout, and an event for which it was waiting has arrived since",
  answers: ["rerun"],
  assumed: "keep",
  warning: null,
} as const;

/** Returns the timeout that the restart gives up, if any. `hasLateSignal` is true if the operator has confirmed such a signal. */
export function* planExpiredTimeout(
  tables: Tables,
  { history: { row, work }, cause, horizon, choices }: RestartPlanContext,
  hasLateSignal: boolean,
): PausableWork<Step | undefined> {
  if (cause.kind !== "threw") return undefined;
  const timeout = work.findLast((step) => step.command.type === MessageType.Sleep && hasStepSucceeded(step));
  if (timeout === undefined || timeout.doneAt >= horizon) return undefined;
  if (work.some((step) => step.issuedAt > timeout.doneAt && !isStateRead(step) && !isCancelStep(step)))
    return undefined;
  if (hasLateSignal) return timeout;
  const open = work.filter(({ doneAt }) => doneAt > timeout.doneAt);
  const missed = yield* findCooperatively(open, ROW_READ_COST, (step) => hasEventArrived(tables, row, step));
  const subject = { invocationId: row.id, commandIndex: 0, name: "expired timeout" };
  return missed !== undefined && choices.doubt(subject, QUESTION) === "rerun" ? timeout : undefined;
}

/** Returns true for a wait that has received an event, or would receive one now. */
function hasEventArrived(tables: Tables, row: Readonly<Invocation>, wait: Step): boolean {
  const { command } = wait;
  if (command.type !== MessageType.RequestEvent) return false;
  const topic = { name: command.event, key: command.key, scope: command.scope };
  return hasStepSucceeded(wait) || findRetainedEvent(tables, row, topic, command) !== undefined;
}
