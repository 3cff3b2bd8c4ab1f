import assert from "node:assert/strict";
import { test } from "node:test";

import { MessageType, type SdkMessage } from "@holdfast/protocol";

import type { TimerRow } from "../rows.ts";
import type { Table } from "../tables/table.ts";
import type { Tables } from "../tables/tables.ts";
import { sessionMessage } from "../testing/attempt.ts";
import { rowsUnder } from "../testing/dump-tables.ts";
import { bytesOf, object } from "../testing/manifest-builders.ts";
import { World } from "../testing/test-world.ts";
import { verifyTables } from "./check-tables.ts";

const CHAT = "streams//chat";

/** Returns stored tables with an open execution, a list, an event, a waiter, a batch and a pending start. */
function tablesInUse(): Tables {
  const handlers = [
    { name: "many", kind: "plain", on: ["paid"], batch: { size: 5, withinMs: 1_000 } },
    { name: "one", kind: "plain", on: ["paid"] },
  ] as const;
  const services = [object("cart", ["add"]), { name: "hear", kind: "service", handlers } as const];
  const world = new World({ services, settings: { sliceSize: 1 } });
  const id = world.invoke("cart/ada/add", { as: "writer" });
  const items = [bytesOf("1")];
  const topic = { event: "sent", key: "", scope: "" };
  const messages: SdkMessage[] = [
    { type: MessageType.Run, completionId: 1 },
    {
      type: MessageType.StepOutput,
      completionId: 1,
      key: "chat",
      scope: "",
      items,
      retentionMs: 0,
      bytesMax: 0,
    },
    { type: MessageType.AppendList, key: "history", items },
    { type: MessageType.RequestEvent, ...topic, after: 0, lookBackMs: 0, completionId: 2 },
  ];
  world.must({
    kind: "attempt-messages",
    id,
    attempt: 1,
    messages: messages.map(sessionMessage),
    childIds: [],
  });
  const recipients = handlers.map(({ name }) => ({ service: "hear", handler: name, id: name }));
  world.must({
    kind: "emit-event",
    event: { name: "paid", key: "", id: "e1", value: bytesOf("1") },
    recipients,
  });
  world.checkpoint();
  assert.deepEqual(verifyTables(world.tables).problems, []);
  return world.tables;
}

function firstKey<Row>(table: Table<Row>, prefix: string): string {
  return rowsUnder(table, prefix)[0]?.[0] ?? assert.fail(`no row under ${prefix}`);
}

function remove<Row>(table: Table<Row>, prefix: string): void {
  table.delete(firstKey(table, prefix));
}

function removeTimer(kind: TimerRow["kind"]): (tables: Tables) => void {
  return ({ timers }) => timers.delete([...timers.all()].find(([, timer]) => timer.kind === kind)?.[0] ?? "");
}

const DAMAGES: ReadonlyArray<readonly [what: string, damage: (tables: Tables) => unknown, problem: RegExp]> =
  [
    ["a missing page", (t) => remove(t.sequences.pages, "pages/"), /has 0 entries in the page/],
    ["a page without a list", (t) => remove(t.sequences.lists, "lists/"), /belongs to no stream or list/],
    ["a missing list", (t) => remove(t.sequences.lists, "lists/"), /is in use, but does not exist/],
    [
      "a wrong reference count",
      (t) => t.sequences.lists.edit(firstKey(t.sequences.lists, "lists/")).references++,
      /has 1 references, expected 2/,
    ],
    [
      "a missing writer",
      (t) => t.sequences.streams.edit(CHAT).writers.clear(),
      /does not list it as a writer/,
    ],
    [
      "an unknown writer",
      (t) => t.sequences.streams.edit(CHAT).writers.set("x", new Map()),
      /lists x as a writer/,
    ],
    [
      "an execution without a step",
      (t) => t.invocations.edit("writer").open.delete(1),
      /step is not running/,
    ],
    ["a timer without a stream", (t) => t.sequences.streams.delete(CHAT), /has a timer, but does not exist/],
    ["a missing event", (t) => remove(t.events.events, "events/"), /has no event at offset 0/],
    ["an ID without an event", (t) => remove(t.events.events, "events/"), /has 1 event IDs, expected 0/],
    ["a missing waiter", (t) => remove(t.events.waiters, "event-waiters/"), /has 0 waiters, expected 1/],
    [
      "a waiter without a wait",
      (t) => t.invocations.edit("writer").open.delete(2),
      /wait of writer that has ended/,
    ],
    [
      "a forgotten delivery",
      (t) => t.events.topics.edit("topics/ sent ").next++,
      /no slice would deliver it/,
    ],
    ["a missing start", (t) => remove(t.events.pending, "pending-events/"), /has no subscriber to start/],
    ...(["stream", "event", "event-starts", "batch"] as const).map(
      (kind) =>
        [`a missing ${kind} timer`, removeTimer(kind), new RegExp(`0 timers of the kind "${kind}"`)] as const,
    ),
  ];

for (const [what, damage, expected] of DAMAGES) {
  test(`the check of the tables reports ${what}`, () => {
    const tables = tablesInUse();
    damage(tables);
    const { problems } = verifyTables(tables);
    assert.match(problems.map(({ problem }) => problem).join("\n"), expected);
  });
}
