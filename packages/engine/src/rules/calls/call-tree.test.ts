import assert from "node:assert/strict";
import { test } from "node:test";

import { CANCEL_SIGNAL_INDEX } from "@holdfast/protocol";

import { hashText } from "../../hash.ts";
import { dryRunRestartRecord } from "../../records/restart.ts";
import type { Invocation } from "../../rows.ts";
import { CANCEL_CLEANUP_MS } from "../../settings.ts";
import { taskRows } from "../../testing/dump-tables.ts";
import { object, RESTATE, service, workflow } from "../../testing/manifest-builders.ts";
import { World, type WorldOptions } from "../../testing/test-world.ts";
import { isCancelSignal } from "../journal/cancel-signal.ts";
import { CALL_ANCESTORS_MAX } from "./pending-cancels-and-kills.ts";

const SERVICES = [service("job", ["run"]), object("lock", ["take"]), workflow("flow", [])];
const STOPS = ["cancel", "kill"] as const;

function world(sliceSize: number, options: WorldOptions = {}): World {
  return new World({ services: SERVICES, settings: { sliceSize }, ...options });
}

function rowOf(w: World, id: string): Readonly<Invocation> {
  return w.tables.invocations.get(id) ?? assert.fail(`${id} does not exist`);
}

function fanOut(w: World, id: string, count: number, address = "job/run"): string[] {
  return Array.from({ length: count }, () => w.attempt(id).call(address).id);
}

function isStopped(w: World, id: string): boolean {
  const { result, cancelledInAttempt } = rowOf(w, id);
  return cancelledInAttempt > 0 || result?.kind === "failure";
}

/** Stops a random tree that shares locks and slots with other invocations, and applies random records between slices. */
function stopRandomTree(seed: number, kind: (typeof STOPS)[number]): void {
  let draws = 0;
  const below = (limit: number): number => hashText(`${seed}/${draws++}`) % limit;
  const w = world(1 + (seed % 5), { historic: true });
  const rule = { concurrency: 2, description: "", disabled: false };
  w.must({ kind: "change-limit-rules", changes: [{ pattern: "*", rule, expectedVersion: 0 }] });
  const root = w.invoke("job/run", { scope: "s" });
  const [tree, others] = [fanOut(w, root, 6), [w.invoke("job/run")]];
  const running = (ids: string[]): string | undefined => {
    const found = ids.filter((id) => rowOf(w, id).status === "running");
    return found[below(found.length || 1)];
  };
  const call = (caller: string | undefined): void => {
    if (caller === undefined) return;
    const isDescendant = !others.includes(caller) && rowOf(w, caller).cancelledInAttempt === 0;
    const { target } = rowOf(w, caller);
    // Lock holders make no calls, so there are no deadlocks.
    if (target.kind === "exclusive") return;
    const { id } = w
      .attempt(caller)
      .call(below(3) === 0 ? "lock/k/take" : "job/run", below(2) === 0 ? { scope: "s" } : {});
    if (w.tables.invocations.get(id) !== undefined) (isDescendant ? tree : others).push(id);
  };
  for (let count = 0; count < 16; count++) call(running([root, ...tree, ...others]));
  const started = new Set(tree.filter((id) => rowOf(w, id).attempt > 0));
  const returned = new Set<string>();

  w.must({ kind, id: root });
  while (w.tables.tasks.hasStops) {
    const id = running([root, ...tree, ...others]);
    const action = below(12);
    if (action < 3) call(id);
    else if (action < 5 && id !== undefined) {
      w.attempt(id).return("done");
      returned.add(id);
    } else if (action === 5) w.apply({ kind: "cancel", id: root });
    else if (action === 6) w.checkpoint([() => w.fireDue()]);
    else if (action === 7) w.restart();
    else if (action === 8) w.now += 1_000;
    w.fireDue();
  }
  w.finishSlices();

  for (const id of tree) {
    const row = rowOf(w, id);
    assert.ok(isStopped(w, id) || (kind === "cancel" && returned.has(id)), `seed ${seed}: ${id} escaped`);
    assert.equal(row.attempt > 0, started.has(id), `seed ${seed}: ${id} started`);
    assert.ok(w.tables.journal(row).filter(isCancelSignal).length <= 1);
  }
  for (const id of others) {
    assert.ok(!isStopped(w, id), `seed ${seed}: ${id} was stopped`);
    assert.notEqual(rowOf(w, id).status, "backing-off");
  }
  assert.deepEqual(taskRows(w.tables), []);
  w.replayAll();
}

for (const kind of STOPS) {
  test(`a sliced ${kind} stops every descendant and nothing else, and no descendant starts`, () => {
    for (let seed = 0; seed < 10; seed++) stopRandomTree(seed, kind);
  });

  test(`a ${kind} of a wide and deep tree touches a bounded number of rows per record`, () => {
    const w = world(5, { monitored: false });
    const root = w.invoke("job/run");
    const ids = fanOut(w, root, 1_200);
    for (let depth = 0; depth < 300; depth++) ids.push(...fanOut(w, ids.at(-1) ?? "", 1));
    w.must({ kind, id: root });
    w.finishSlices();
    assert.ok(ids.every((id) => isStopped(w, id)));
    assert.ok(w.touchedMax < 100, `${w.touchedMax} rows`);
  });

  test(`a ${kind} outlives its root, and spares invocations that reuse the ids of the root and a callee`, () => {
    const w = world(1);
    const start = (): string[] => {
      const id = w.invoke("flow/root/run");
      return [id, ...fanOut(w, id, 4), w.attempt(id).call("flow/child/run").id];
    };
    const [root = "", ...old] = start();
    const child = old.pop() ?? "";
    w.must({ kind, id: root });
    for (const id of [root, child]) {
      if (rowOf(w, id).status === "running") w.attempt(id).return("done");
      w.must({ kind: "purge", id, journalOnly: false });
    }
    const again = start();
    w.checkpoint();
    w.restart();
    w.finishSlices();
    assert.ok(old.every((id) => isStopped(w, id)));
    assert.ok(again.every((id) => !isStopped(w, id)));
  });

  test(`a ${kind} frees the idempotency key of a queued callee before a slice reaches it`, () => {
    const w = world(1);
    const root = w.invoke("job/run");
    fanOut(w, root, 4, "lock/k/take");
    const { id } = w.attempt(root).call("lock/k/take", { idempotencyKey: "once" });
    w.must({ kind, id: root });
    w.invoke("lock/k/take", { idempotencyKey: "once" });
    w.finishSlices();
    assert.deepEqual([isStopped(w, id), rowOf(w, id).source.kind], [false, "ingress"]);
  });
}

test("a kill during a cancellation also kills the cleanup calls", () => {
  const w = world(2);
  const root = w.invoke("job/run");
  const ids = fanOut(w, root, 8);
  w.must({ kind: "cancel", id: root });
  w.fireDue();
  ids.push(...fanOut(w, root, 1), ...fanOut(w, ids[0] ?? "", 1));
  w.must({ kind: "kill", id: root });
  w.finishSlices();
  assert.ok(ids.every((id) => rowOf(w, id).status === "completed"));
});

test("a killed invocation cannot be restarted until the kill has reached all its descendants", () => {
  const w = world(1);
  const root = w.invoke("job/run");
  const leaves = fanOut(w, w.attempt(root).call("job/run").id, 4);
  const restart = {
    kind: "restart",
    id: root,
    newId: "again",
    fromCommand: 0,
    deployment: undefined,
  } as const;
  w.must({ kind: "kill", id: root });
  for (; !leaves.every((id) => isStopped(w, id)); w.fireDue())
    assert.equal(dryRunRestartRecord(w.tables, restart).ok, false);
  w.finishSlices();
  w.must(restart);
});

for (const isPurged of [false, true]) {
  test(`a kill finds the sends in a Restate handler's long journal${isPurged ? " that is purged meanwhile" : ""}`, () => {
    const w = world(5, { monitored: false });
    w.register([service("foreign", ["run"])], { restate: RESTATE });
    const holder = w.invoke("lock/k/take");
    const joined = w.invoke("job/run", { idempotencyKey: "shared" });
    const root = w.attempt(w.invoke("foreign/run"));
    w.advance(1);
    const sent = Array.from({ length: 1_100 }, () => root.sendTo("job/run"));
    const queued = root.sendTo("lock/k/take");
    root.sendTo("job/run", { idempotencyKey: "shared" });
    w.must({ kind: "kill", id: root.id });
    w.fireDue();
    if (isPurged) w.must({ kind: "purge", id: root.id, journalOnly: false });
    w.attempt(holder).return("done");
    w.finishSlices();
    assert.ok([...sent, queued].every((id) => isStopped(w, id)));
    assert.deepEqual([isStopped(w, joined), rowOf(w, queued).attempt], [false, 0]);
    assert.ok(w.touchedMax < 100, `${w.touchedMax} rows`);
  });
}

test("a repeated cancellation does not read the journal", (t) => {
  const w = world(100, { monitored: false });
  const id = w.invoke("job/run");
  const { completionId } = w.attempt(id).call("job/run");
  w.advance(1);
  w.must({ kind: "cancel", id });
  w.attempt(id).suspend([completionId], { signals: [CANCEL_SIGNAL_INDEX] });
  w.advance(CANCEL_CLEANUP_MS);
  const readers = [t.mock.method(w.tables, "journal"), t.mock.method(w.tables, "journalFromEnd")];
  w.must({ kind: "cancel", id });
  assert.deepEqual(
    readers.map(({ mock }) => mock.callCount()),
    [0, 0],
  );
  assert.equal(w.tables.journal(rowOf(w, id)).filter(isCancelSignal).length, 2);
});

test("a call that frees an idempotency key during a kill does not kill the sender of the record", () => {
  const w = world(100, { monitored: false });
  const take = (id: string, idempotencyKey: string): string =>
    w.attempt(id).call("lock/k/take", { idempotencyKey }).id;
  w.invoke("lock/k/take");
  const root = w.invoke("job/run");
  // The last invocation is too deep for its record to be discarded.
  const chain = [root];
  while (chain.length < CALL_ANCESTORS_MAX + 5) chain.push(...fanOut(w, chain.at(-1) ?? "", 1));
  const leaf = w.attempt(chain.at(-1) ?? "");
  const queued = [take(chain[10] ?? "", "ancestor"), take(leaf.id, "own")];
  fanOut(w, root, 100);
  w.must({ kind: "kill", id: root });
  leaf.batch(() => {
    for (const idempotencyKey of ["ancestor", "own"]) leaf.call("lock/k/take", { idempotencyKey });
  });
  w.finishSlices();
  assert.ok([...chain, ...queued].every((id) => isStopped(w, id)));
});
