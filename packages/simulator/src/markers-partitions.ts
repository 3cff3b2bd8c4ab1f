/** Markers for the events and the scheduled runs that cross partitions. Only their themes must reach them. */

import {
  decodePartitionMessage,
  findRetainedEvent,
  type PartitionMessage,
  type Tables,
} from "@holdfast/engine";
import { decodeValue, MessageType } from "@holdfast/protocol";

import type { InvocationHistory } from "./invariants/durable-state.ts";
import { messageOf } from "./invariants/entries.ts";
import type { MarkerPredicate } from "./markers-records.ts";
import type { Program } from "./programs/program.ts";

type Matches = (message: PartitionMessage) => boolean;

const isEmit: Matches = ({ kind }) => kind === "emit";
const isEvent: Matches = ({ kind }) => kind === "event";
const isSubscriber: Matches = (message) => message.kind === "invoke" && message.source.kind === "event";
const isRun: Matches = (message) => message.kind === "invoke" && message.source.kind === "schedule";
const isReport: Matches = ({ kind }) => kind === "run-report";

function receives(matches: Matches): MarkerPredicate {
  return ({ received }) => received.some(matches);
}

/** A late batch repeats a message that has already been applied. */
function repeats(matches: Matches): MarkerPredicate {
  return ({ record: { body }, outcome, received }) =>
    body.kind === "receive" &&
    outcome.ok &&
    received.length === 0 &&
    body.messages.some(({ bytes }) => matches(decodePartitionMessage(bytes)));
}

/** A partition restarts with the message in an outbox. */
function recovers(matches: Matches): MarkerPredicate {
  return ({ record: { body } }, { partitions }) =>
    body.kind === "engine-started" &&
    partitions.others.some((to) => {
      const { head, tail } = partitions.link(to);
      const outbox = Array.from({ length: tail - head }, (_, index) => partitions.message(to, head + index));
      return outbox.some((bytes) => matches(decodePartitionMessage(bytes)));
    });
}

/** Returns true if a callee's program starts with a wait that a retained event will complete. */
function hasAwaitedEvent(
  { id, source, target, entries: [first] }: InvocationHistory,
  tables: Tables,
): boolean {
  const row = tables.invocations.get(id);
  if (source.kind !== "invocation" || target.service !== "flow" || row === undefined || first === undefined)
    return false;
  const input = messageOf(first);
  const wait =
    input.type === MessageType.Input
      ? (decodeValue(input.value) as Partial<Program> | undefined)?.body?.[0]
      : undefined;
  return (
    wait?.kind === "wait-for" &&
    findRetainedEvent(tables, row, wait, { after: 0, lookBackMs: 0 }) !== undefined
  );
}

export const REMOTE_EVENT_MARKERS: Readonly<Record<string, MarkerPredicate>> = {
  "events: partition 0 received a handler's event": receives(isEmit),
  "events: partition 0 dropped a duplicate from another partition": ({ received, sent }) =>
    received.filter(isEmit).length > sent.filter(({ to, message }) => to === 1 && isEvent(message)).length,
  "events: an event completed a wait in another partition": ({ received, appended }) =>
    received.some(isEvent) && appended.some(({ entry }) => entry.type === MessageType.RequestEventCompletion),
  "events: an event overtook the call that waits for it": ({ received, created }, tables) =>
    received.length > 0 &&
    !received.some((message) => isEvent(message) || isEmit(message)) &&
    created.some((callee) => hasAwaitedEvent(callee, tables)),
  "events: a subscriber started in another partition": receives(isSubscriber),
  "events: a batch started in another partition": ({ received, created }) =>
    received.some(isSubscriber) && created.some(({ target }) => target.handler === "many"),
  "events: a late batch repeated a handler's event": repeats(isEmit),
  "events: a late batch repeated an accepted event": repeats(isEvent),
  "events: a partition restarted with a handler's event in its outbox": recovers(isEmit),
  "events: partition 0 restarted with an accepted event in an outbox": recovers(isEvent),
};

export const REMOTE_SCHEDULE_MARKERS: Readonly<Record<string, MarkerPredicate>> = {
  "schedules: a run started in another partition": receives(isRun),
  "schedules: a report released a waiting occurrence": ({ received }, { schedules }) =>
    received.some(isReport) &&
    [...schedules.all()].some(({ running, waiting }) => running.length === 0 && waiting.length > 0),
  "schedules: a run was cancelled in another partition": receives(
    (message) => message.kind === "stop-run" && message.how === "cancel",
  ),
  "schedules: a run was killed in another partition": receives(
    (message) => message.kind === "stop-run" && message.how === "kill",
  ),
  "schedules: an occurrence was due before the previous run had been reported": (
    { record: { body } },
    { schedules },
  ) =>
    body.kind === "schedules-due" &&
    [...schedules.all()].some(
      ({ running, waiting }) => waiting.length > 0 && running.some(({ isSent }) => isSent),
    ),
  "schedules: a backfill was requested before a run had been reported": (
    { record: { body }, sent },
    { schedules },
  ) =>
    body.kind === "change-schedule" &&
    body.change.op === "backfill" &&
    (schedules.get(body.name)?.running.filter(({ isSent }) => isSent).length ?? 0) >
      sent.filter(({ message }) => isRun(message)).length,
  "schedules: a late batch repeated a run": repeats(isRun),
  "schedules: a late batch repeated a report": repeats(isReport),
  "schedules: partition 0 restarted with a run in an outbox": recovers(isRun),
  "schedules: a partition restarted with a report in its outbox": recovers(isReport),
};
