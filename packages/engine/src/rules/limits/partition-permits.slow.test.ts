import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { parseRuleLimits } from "@holdfast/protocol";

import { hashText } from "../../hash.ts";
import { StateMachine } from "../../state-machine.ts";
import { Tables } from "../../tables/tables.ts";
import { growInMemory } from "../../testing/grow-in-memory.ts";
import { object } from "../../testing/manifest-builders.ts";
import { MemoryRows } from "../../testing/memory-rows.ts";
import { Partitions } from "../../testing/partitions.ts";
import { pendingPermitRecounts } from "../dispatch/partition-permit-exchange.ts";
import { isSlotDeadlocked } from "../lifecycle/deadlock.ts";
import { estimateQueueWait } from "./queue-wait-estimate.ts";

const COUNT = 4;
const NUMBERS = [0, 1, 2, 3];
const SERVICE = "handler:mail/*";
const HANDLER = "handler:mail/send";
const SEED = Number(process.env["HOLDFAST_SEED"] ?? 0);

function prepare(settings = {}) {
  const starts = [];
  const logs = new Map();
  const watcher = {
    applied(record, { effects }, tables) {
      const { at } = record;
      logs.set(tables, [...(logs.get(tables) ?? []), record]);
      for (const { kind, id, start } of effects)
        if (kind === "start-attempt") starts.push({ at, id, handler: start.handler });
    },
  };
  const all = new Partitions(COUNT, [object("mail", ["send", "read"])], { watcher, settings });
  const ids = [];
  const set = (pattern: string, options) => {
    const rule = options && { ...parseRuleLimits(pattern, options), description: "", disabled: false };
    all.at(0).must({ kind: "change-limit-rules", changes: [{ pattern, rule, expectedVersion: -1 }] });
  };
  const invoke = (partition: number, handler = "send", options = {}): string => {
    ids.push(all.invoke(`mail/${all.keyIn(partition, `k${ids.length}-`)}/${handler}`, options));
    return ids.at(-1);
  };
  const inStatus = (status: string) => ids.filter((id) => all.row(id)?.status === status);
  const advance = (ms: number) => {
    for (const world of all.worlds) world.advance(ms);
  };
  return { all, logs, ids, starts, set, invoke, inStatus, advance, running: () => inStatus("running") };
}

/** Asserts that no interval has more starts than the burst and the rate allow. A late start can add less than one. */
function assertRate(starts, { perSecond, burst }): void {
  const times = starts.map(({ at }) => at).sort((a, b) => a - b);
  for (const [first, from] of times.entries())
    for (let last = first; last < times.length; last++)
      assert.ok(
        last - first < burst + ((times[last] - from) * perSecond) / 1_000,
        `${times.slice(first, last + 1)}`,
      );
}

describe("a handler rule with several partitions", () => {
  it("rotates a limit of 1 among all partitions", () => {
    const { all, set, invoke, running } = prepare();
    set(SERVICE, { concurrency: 1 });
    all.settle();
    for (const partition of NUMBERS) for (const _ of NUMBERS) invoke(partition);
    const order = Array.from({ length: 13 }, () => {
      all.settle();
      const [id, ...others] = running();
      assert.deepEqual(others, []);
      all.attempt(id).return("");
      return all.worlds.indexOf(all.ownerOf(id));
    });
    for (const from of [1, 5, 9])
      assert.deepEqual(
        order.slice(from, from + COUNT).sort((a, b) => a - b),
        NUMBERS,
      );
  });

  it("lets one partition use all slots without messages, and then another", () => {
    const { all, set, invoke, running } = prepare();
    set(HANDLER, { concurrency: 3 });
    all.settle();
    for (const partition of [2, 3]) {
      for (let count = 0; count < 6; count++) invoke(partition);
      all.settle();
      for (const _ of [1, 2]) {
        assert.equal(running().length, 3);
        for (const id of running()) all.attempt(id).return("");
      }
    }
  });

  it("lets one partition use the whole rate although messages take 20 ms", () => {
    const { all, set, invoke, starts, advance } = prepare();
    set(SERVICE, { rate: "10/1s" });
    all.settle();
    for (let count = 0; count < 25; count++) invoke(2);
    all.settle();
    for (let step = 0; step < 100; step++) {
      advance(20);
      if (step % 2 === 0) all.deliver(0, 2);
      else all.deliver(2, 0);
    }
    assert.ok(starts.length >= 20, `${starts.length} starts`);
    assertRate(starts, { perSecond: 10, burst: 1 });
  });

  it("counts the attempts that were running in every partition before it was created or lowered", () => {
    const { all, set, invoke, running } = prepare({ sliceSize: 2 });
    for (const partition of NUMBERS) for (const _ of [1, 2, 3]) invoke(partition);
    set(SERVICE, { concurrency: 13 });
    all.settle();
    for (const partition of NUMBERS) invoke(partition);
    all.settle();
    assert.equal(running().length, 13);
    set(SERVICE, { concurrency: 2 });
    for (const expected of [12, 11, 10, 9, 8, 7, 6, 5, 4, 3, 2, 2, 2, 2, 1]) {
      all.settle();
      all.attempt(running()[0]).return("");
      all.settle();
      assert.equal(running().length, expected);
    }
  });

  it("applies a lowered rule to calls that hold slots in the backlog", () => {
    const { all, set, invoke, running, ids } = prepare({ attemptsMax: 0, sliceSize: 1 });
    set(SERVICE, { concurrency: 4 });
    for (const partition of [1, 1, 2, 2]) invoke(partition);
    all.settle();
    set(SERVICE, { concurrency: 2 });
    all.settle();
    set(SERVICE, { concurrency: 1 });
    all.settle();
    all.attempt(ids[0]).return("");
    all.settle();
    assert.deepEqual(running(), [ids[2]]);
  });

  it("starts nothing during a pause, and applies the limit after it", () => {
    const { all, set, invoke, running } = prepare();
    set(SERVICE, { concurrency: 0 });
    all.settle();
    const [id] = NUMBERS.map((partition) => invoke(partition));
    all.settle();
    assert.deepEqual(running(), []);
    assert.equal(estimateQueueWait(all.at(0).tables, all.row(id), 0).rule.concurrency, 0);
    set(SERVICE, { concurrency: 3 });
    all.settle();
    assert.equal(running().length, 3);
    set(SERVICE, undefined);
    all.settle();
    assert.equal(running().length, 4);
  });

  it("lets a call that must start immediately wait for its permit, but not for a slot", () => {
    const { all, set, invoke, advance } = prepare();
    set(SERVICE, { concurrency: 1, expireAfter: 0 });
    all.settle();
    const ids = [1, 2].map((partition) => invoke(partition));
    all.settle();
    advance(500);
    assert.deepEqual(
      ids.map((id) => all.row(id).status),
      ["running", "completed"],
    );
  });

  it("finds a handler whose callee in another partition needs its slot", () => {
    const { all, set, invoke } = prepare();
    set(SERVICE, { concurrency: 1 });
    const id = invoke(1);
    all.settle();
    all.attempt(id).call(`mail/${all.keyIn(2)}/read`);
    const mustSuspend = () => isSlotDeadlocked(all.at(1).tables, all.row(id), { invocations: 10 });
    assert.equal(mustSuspend(), false);
    all.settle();
    assert.equal(mustSuspend(), true);
  });

  it("applies a rule for an object key to all of its scopes, in place of the handler's rule", () => {
    const { all, set, invoke, ids, running, inStatus } = prepare({ sliceSize: 2 });
    const call = (partition: number, prefix: string) =>
      ids.push(all.invoke("mail/a:b/send", { scope: all.keyIn(partition, prefix) }));
    const runningOfKey = () => running().filter((id) => all.row(id).target.key === "a:b");
    for (const partition of [1, 2]) call(partition, "early");
    set(HANDLER, { concurrency: 1 });
    set("handler:mail/a:b/*", { concurrency: 3 });
    all.settle();
    for (const partition of NUMBERS) for (const prefix of ["s", "t"]) call(partition, prefix);
    for (const partition of NUMBERS) invoke(partition);
    for (const _ of NUMBERS) {
      all.settle();
      assert.deepEqual([runningOfKey().length, running().length], [3, 4]);
      all.attempt(runningOfKey()[0]).return("");
    }
    all.settle();
    set("handler:mail/a:b/*", undefined);
    for (const expected of [3, 2, 1, 1, 1, 1, 1, 1, 1, 0]) {
      all.settle();
      all.attempt(running()[0]).return("");
      all.settle();
      assert.equal(running().length, expected);
    }
    assert.equal(inStatus("completed").length, ids.length);
  });

  it("keeps the rate debt of all partitions when they grow", () => {
    const { all, logs, set, invoke } = prepare();
    set(SERVICE, { rate: "1/1h" });
    all.settle();
    for (const partition of [2, 3]) invoke(partition);
    all.settle();
    const stores = Array.from({ length: 2 * COUNT }, () => new MemoryRows());
    growInMemory(
      all.layout,
      all.worlds.map(({ tables }) => ({ rows: new MemoryRows(), records: logs.get(tables) })),
      stores,
    );
    const tables = new Tables(stores[0]);
    new StateMachine(tables).apply({
      at: 0,
      body: { kind: "engine-started", epoch: 2, settings: tables.settings },
    });
    assert.equal(tables.partitions.ledger("mail").debts["shares/mail"].amount, 3_600_000);
  });

  for (let seed = SEED; seed < SEED + 6; seed++)
    it(`is never exceeded and starves no call, with delays, freezes and crashes (seed ${seed})`, () =>
      runSeed(seed));
});

function runSeed(seed: number): void {
  let draws = 0;
  const below = (count: number): number => (hashText(`${draws++}/${seed}/${draws * 7919}`) >>> 8) % count;
  const pick = (items) => items[below(items.length)];
  const { all, ids, starts, set, invoke, running, inStatus, advance } = prepare(
    pick([{}, { sliceSize: 2 }, { sliceSize: 1, attemptsMax: 1 }]),
  );
  const rate = { perSecond: pick([5, 20]), burst: 1 + below(3) };
  const rated = [undefined, SERVICE, HANDLER][seed % 3];
  const limits = { [SERVICE]: 1 + below(5), [HANDLER]: 1 + below(3) };
  const apply = (pattern: string, concurrency = limits[pattern]) =>
    set(pattern, {
      concurrency,
      ...(pattern === rated ? { rate: `${rate.perSecond}/1s`, burst: rate.burst } : {}),
    });
  for (const pattern of [SERVICE, HANDLER]) apply(pattern);
  set("*", { concurrency: 1 });
  all.settle();
  const check = (): void => {
    assert.ok(running().length <= limits[SERVICE]);
    assert.ok(running().filter((id) => all.row(id).target.handler === "send").length <= limits[HANDLER]);
  };
  let frozen = -1;
  const awake = () => pick(NUMBERS.filter((number) => number !== frozen));
  const onRunning = (act) => () => {
    const id = pick(running().filter((each) => all.ownerOf(each) !== all.worlds[frozen]));
    if (id !== undefined) act(id);
  };
  const deliver = () => {
    const to = awake();
    all.deliver(to === 0 ? 1 + below(3) : 0, to, 1 + below(3));
  };
  const tick = () => {
    const ms = below(40);
    for (const [number, world] of all.worlds.entries()) {
      if (number === frozen) world.now += ms;
      else world.advance(ms);
    }
  };
  const rare = [
    () => (frozen = below(6)),
    () => all.at(awake()).restart(),
    () => all.at(awake()).checkpoint(),
    () => frozen !== 0 && apply(pick([SERVICE, HANDLER]), pick([0, 1, undefined, undefined, undefined])),
    onRunning((id: string) => all.ownerOf(id).lose(id)),
    () => invoke(0, "send", { scope: all.keyIn(awake(), "s") }),
  ];
  const steps = [
    ...Array.from({ length: 5 }, () => deliver),
    tick,
    tick,
    () => ids.length < 30 && invoke(awake(), pick(["send", "read"])),
    onRunning((id: string) => all.attempt(id).return("")),
    () =>
      all.worlds.forEach(
        (world, number) =>
          number !== frozen && pendingPermitRecounts(world.tables).map((each) => world.must(each)),
      ),
    () => pick(rare)(),
  ];
  for (let step = 0; step < 400; step++) {
    pick(steps)();
    check();
  }
  for (const pattern of [SERVICE, HANDLER]) apply(pattern);
  for (let round = 0; inStatus("completed").length < ids.length; round++) {
    assert.ok(round < 200, `never started: ${inStatus("ready")}`);
    all.settle();
    check();
    for (const id of running()) all.attempt(id).return("");
    advance(100);
  }
  if (rated !== undefined)
    assertRate(
      starts.filter(({ handler }) => rated === SERVICE || handler === "send"),
      rate,
    );
  all.settle();
  all.recover();
}
