/** Extends random histories with streams, lists, events and subscribers. */
import { MessageType, type SdkMessage, type ServiceManifest, type StreamWrite } from "@holdfast/protocol";

import type { EventInput, EventRecipient } from "../event-rows.ts";
import type { Invocation } from "../rows.ts";
import { defaultApplySettings } from "../settings.ts";
import { sessionMessage } from "./attempt.ts";
import type { Draws, HistoryTheme } from "./history-theme.ts";
import type { World } from "./test-world.ts";

/** More invocations than these make a history slow without adding coverage. */
const LIVE_MAX = 14;
const ENDED_MAX = 4;
/** Two items of this size fill a page. */
const LARGE = 9_000;
/** Includes the names that the base history sets and clears. */
const LISTS = ["x", "y", "z", "z"];

/** `sliceSize` is the budget of a record. The reference model covers only the default, with which nothing here needs a slice. */
export function streamsHistory(sliceSize = defaultApplySettings.sliceSize): HistoryTheme {
  return {
    step(world, draws) {
      if (world.tables.settings.eventRetentionMs === defaultApplySettings.eventRetentionMs)
        configure(world, draws, sliceSize);
      const kind = draws.below(24);
      if (kind === 0 || world.tables.service("hear") === undefined) subscribe(world, draws);
      else if (kind < 15) sendMessages(world, draws);
      else if (kind < 18) emit(world, draws);
      else if (kind < 20) world.fireDue();
      else if (kind < 21) world.advance(draws.oneOf([1, 100, 400, 1_100]));
      else if (kind < 22) restartOne(world, draws);
      else if (kind < 23 && draws.below(2) === 1) clearByOperator(draws);
      else makeRoom(world, draws);
    },
  };
}

function configure(world: World, draws: Draws, sliceSize: number): void {
  const settings = {
    ...world.tables.settings,
    sliceSize,
    eventRetentionMs: draws.oneOf([5_000, 300, 1_000_000, 0]),
    streamRetentionMs: draws.oneOf([2_000, 1_000_000, 0]),
    streamBytesMax: draws.oneOf([20_000, 100]),
    stateBytesMax: draws.oneOf([100_000, 100_000, 40]),
    journalEntriesMax: draws.oneOf([100, 100, 20]),
  };
  draws.apply({ kind: "engine-started", epoch: world.tables.meta.epoch + 1, settings });
}

/** Deploys the subscribers, with new subscriptions and batch sizes. */
function subscribe(world: World, draws: Draws): void {
  const on = (): string[] => draws.oneOf([["paid"], ["paid", "sent"], ["sent"], []]);
  const cancelOn = (): string[] => draws.oneOf([[], ["seen"], ["paid", "seen"]]);
  const batch = () => ({ size: draws.oneOf([3, 2, 1]), withinMs: draws.oneOf([100, 2_000, 0]) });
  const services: ServiceManifest[] = [
    {
      name: "hear",
      kind: "service",
      handlers: [
        { name: "one", kind: "plain", cancelOn: cancelOn(), on: on() },
        { name: "many", kind: "plain", cancelOn: cancelOn(), on: on(), batch: batch() },
      ],
    },
    {
      name: "tally",
      kind: "object",
      handlers: [
        {
          name: "add",
          kind: "exclusive",
          cancelOn: cancelOn(),
          on: on(),
          ...draws.oneOf([{}, { batch: batch() }]),
        },
      ],
    },
    {
      name: "order",
      kind: "workflow",
      handlers: [{ name: "run", kind: "run", cancelOn: cancelOn(), on: on() }],
    },
  ];
  world.register(services, { url: "http://subscribers", force: true, breaking: true });
}

function rowsWith(
  world: World,
  isMeant: (row: Readonly<Invocation>) => boolean,
): Array<Readonly<Invocation>> {
  const rows = [...world.tables.invocations.all()].map(([, row]) => row);
  return rows.filter(isMeant).sort((a, b) => (a.id < b.id ? -1 : 1));
}

/** Completes and removes invocations, because subscribers would otherwise crowd out those of the base history. */
function makeRoom(world: World, draws: Draws): void {
  const started = rowsWith(world, ({ status, source }) => status === "running" && source.kind === "event");
  for (const { id } of started.slice(draws.below(3)))
    if (world.tables.invocations.get(id)?.status === "running") world.attempt(id).end();
  for (const { id } of rowsWith(world, ({ status }) => status === "completed").slice(ENDED_MAX))
    draws.apply({ kind: "purge", id, journalOnly: false });
}

/** Restarts an invocation that has read a list or is waiting for an event. */
function restartOne(world: World, draws: Draws): void {
  const rows = rowsWith(
    world,
    ({ extras, open }) =>
      extras?.lists !== undefined || [...open.values()].some(({ kind }) => kind === "event"),
  );
  if (rows.length === 0) return;
  const { id } = draws.oneOf(rows);
  const newId = world.idOf({ service: "", handler: "", key: "" }, undefined, "restart");
  draws.apply({ kind: "kill", id });
  draws.apply({ kind: "restart", id, newId, fromCommand: draws.below(6), deployment: undefined });
  world.continueCompletionIds(newId, id);
}

function clearByOperator(draws: Draws): void {
  const kind = draws.below(7);
  const cause = (["operator", "budget", "retention"] as const)[kind - 4];
  const keys = ["streams//log", "streams//chat"];
  const object = { service: kind % 2 === 0 ? "cart" : "lazy", key: "ada", expectedVersion: -1, entries: [] };
  const lists = kind < 2 ? ({ clearsLists: true } as const) : { removedLists: ["z"] };
  draws.apply(
    cause === undefined
      ? { kind: "patch-state", ...object, ...lists }
      : { kind: "trim-streams", keys, cause },
  );
}

function anyEvent(draws: Draws): EventInput {
  const odd = draws.below(30) === 29 ? draws.oneOf([{ name: "no name" }, { scope: "a b" }, { key: "" }]) : {};
  return {
    name: draws.oneOf(["paid", "paid", "sent", "seen"]),
    key: draws.oneOf(["ada", "ada", "ada", "bob"]),
    scope: draws.oneOf([undefined, undefined, undefined, "s"]),
    id: draws.oneOf([undefined, undefined, "e1", "e2"]),
    value: new Uint8Array(draws.below(3)).fill(49 + draws.below(9)),
    ...odd,
  };
}

/** Returns the subscribers and a handler that does not subscribe, or no recipients if the history has enough invocations. */
function recipientsOf(world: World, { name, key, scope }: EventInput): EventRecipient[] {
  if (rowsWith(world, ({ status }) => status !== "completed").length >= LIVE_MAX) return [];
  const handlers = [...(world.tables.subscribers.get(name) ?? []), { service: "mail", handler: "send" }];
  const flow = scope === undefined ? {} : { scope };
  return handlers.map(({ service, handler }) => {
    return { service, handler, id: world.idOf({ service, handler, key, ...flow }, undefined, "event") };
  });
}

function emit(world: World, draws: Draws): void {
  const event = anyEvent(draws);
  draws.apply({ kind: "emit-event", event, recipients: recipientsOf(world, event) });
}

function sendMessages(world: World, draws: Draws): void {
  const running = rowsWith(world, ({ status }) => status === "running");
  if (running.length === 0) {
    world.tryInvoke(draws.oneOf(["cart/ada/add", "flow/bob/run", "mail/send", "lazy/ada/add"]));
    return;
  }
  const row = draws.oneOf(running);
  const childIds: string[] = [];
  const messages = Array.from({ length: 1 + draws.below(3) }, () => {
    const kind = draws.below(10);
    if (kind < 4) return streamMessages(world, draws, row);
    // A plain service has no lists, and a rejected message ends the attempt.
    if (kind < 7 && (row.target.kind !== "plain" || draws.below(10) === 9))
      return [listMessage(world, draws, row)];
    return [eventMessage(world, draws, row, childIds)];
  });
  const { id, attempt } = row;
  draws.apply({
    kind: "attempt-messages",
    id,
    attempt,
    messages: messages.flat().map(sessionMessage),
    childIds,
  });
}

function anyItems(draws: Draws): Uint8Array[] {
  return Array.from({ length: draws.oneOf([1, 1, 2, 3, 0]) }, () =>
    new Uint8Array(draws.oneOf([1, 2, 0, 1, LARGE])).fill(97 + draws.below(26)),
  );
}

function streamMessages(world: World, draws: Draws, { id, open }: Readonly<Invocation>): SdkMessage[] {
  const write: StreamWrite = {
    key: draws.below(40) === 39 ? ".." : draws.oneOf(["log", "log", "chat"]),
    scope: draws.oneOf(["", "", "", "s"]),
    items: anyItems(draws),
    retentionMs: draws.oneOf([0, 0, 0, 1_000, 4_000, Number.MAX_SAFE_INTEGER]),
    ...draws.oneOf([
      { bytesMax: 0 },
      { bytesMax: 0, keepFailed: true },
      { bytesMax: 0 },
      { bytesMax: 30, keepFailed: false },
      { bytesMax: 40_000 },
    ]),
  };
  const steps = [...open].flatMap(([completionId, { kind }]) => (kind === "run" ? [completionId] : []));
  const kind = draws.below(8);
  if (kind < 2) return [{ type: MessageType.WriteStream, ...write }];
  if (kind < 4 || steps.length === 0) {
    const completionId = world.takeCompletionId(id);
    return [
      { type: MessageType.Run, completionId },
      { type: MessageType.StepOutput, completionId, ...write },
    ];
  }
  const completionId = draws.oneOf([...steps, ...steps, 1]);
  if (kind < 6) return [{ type: MessageType.StepOutput, completionId, ...write }];
  if (kind < 7) return [{ type: MessageType.StepStopped, completionId }];
  return [{ type: MessageType.ProposeRunCompletion, completionId, result: { kind: "void" } }];
}

function listMessage(world: World, draws: Draws, { id }: Readonly<Invocation>): SdkMessage {
  const key = draws.oneOf(LISTS);
  const kind = draws.below(8);
  if (kind < 4) return { type: MessageType.AppendList, key, items: anyItems(draws) };
  if (kind < 5) return { type: MessageType.ClearState, key };
  return {
    type: MessageType.ReadList,
    key,
    from: draws.oneOf([0, 0, 1, 3]),
    isFromEnd: draws.below(3) === 2,
    limit: draws.oneOf([Number.MAX_SAFE_INTEGER, 2, 0]),
    cachedFrom: draws.below(2),
    cachedTo: draws.below(4),
    cachedHash: 7,
    completionId: world.takeCompletionId(id),
  };
}

function eventMessage(world: World, draws: Draws, row: Readonly<Invocation>, childIds: string[]): SdkMessage {
  const event = anyEvent(draws);
  const topic = { event: event.name, key: event.key, scope: event.scope ?? "" };
  if (draws.below(3) === 2) {
    childIds.push(JSON.stringify(recipientsOf(world, event)));
    const meta = draws.oneOf([{}, { fingerprint: "f" }]);
    return { type: MessageType.EmitEvent, ...topic, ...meta, id: event.id ?? "", value: event.value };
  }
  const { position } = world.tables.events.log;
  return {
    type: MessageType.RequestEvent,
    ...topic,
    after: draws.oneOf([0, 0, position, Math.max(0, position - 2)]),
    lookBackMs: draws.oneOf([0, 0, 100, 1_000_000]),
    completionId: world.takeCompletionId(row.id),
  };
}
