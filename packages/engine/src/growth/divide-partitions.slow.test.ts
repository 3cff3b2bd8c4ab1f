import assert from "node:assert/strict";
import { test } from "node:test";

import { CANCEL_SIGNAL_INDEX, MessageType } from "@holdfast/protocol";
import * as fc from "fast-check";

import { verifyTables } from "../check/check-tables.ts";
import { BinaryWriter } from "../codec/binary.ts";
import { decodeRecords, encodeRecord } from "../codec/record-codec.ts";
import type { LogRecord, RecordBody } from "../log-record.ts";
import {
  evenLayout,
  partitionOfId,
  routeToPartition,
  callRoutingKey,
  type PartitionLayout,
} from "../partition-placement.ts";
import { isContinuationTimer } from "../rules/core/work-budget.ts";
import { pendingPermitRecounts } from "../rules/dispatch/partition-permit-exchange.ts";
import { StateMachine } from "../state-machine.ts";
import { splitObjectRowKey, Tables, timerDueAt } from "../tables/tables.ts";
import { differences, dumpTables, rowsUnder } from "../testing/dump-tables.ts";
import { growInMemory, type OldPartition } from "../testing/grow-in-memory.ts";
import { inFlightHistory } from "../testing/in-flight-history.ts";
import { object, service } from "../testing/manifest-builders.ts";
import { MemoryRows } from "../testing/memory-rows.ts";
import { playHistory } from "../testing/random-history.ts";
import { ratesHistory } from "../testing/rates-history.ts";
import { streamsHistory } from "../testing/streams-history.ts";
import { World } from "../testing/test-world.ts";
import { checkpointWrites } from "./quiesced-rows.ts";

type Grown = { readonly layout: PartitionLayout; readonly sources: readonly OldPartition[] };

function grow({ layout, sources }: Grown, count: number): Grown {
  const stores = Array.from({ length: count }, () => new MemoryRows());
  return {
    layout: growInMemory(layout, sources, stores),
    sources: stores.map((rows) => ({ rows, records: [] })),
  };
}

function load({ rows, records }: OldPartition): StateMachine {
  const partition = new StateMachine(new Tables(rows));
  for (const record of records as LogRecord[]) partition.apply(record);
  return partition;
}

/** Returns the first part of a random history, with a checkpoint in its middle. */
function oldPartition(numbers: readonly number[], theme: number, sliceSize: number): OldPartition {
  const writer = new BinaryWriter();
  const applied = (record: LogRecord): void => encodeRecord(writer, record);
  const options = { monitored: false, settings: { sliceSize, attemptsMax: sliceSize }, watcher: { applied } };
  playHistory(numbers, options, [undefined, ratesHistory, streamsHistory(sliceSize), inFlightHistory][theme]);
  const records = decodeRecords(writer.take());
  const [middle, end] = [0.3, 0.7].map((share) => Math.ceil(records.length * share));
  const rows = new MemoryRows();
  rows.commit(checkpointWrites(load({ rows, records: records.slice(0, middle) }).tables));
  const source = { rows, records: records.slice(middle, end) };
  // Growth rejects the rules that group calls. The calls that they have grouped remain.
  const changes = [...load(source).tables.limitRules.values()]
    .filter(({ pattern, queueing }) => pattern.startsWith("handler:") && queueing !== undefined)
    .map(({ pattern }) => ({ pattern, rule: undefined, expectedVersion: -1 }));
  if (changes.length > 0) source.records.push({ at: 0, body: { kind: "change-limit-rules", changes } });
  return source;
}

function assertKept(before: Tables, { layout, sources }: Grown): void {
  const all = sources.map((source) => load(source).tables);
  for (const [id, row] of before.invocations.all()) {
    const tables = all[partitionOfId(layout, id)];
    const kept = tables?.invocations.get(id);
    // A pending cancellation can complete an invocation, which may have no retention.
    if (kept === undefined) assert.notEqual(row.status, "completed");
    else if (kept.journalLength > 0)
      assert.deepEqual(tables.journal(kept, row.journalLength), before.journal(row));
    if (kept === undefined)
      assert.ok(Array.from(before.tasks.all()).length > 0 || before.deadlocks.hasSearches, `${id} is lost`);
    assert.ok(all.every((other) => other === tables || other.invocations.get(id) === undefined));
  }
  for (const [key, { state }] of before.objects.all()) {
    const { objects } = all[routeToPartition(layout, callRoutingKey(layout, splitObjectRowKey(key)))];
    assert.deepEqual(objects.get(key)?.state ?? new Map(), state);
  }
  const events = ({ events: { events: table } }: Tables) => rowsUnder(table, "events/");
  for (const tables of all) {
    assert.deepEqual(events(tables), events(before));
    for (const [id, { live }] of tables.deployments.all()) {
      const rows = [...tables.invocations.all()];
      assert.equal(
        live,
        rows.filter(([, row]) => row.deployment === id && row.status !== "completed").length,
      );
    }
  }
}

/** Kills invocations one by one, and asserts that every waiting one gets its turn. Returns early after `kills` of them. */
function finish({ layout, sources }: Grown, kills: number, removed: readonly string[] = []): Grown {
  const partitions = sources.map(load);
  const logs = sources.map((): LogRecord[] => []);
  const apply = (number: number, body: RecordBody): void => {
    const record = { at: partitions[number].tables.meta.now, body };
    logs[number].push(record);
    partitions[number].apply(record);
    assert.deepEqual(verifyTables(partitions[number].tables).problems, []);
  };
  const step = (number: number): boolean => {
    const { timers, meta, partitions: links } = partitions[number].tables;
    for (const record of pendingPermitRecounts(partitions[number].tables)) apply(number, record);
    const keys = [...timers.all()].filter(
      ([key, { kind }]) => (isContinuationTimer(kind) || kind === "expiry") && timerDueAt(key) <= meta.now,
    );
    if (keys.length > 0) apply(number, { kind: "timers-fired", keys: keys.map(([key]) => key) });
    const sender = links.others.find(
      (from) => partitions[from].tables.partitions.link(number).tail > links.link(from).received + 1,
    );
    if (sender === undefined) return keys.length > 0;
    const first = links.link(sender).received + 1;
    const messages = [{ bytes: partitions[sender].tables.partitions.message(number, first) }];
    apply(number, { kind: "receive", from: sender, first, messages, acknowledged: 0 });
    return true;
  };
  for (const [number, { tables }] of partitions.entries())
    apply(number, { kind: "engine-started", epoch: 2, settings: tables.settings });
  const patterns = kills === Infinity ? [...partitions[0].tables.limitRules.keys()] : removed;
  const changes = patterns.map((pattern) => ({ pattern, rule: undefined, expectedVersion: -1 }));
  if (patterns.length > 0) apply(0, { kind: "change-limit-rules", changes });
  const settle = (): void => {
    while (partitions.map((_, number) => step(number)).includes(true));
  };
  settle();
  for (let killed = 0; killed < kills; killed++) {
    settle();
    const live = partitions
      .flatMap(({ tables }) => [...tables.invocations.all()])
      .filter(([, row]) => row.status !== "completed");
    const [id] = live.find(([, { status }]) => status !== "queued" && status !== "ready") ?? [];
    if (id === undefined) {
      if (kills === Infinity)
        assert.deepEqual(
          live.map(([each]) => each),
          [],
        );
      break;
    }
    apply(partitionOfId(layout, id), { kind: "kill", id });
  }
  return { layout, sources: sources.map(({ rows }, number) => ({ rows, records: logs[number] })) };
}

test("random histories grow twice, keep their data, and then finish", async () => {
  const histories = fc.array(fc.nat(100_000), { minLength: 400, maxLength: 1_200, size: "max" });
  const property = fc.property(
    histories,
    fc.nat(3),
    fc.integer({ min: 1, max: 3 }),
    (numbers, theme, sliceSize) => {
      const source = oldPartition(numbers, theme, sliceSize);
      let grown: Grown | undefined;
      try {
        grown = grow({ layout: evenLayout(1), sources: [source] }, 2);
      } catch (error) {
        if (!/has both an idempotency key|A restart is still/.test(error.message)) throw error;
      }
      fc.pre(grown !== undefined);
      assertKept(load(source).tables, grown);
      // The last kill leaves its messages in the outboxes.
      finish(grow(finish(grown, 2), 6), Infinity);
    },
  );
  await fc.assert(property, { numRuns: Number(process.env["HOLDFAST_HISTORIES"] ?? 10), endOnFailure: true });
});

for (const [name, limit] of [
  ["concurrency limit", { concurrency: 2 }],
  ["rate limit, whose burst was partly used,", { rate: { limit: 1, periodMs: 86_400_000, burst: 5 } }],
] as const)
  test(`a service's ${name} holds for all partitions together after each growth`, () => {
    const records: LogRecord[] = [];
    const world = new World({
      services: [service("mail", ["send"])],
      watcher: { applied: (record) => records.push(record) },
    });
    const rule = { ...limit, description: "", disabled: false };
    world.must({
      kind: "change-limit-rules",
      changes: [{ pattern: "handler:mail/*", rule, expectedVersion: -1 }],
    });
    for (let count = 0; count < 3; count++) world.must({ kind: "kill", id: world.invoke("mail/send") });
    world.must({
      kind: "change-limit-rules",
      changes: [{ pattern: "*", rule: { ...rule, rate: undefined, concurrency: 0 }, expectedVersion: -1 }],
    });
    for (let count = 0; count < 12; count++) world.invoke("mail/send", { scope: `s${count}` });
    let grown: Grown = { layout: evenLayout(1), sources: [{ rows: new MemoryRows(), records }] };
    grown = finish(grow(finish(grow(grown, 2), 0), 4), 0, ["*"]);
    const rows = grown.sources.flatMap((source) => [...load(source).tables.invocations.all()]);
    assert.equal(rows.filter(([, { status }]) => status === "running").length, 2);
  });

for (const [pattern, queueing, disabled, rejected] of [
  ["handler:mail/send", { debounceMs: 5 }, false, /applies to mail\/send\./],
  ["handler:mail/*", { singleton: "replace" }, false, /applies to mail\/send, mail\/sort\./],
  ["handler:mail/send", { debounceMs: 5 }, true],
  ["handler:mail/send", { priority: 1 }, false],
  ["handler:cart/add", { debounceMs: 5 }, false],
  ["*", { debounceMs: 5 }, false],
] as const)
  test(`growth ${rejected ? "rejects" : "accepts"} the rule ${pattern} ${JSON.stringify({ ...queueing, disabled })}`, () => {
    const records: LogRecord[] = [];
    const world = new World({
      services: [service("mail", ["send", "sort"]), object("cart", ["add"])],
      watcher: { applied: (record) => records.push(record) },
    });
    const rule = { concurrency: undefined, queueing, description: "", disabled };
    world.must({ kind: "change-limit-rules", changes: [{ pattern, rule, expectedVersion: -1 }] });
    const run = () => grow({ layout: evenLayout(1), sources: [{ rows: new MemoryRows(), records }] }, 2);
    if (rejected) assert.throws(run, rejected);
    else assert.equal(run().layout.count, 2);
  });

test("the deadlines of handlers and calls pass after growth", () => {
  const records: LogRecord[] = [];
  const jobs = object("jobs", ["run", "limited"]);
  const handlers = jobs.handlers.map((each) => (each.name === "run" ? each : { ...each, timeoutMs: 500 }));
  const world = new World({
    services: [{ ...jobs, handlers }],
    watcher: { applied: (record) => records.push(record) },
  });
  const caller = world.invoke("jobs/caller/run");
  const meta = { cancellation: "once", queueing: { timeoutMs: 500 } } as const;
  const ids = ["a", "b", "c", "d", "e", "f"].flatMap((key) => [
    world.attempt(caller).call(`jobs/${key}/run`, { meta }).id,
    world.invoke(`jobs/own-${key}/limited`),
  ]);
  const { layout, sources } = grow(
    { layout: evenLayout(1), sources: [{ rows: new MemoryRows(), records }] },
    3,
  );
  assert.equal(new Set(ids.map((id) => partitionOfId(layout, id))).size, 3);
  const fired = sources.map((source): OldPartition => {
    const partition = load(source);
    const keys = [...partition.tables.timers.all()]
      .filter(([, { kind }]) => kind === "deadline")
      .map(([key]) => key);
    partition.apply({ at: world.now + 500, body: { kind: "timers-fired", keys } });
    source.rows.commit(checkpointWrites(partition.tables));
    return source;
  });
  const all = finish({ layout, sources: fired }, 0).sources.map((source) => load(source).tables);
  assert.deepEqual(
    [caller, ...ids].map((id) => all[partitionOfId(layout, id)].invocations.get(id).extras?.cancelReason),
    [undefined, ...ids.map(() => "timeout")],
  );
});

test("the order of probes and deferred cancellations after growth does not depend on the last checkpoint", () => {
  const records: LogRecord[] = [];
  const world = new World({
    services: [service("shop", ["buy"]), service("mail", ["send"])],
    watcher: { applied: (record) => records.push(record) },
  });
  const rule = { concurrency: 1, description: "", disabled: false };
  world.must({
    kind: "change-limit-rules",
    changes: [{ pattern: "handler:mail/*", rule, expectedVersion: -1 }],
  });
  const callers = ["f", "e", "d", "c", "b", "a"].map((as) => world.invoke("shop/buy", { as }));
  for (const id of callers) {
    const callee = world.attempt(world.attempt(id).call("mail/send", { meta: { cancellation: "once" } }).id);
    callee.suspend([callee.sleep(60_000)], { signals: [CANCEL_SIGNAL_INDEX] });
  }
  // Each caller waits for its callee. The order of the cancellations determines the order of the callees' queue.
  for (const id of callers)
    world.attempt(id).send({ type: MessageType.EndCalls, completionId: world.takeCompletionId(id) });
  assert.equal([...world.tables.tasks.all()].length, callers.length);
  const grownWithCheckpointAt = (position: number) => {
    const rows = new MemoryRows();
    rows.commit(checkpointWrites(load({ rows, records: records.slice(0, position) }).tables));
    const { sources } = grow(
      { layout: evenLayout(1), sources: [{ rows, records: records.slice(position) }] },
      2,
    );
    // The exceptions of the placement have no order.
    return sources.map(
      (source) => new Map([...dumpTables(load(source).tables)].filter(([row]) => row !== "placement")),
    );
  };
  const expected = grownWithCheckpointAt(records.length);
  for (const position of records.keys())
    for (const [partition, dump] of grownWithCheckpointAt(position).entries())
      assert.deepEqual(differences(expected[partition], dump), [], `checkpoint before record ${position}`);
});
