/**
 * Converts the observable state of the model and of the product's tables to named fields, so that they can be compared field
 * by field. A value is either a string or a window, which is a time that the model knows only within bounds.
 */

import {
  documentRowKey,
  splitObjectRowKey,
  timerDueAt,
  type Invocation,
  type InvocationStatus,
  type JournalEntry,
  type BucketRow,
  type LimitRule,
  type ObjectRow,
  type Tables,
  replacementOf,
} from "@holdfast/engine";
import { decodeMessage, MessageType, type JournalMessage } from "@holdfast/protocol";

import { documentRows } from "../../../engine/src/testing/dump-tables.ts";
import { objectName } from "../object-name.ts";
import { messageText, resultText, textOf } from "./formatting.ts";
import { pendingCommands, recordedOn } from "./journal.ts";
import { bucketsOf, inFlightBucketsOf, slotsTakenIn } from "./limit-buckets.ts";
import { ticketsIn } from "./limit-queues.ts";
import { SCOPES, SERVICES } from "./limit-rules.ts";
import { requestOf } from "./links.ts";
import {
  type ModelInvocation,
  type ModelObject,
  type ModelState,
  type ModelTimer,
  type Window,
} from "./model-state.ts";
import { modelPartitionParts, partitionRowParts } from "./partition-view.ts";
import { hasNewerReplacement } from "./replacements.ts";
import { modelScheduleParts, scheduleRowParts } from "./schedule-view.ts";
import { countInFlight } from "./services.ts";
import { topicName } from "./stream-state.ts";
import { modelStreamParts, streamRowParts } from "./stream-view.ts";

/** A scan limit that exceeds the number of buckets in any run. */
const BUCKETS_MAX = 100_000;

export type Fields = ReadonlyMap<string, string | Window>;
/** Maps the name of an entity, such as "invocation inv_1…", to its fields. */
export type View = ReadonlyMap<string, Fields>;

type Parts = Readonly<Record<string, string | number | boolean | Window | undefined>>;

function fields(parts: Parts): Fields {
  const present = Object.entries(parts).filter(([, value]) => value !== undefined);
  return new Map(present.map(([name, value]) => [name, typeof value === "object" ? value : String(value)]));
}

function list(texts: readonly string[]): string {
  return texts.join(", ");
}

function sorted(texts: readonly string[]): string {
  return list([...texts].sort());
}

// -- invocations -----------------------------------------------------------------------------------------------------

/** The product's names for the kinds of open operation. */
const KINDS: ReadonlyMap<number, string> = new Map([
  [MessageType.Run, "run"],
  [MessageType.Sleep, "sleep"],
  [MessageType.Call, "call"],
  [MessageType.GetPromise, "promise"],
  [MessageType.AttachInvocation, "attach"],
  [MessageType.RequestEvent, "event"],
  [MessageType.EndCalls, "end-calls"],
]);

export function viewInvocation(state: ModelState, invocation: ModelInvocation): Fields {
  const { id, status, result, journal, seedId } = invocation;
  const isLive = status !== "completed";
  const open = [...pendingCommands(invocation)].map(([completionId, command]) => {
    const request = requestOf(invocation, completionId);
    if (request?.completionId === completionId) return `${completionId} remote ${request.target} 0`;
    const failures = invocation.stepFailures.get(completionId)?.failures ?? 0;
    return `${completionId} ${KINDS.get(command.type) ?? "?"} ${detailOf(invocation, command, completionId)} ${failures}`;
  });
  const timers = [...state.timers.values()].filter(
    (timer) =>
      timer.id === id &&
      timer.kind !== "sleep" &&
      timer.kind !== "expiry" &&
      timer.kind !== "deadline" &&
      timer.kind !== "ending",
  );
  return fields({
    ...invocationParts({ ...invocation, isLive }),
    ending: invocation.endedAs,
    replaced: hasNewerReplacement(state, invocation) || undefined,
    ...repairParts({ ...invocation, isHeld: state.heldRestarts.includes(id) }, isLive),
    ...restoreParts(isLive ? invocation : { origin: invocation.origin }),
    "restart seed": seedId,
    inherited: JSON.stringify(invocation.inherited),
    queueing: textOf(invocation.queueing),
    result: result === undefined ? undefined : resultText(result),
    "waits for timer": timers[0] === undefined ? undefined : timers[0].due,
    open: sorted(open),
    "recorded on": isLive ? recordedOn(invocation) : undefined,
    "missing replies": isLive ? undefined : invocation.requests.length,
    "next removal": isLive ? undefined : nextExpiry(invocation),
    outcomes:
      journal.length === 0 ? "" : sorted([...(invocation.outcomes ?? [])].map((each) => each.join(" "))),
    ...journalParts(journal.map((entry) => ({ ...entry, text: messageText(entry.message) }))),
  });
}

/** Returns the window for the next retention check. The check may come early if the journal was purged in the meantime. */
function nextExpiry({ journal, journalUntil, keptUntil, isKeyReleased }: ModelInvocation): Window {
  if (isKeyReleased === true) return [journalUntil, journalUntil];
  const first = Math.min(journalUntil, keptUntil);
  return [first, journal.length === 0 ? keptUntil : first];
}

function detailOf(invocation: ModelInvocation, command: JournalMessage, completionId: number): string {
  if (command.type === MessageType.Run) return command.name ?? "";
  if (command.type === MessageType.GetPromise) return command.key;
  if (command.type === MessageType.RequestEvent) return topicName(command.event, command.key, command.scope);
  return invocation.targets.get(completionId) ?? "";
}

export function viewRow(tables: Tables, row: Readonly<Invocation>): Fields {
  const isLive = row.status !== "completed";
  const open = [...row.open].map(
    ([completionId, { kind, detail, failures }]) =>
      `${completionId} ${kind} ${kind === "sleep" ? "" : detail} ${failures}`,
  );
  const due = row.timer === "" ? undefined : timerDueAt(row.timer);
  return fields({
    ...invocationParts({ ...row, isLive, lastFailure: row.lastFailure?.code }),
    ending: row.result?.kind === "value" ? "succeeded" : row.extras?.endedAs,
    replaced: replacementOf(tables, row) !== undefined || undefined,
    ...repairParts(row.extras ?? {}, isLive),
    ...restoreParts(row.extras ?? {}),
    "restart seed": row.seedId,
    inherited: JSON.stringify(row.inherited),
    queueing: textOf(row.extras?.queueing ?? {}),
    result: row.result === undefined ? undefined : resultText(row.result),
    "waits for timer": due === undefined ? undefined : [due, due],
    open: sorted(open),
    "recorded on": isLive ? row.recordedOn : undefined,
    "missing replies": isLive ? undefined : (row.extras?.unconfirmed?.count ?? 0),
    "next removal": isLive ? undefined : [row.nextRemovalAt, row.nextRemovalAt],
    outcomes: sorted(
      (row.extras?.outcomes ?? []).map(
        ({ command, outcome, value = "-" }) => `${command} ${outcome} ${value}`,
      ),
    ),
    ...journalParts(tables.journal(row).map((entry) => ({ ...entry, text: entryText(entry) }))),
  });
}

/** The fields that have the same name in the model and in the product. */
type Common = Pick<
  ModelInvocation,
  | "target"
  | "source"
  | "idempotencyKey"
  | "inputHash"
  | "acceptanceNumber"
  | "attempt"
  | "deployment"
  | "retryCount"
  | "failuresSinceCommand"
  | "restateVersion"
  | "lostAttempts"
  | "lastFailure"
  | "awaiting"
  | "keptUntil"
> & {
  readonly status: InvocationStatus;
  readonly isLive: boolean;
  readonly waiters: Readonly<ModelInvocation["waiters"]>;
};

function invocationParts(known: Common): Parts {
  const { isLive, awaiting } = known;
  return {
    status: known.status,
    target: textOf(known.target),
    source: textOf(known.source),
    "idempotency key": known.idempotencyKey,
    "input hash": known.inputHash,
    "acceptance number": known.acceptanceNumber,
    attempt: known.attempt,
    deployment: known.deployment,
    "restate version": known.restateVersion,
    "counted failures": isLive ? known.retryCount : undefined,
    "failures since command": isLive ? known.failuresSinceCommand : undefined,
    "lost attempts": isLive ? known.lostAttempts : undefined,
    "last failure": isLive ? known.lastFailure : undefined,
    awaiting: awaiting === undefined ? undefined : textOf(awaiting),
    waiters: list(known.waiters.map(({ kind, id, completionId }) => `${kind} of ${id} as ${completionId}`)),
    "kept until": isLive ? undefined : known.keptUntil,
  };
}

type RepairState = Pick<
  ModelInvocation,
  "hasFailedCleanup" | "isContinuation" | "inheritsKey" | "startsAfter" | "seenReplacement"
> & { readonly isHeld?: boolean };

function repairParts(known: RepairState, isLive: boolean): Parts {
  return {
    "failed cleanup": known.hasFailedCleanup,
    continuation: known.isContinuation,
    "inherits key": known.inheritsKey,
    held: known.isHeld === true || undefined,
    "starts after": isLive ? known.startsAfter : undefined,
    "watches replacements": known.seenReplacement !== undefined || undefined,
  };
}

type RestoreState = Partial<Pick<ModelInvocation, "origin" | "commitQuestion" | "commitAnswers">>;

function restoreParts({ origin, commitQuestion, commitAnswers }: RestoreState): Parts {
  return {
    origin: origin && textOf(origin),
    "commit question": commitQuestion && textOf(commitQuestion),
    "commit answers": commitAnswers && textOf(commitAnswers),
  };
}

type EntryView = Pick<JournalEntry, "attempt" | "deployment" | "cause"> & { readonly text: string };

function journalParts(entries: readonly EntryView[]): Parts {
  const parts: Record<string, string> = {};
  for (const [index, { text, attempt, deployment, cause }] of entries.entries())
    parts[`journal[${index}]`] = `${text} of attempt ${attempt} on "${deployment}" because of "${cause}"`;
  return parts;
}

export function entryText({ type, body }: Pick<JournalEntry, "type" | "body">): string {
  return messageText(decodeMessage(type, body));
}

// -- objects, timers, deployments ------------------------------------------------------------------------------------

export function viewObject({ holder, queue, state, version, runId, promises, lists }: ModelObject): Fields {
  const ids = new Map([...lists].map(([name, { id }]) => [name, id]));
  return objectFields({ holder, queue, state, version, runId, promises, lists: ids });
}

export function viewObjectRow(tables: Tables, key: string, row: Readonly<ObjectRow>): Fields {
  const queue: string[] = [];
  for (const [, { id }] of tables.inbox.scan(`${key}\u0000`, `${key}\u0000:`, row.inboxLength + 1))
    queue.push(id);
  return objectFields({ ...row, queue, version: row.stateVersion });
}

function objectFields({
  holder,
  queue,
  state,
  version,
  runId,
  promises,
  lists = new Map(),
}: Omit<ModelObject, "address" | "lists" | "state" | "promises"> &
  Pick<ObjectRow, "lists" | "state" | "promises">): Fields {
  const parts: Record<string, string | undefined> = {
    "lock holder": holder,
    queue: queue.length === 0 ? undefined : list(queue),
    "state version": version === 0 ? undefined : String(version),
    run: runId,
  };
  for (const [name, value] of state) parts[`state ${name}`] = textOf(value);
  for (const [name, id] of lists) parts[`list ${name}`] = String(id);
  for (const [name, { result, waiters }] of promises) {
    if (result !== undefined) parts[`promise ${name}`] = resultText(result);
    if (waiters.length > 0)
      parts[`waiting for promise ${name}`] = list(
        waiters.map((each) => `${each.id} as ${each.completionId}`),
      );
  }
  return fields(parts);
}

function timerView({
  kind,
  id,
  completionId,
  due,
}: Omit<ModelTimer, "kind"> & { readonly kind: string }): [string, Fields] {
  // Include the due time in the name of a "promises" timer. A workflow can have several such timers if its run is removed
  // and its promises are then settled again. A topic has one timer for each event.
  const hasSeveral = kind === "promises" || kind === "event";
  const which =
    kind === "sleep" || kind === "deadline"
      ? ` under ${completionId}`
      : hasSeveral
        ? ` due at ${due[0]}`
        : "";
  return [`${kind} timer of ${id}${which}`, fields({ due })];
}

// -- everything ------------------------------------------------------------------------------------------------------

export function viewPartition(state: ModelState): Fields {
  return fields({ now: state.now, epoch: state.epoch, ...modelPartitionParts(state) });
}

export function viewPartitionRows(tables: Tables): Fields {
  return fields({ now: tables.meta.now, epoch: tables.meta.epoch, ...partitionRowParts(tables) });
}

export function viewModel(state: ModelState): View {
  const view = new Map<string, Fields>();
  view.set("partition", viewPartition(state));
  for (const [id, each] of state.invocations) view.set(`invocation ${id}`, viewInvocation(state, each));
  for (const [name, object] of state.objects) view.set(`object ${name}`, viewObject(object));
  // A stack of tasks is identified by the number of its timer.
  for (const [number, timer] of state.timers)
    view.set(...timerView(timer.kind === "tasks" ? { ...timer, id: String(number) } : timer));
  for (const { id, url, revisions, overrides } of state.deployments.values())
    view.set(`deployment ${id}`, deploymentView(url, revisions, overrides, countInFlight(state, id)));
  for (const [pattern, rule] of state.limitRules) view.set(`limit rule ${pattern}`, ruleView(rule));
  for (const [name, schedule] of state.schedules)
    view.set(`schedule ${name}`, fields(modelScheduleParts(schedule)));
  for (const [name, parts] of modelStreamParts(state)) view.set(name, fields(parts));
  view.set("documents", fields(Object.fromEntries(state.documents)));
  for (const [id, { due }] of state.debts)
    view.set(...timerView({ kind: "rate", id, completionId: 0, due: [due, due] }));
  // A claim at the front of its handler's queue is already counted there through the invocation's own ticket.
  const tickets = ticketsIn(state).filter(
    ({ line, invocation }) => line !== "claims" || !invocation.claim?.holdsSlots,
  );
  const places = tickets.flatMap((ticket) => ticket.places.slice(0, -1));
  const used = [...state.invocations.values()].flatMap((each) => [
    ...bucketsOf(each),
    ...inFlightBucketsOf(each),
  ]);
  for (const bucket of new Set([...places, ...used])) {
    const waiting = places.filter((place) => place === bucket).length;
    view.set(`bucket ${bucket}`, bucketView({ running: slotsTakenIn(state, bucket), waiting }));
  }
  return view;
}

export function viewTables(tables: Tables): View {
  const view = new Map<string, Fields>();
  view.set("partition", viewPartitionRows(tables));
  for (const [id, row] of tables.invocations.all()) view.set(`invocation ${id}`, viewRow(tables, row));
  for (const [key, row] of tables.objects.all()) {
    view.set(`object ${objectName(splitObjectRowKey(key))}`, viewObjectRow(tables, key, row));
  }
  for (const [key, row] of tables.timers.all()) {
    const due = timerDueAt(key);
    const id = row.kind === "promises" ? objectName(splitObjectRowKey(row.id)) : row.id;
    const number = String(Number(key.split("-")[1]));
    view.set(...timerView({ ...row, id: row.kind === "tasks" ? number : id, due: [due, due] }));
  }
  for (const [id, { url, revisions, overrides, live }] of tables.deployments.all())
    view.set(`deployment ${id}`, deploymentView(url, revisions, new Map(Object.entries(overrides)), live));
  for (const [pattern, rule] of tables.limitRules) view.set(`limit rule ${pattern}`, ruleView(rule));
  for (const row of tables.schedules.all())
    view.set(`schedule ${row.name}`, fields(scheduleRowParts(tables, row)));
  for (const [name, parts] of streamRowParts(tables)) view.set(name, fields(parts));
  view.set("documents", fields(documentsIn(tables)));
  for (const top of [SCOPES, SERVICES])
    for (const [bucket, row] of tables.buckets.scan(`${top}/`, `${top}0`, BUCKETS_MAX))
      view.set(`bucket ${bucket}`, bucketView(row));
  return view;
}

function documentsIn(tables: Tables): Record<string, string> {
  const rows = documentRows(tables);
  return Object.fromEntries(rows.map(([key, { text }]) => [key.slice(documentRowKey("").length), text]));
}

function ruleView(rule: LimitRule): Fields {
  return fields({ says: textOf(rule) });
}

function bucketView({ running, waiting }: Pick<BucketRow, "running" | "waiting">): Fields {
  return fields({ running: running || undefined, waiting: waiting || undefined });
}

function deploymentView(
  url: string,
  revisions: Readonly<Record<string, number>>,
  overrides: ReadonlyMap<string, object>,
  live: number,
): Fields {
  const set = [...overrides].map(([service, options]) => `${service}: ${textOf(options)}`).toSorted();
  return fields({ url, revisions: textOf(revisions), overrides: set.join("; "), "live invocations": live });
}
