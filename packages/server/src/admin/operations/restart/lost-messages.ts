/**
 * A callee that its caller's restart calls again is a new invocation. It has new awakeable IDs and no signals, and sees only the events
 * that follow its creation. Only a restart of the callee itself keeps its messages.
 */
import { ROW_READ_COST, type PausableWork, type Tables } from "@holdfast/engine";
import { MessageType } from "@holdfast/protocol";

import { UnsafeRestart } from "../journal/command-history.ts";
import { findCooperatively } from "../journal/cooperative-work.ts";
import type { Step } from "../journal/journal-step.ts";
import { hasEventArrived } from "./expired-timeout.ts";
import { handlerOf } from "./plan-rows.ts";
import type { RestartDecisions } from "./restart-messages.ts";

/** Returns true if an event has arrived for one of the callee's waits, and the operator has not discarded it. */
export function* hasEarlierEvents(
  tables: Tables,
  { history: { row, work }, messages }: RestartDecisions,
): PausableWork<boolean> {
  const waits = work.filter(({ command }) => command.type === MessageType.RequestEvent);
  const isKept = (wait: Step): boolean =>
    messages.waits.get(wait) !== "rerun" && hasEventArrived(tables, row, wait);
  return (yield* findCooperatively(waits, ROW_READ_COST, isKept)) !== undefined;
}

/** Throws if the operator wants to keep the messages. A repair then offers to restart the callee first. */
export function doubtLostMessages({ history, choices }: RestartDecisions): void {
  const [{ id }, handler] = [history.row, handlerOf(history)];
  const subject = { invocationId: id, commandIndex: 0, name: `messages of ${handler}` };
  const reason = `a new call to ${handler} would lose the events, signals and awakeable IDs of the failed one`;
  const doubt = { kind: "lost-messages", reason, answers: ["keep", "rerun"], assumed: "rerun" } as const;
  if (choices.doubt(subject, doubt) === "keep")
    throw new UnsafeRestart(`${handler} keeps its messages only if you restart ${id} first`, id);
}
