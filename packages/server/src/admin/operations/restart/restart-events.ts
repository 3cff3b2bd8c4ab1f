/**
 * Decides about the events that may be responses to undone work. The plan asks only about a wait that is certain to recur with
 * the same key. For any other wait, the engine pauses a repair when it finds such an event. See `event-question.ts`.
 */
import {
  findUnconfirmedEvent,
  firstVisibleEventPosition,
  ROW_READ_COST,
  undoneEventsOf,
  withEventAnswer,
  type Invocation,
  type PausableWork,
  type RestartInheritance,
  type Tables,
  type UndoneEvents,
} from "@holdfast/engine";
import { MessageType } from "@holdfast/protocol";

import { truncateForList } from "../../../base/index.ts";
import type { Step } from "../journal/journal-step.ts";
import { receivedPosition } from "./find-undone-work.ts";
import { askAboutMessage, RECEIVED_EVENT_PREFIX, type MessageAnswer } from "./message-questions.ts";
import type { PlanChoices, RestartAnswers } from "./operator-choices.ts";
import { handlerOf } from "./plan-rows.ts";
import type { RestartQuestionArgs } from "./step-decisions.ts";
import { mayRespondTo, mergeUndoneWork, type UndoneWork } from "./undone-work.ts";

/** The number of periods that an invocation stores. Each restart after an undo adds one. */
const PERIODS_MAX = 8;

export type EventPlanOptions = {
  /** The first repeated step of a restart from the failed step. Every restart asks about the events received after it. */
  readonly repeated?: Step | undefined;
  /** Returns true if the handler issues the command before it receives any new result. */
  readonly isUnchanged: (wait: Step) => boolean;
};

/** Adds the answers to the plan's choices. Returns the answer for each wait that has received an event in question. */
export function* planRestartEvents(
  tables: Tables,
  context: RestartQuestionArgs,
  { repeated, isUnchanged }: EventPlanOptions,
): PausableWork<ReadonlyMap<Step, MessageAnswer>> {
  const { history, choices } = context;
  const { row } = history;
  const { isRepair = false, undoneWork: work } = choices.given;
  if (work === undefined && undoneEventsOf(row) === undefined) return new Map();
  const canSkip = tables.hasBehavior("undoneEvents");
  const periods = periodsOf(row, { ...(work && { undoneWork: work }) });
  // The journal does not list the events that the original never waited for, so the operator can name any event.
  for (const event of canSkip ? [...answeredEvents(choices.given).keys()] : [])
    choices.named({ invocationId: "", commandIndex: -1, name: RECEIVED_EVENT_PREFIX + event });
  const received = new Map<Step, string>();
  for (const wait of history.work) {
    const { command, doneAt } = wait;
    if (command.type !== MessageType.RequestEvent) continue;
    yield ROW_READ_COST;
    const position = receivedPosition(wait);
    const mustAsk = !isRepair && repeated !== undefined && doneAt > repeated.at && doneAt < Infinity;
    const isReceived = mustAsk || (position ?? 0) > (work?.after ?? Infinity);
    if (isReceived) received.set(wait, command.event);
    if (!mustAsk && !isUnchanged(wait) && command.key !== row.target.key) continue;
    const pending = doneAt === Infinity ? findUnconfirmedEvent(tables, row, periods, command) : undefined;
    const cause = isReceived ? work : pending;
    if (cause === undefined) continue;
    const name = RECEIVED_EVENT_PREFIX + command.event;
    const answer = askAboutMessage(context, {
      name,
      commandIndex: repeated?.index ?? 0,
      reason: `event \`${command.event}\` ${mayRespondTo(cause)}`,
      answers: canSkip ? ["keep", "rerun"] : ["keep"],
      assumed: mustAsk ? undefined : "keep",
    });
    // A restart that has only warned leaves the question to a later repair.
    if (mustAsk || isRepair || answer === "rerun")
      choices.extend({ [answer]: [...new Set([...(choices.given[answer] ?? []), name])] });
    // A restart also asks about an event that arrived before the step, but was received after it.
    if (answer === "rerun" && work !== undefined && position !== undefined)
      choices.extend({
        undoneWork: mergeUndoneWork(choices.given.undoneWork, { ...work, after: position - 1 }),
      });
  }
  if (work !== undefined && work.until > work.after) doubtOtherEvents(context, work, canSkip);
  const answers = answeredEvents(canSkip ? choices.given : {});
  const waits = new Map<Step, MessageAnswer>();
  for (const [wait, event] of received) {
    const answer = answers.get(event);
    if (answer !== undefined) waits.set(wait, answer);
  }
  return waits;
}

/** Returns the answers by event name. */
function answeredEvents(choices: PlanChoices): ReadonlyMap<string, MessageAnswer> {
  const answers = new Map<string, MessageAnswer>();
  for (const answer of ["keep", "rerun"] as const)
    for (const name of choices[answer] ?? [])
      if (typeof name === "string" && name.startsWith(RECEIVED_EVENT_PREFIX))
        answers.set(name.slice(RECEIVED_EVENT_PREFIX.length), answer);
  return answers;
}

/** A repair needs no question here, unless its cluster still writes a format in which the engine cannot pause it. */
function doubtOtherEvents(
  { history, choices }: RestartQuestionArgs,
  work: UndoneWork,
  canPause: boolean,
): void {
  if (canPause && choices.given.isRepair === true) return;
  const reason = `if the handler waits for an event that has already arrived, that event ${mayRespondTo(work)}`;
  if (choices.given.isRepair !== true) return choices.table.addWarning(truncateForList(reason));
  const subject = { invocationId: history.row.id, commandIndex: 0, name: "other events" };
  choices.doubt(subject, { kind: "old-signal", reason, answers: ["keep"], assumed: "keep" });
}

/**
 * For a failed callee whose call is issued again. In a repair, the new callee sees the same events, and its caller's periods keep it
 * from receiving those of undone work unasked. Those periods do not cover a callee that was restarted separately.
 */
export function inheritEventPosition(
  tables: Tables,
  { history, choices }: RestartQuestionArgs,
): Pick<RestartInheritance, "eventsAfter"> {
  const { row, work } = history;
  const hasOwnPeriods = row.source.kind === "restart" && undoneEventsOf(row) !== undefined;
  if (choices.given.isRepair === true && tables.hasBehavior("undoneEvents") && !hasOwnPeriods)
    return { eventsAfter: firstVisibleEventPosition(tables, row) };
  if (
    tables.events.log.position > 0 &&
    work.some(({ command }) => command.type === MessageType.RequestEvent)
  ) {
    const handler = handlerOf(history);
    const subject = { invocationId: row.id, commandIndex: 0, name: `earlier events of ${handler}` };
    const reason = `the handler ${handler} is called again, and does not receive the events that have already arrived`;
    choices.doubt(subject, { kind: "old-signal", reason, answers: ["rerun"], assumed: "rerun" });
  }
  return {};
}

/** Returns the periods of the invocation's earlier restarts, followed by that of this plan. */
function periodsOf(row: Readonly<Invocation>, choices: PlanChoices): UndoneEvents["periods"] {
  const periods = [...(undoneEventsOf(row)?.periods ?? [])];
  const { labels = [], after = 0, until = 0 } = choices.undoneWork ?? {};
  if (until > after) {
    // The new period covers the oldest one instead, whose events are then in question again.
    const oldest = periods.length < PERIODS_MAX ? undefined : periods.shift();
    periods.push({ labels, after: Math.min(after, oldest?.after ?? after), until, keep: [], rerun: [] });
  }
  return [...answeredEvents(choices)].reduce<UndoneEvents["periods"]>(
    (answered, [event, answer]) => withEventAnswer(answered, event, answer),
    periods,
  );
}

/** Returns what the new invocation stores. Call this after the callees that it calls again have been planned. */
export function undoneEventsToStore(
  tables: Tables,
  row: Readonly<Invocation>,
  { given }: RestartAnswers,
): UndoneEvents | undefined {
  const periods = tables.hasBehavior("undoneEvents") ? periodsOf(row, given) : [];
  return periods.length === 0 ? undefined : { periods, ...(given.isRepair === true && { asks: true }) };
}
