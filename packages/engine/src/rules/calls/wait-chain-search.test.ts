import assert from "node:assert/strict";
import { test } from "node:test";

import { hashText } from "../../hash.ts";
import type { ApplySettings } from "../../settings.ts";
import type { Attempt } from "../../testing/attempt.ts";
import { taskRows } from "../../testing/dump-tables.ts";
import { object, service } from "../../testing/manifest-builders.ts";
import { World } from "../../testing/test-world.ts";

function world(settings: Partial<ApplySettings>): World {
  return new World({
    monitored: false,
    settings,
    services: [service("job", ["run"]), object("lock", ["take"])],
  });
}

/** Starts a lock holder with the given numbers of callees and queued calls. */
function holder(w: World, key: string, callees: number, queued: number): Attempt {
  const attempt = w.attempt(w.invoke(`lock/${key}/take`));
  for (let count = 0; count < callees; count++) attempt.call("job/run");
  for (let count = 0; count < queued; count++) w.invoke(`lock/${key}/take`);
  return attempt;
}

function isOpen(w: World, { id }: Attempt, completionId: number): boolean {
  return w.tables.invocations.get(id)?.open.has(completionId) === true;
}

test("the cost of a call or attach does not depend on the target's unrelated callees", () => {
  const cost = (callees: number): number => {
    const w = world({});
    const target = holder(w, "wide", callees, 0);
    const before = w.tables.touched;
    for (const caller of [w.attempt(w.invoke("job/run")), holder(w, "own", 0, 2)]) {
      caller.call("lock/wide/take");
      caller.attach(target.id);
    }
    w.finishSlices();
    return w.tables.touched - before;
  };
  assert.equal(cost(2_000), cost(200));
});

for (const isBroken of [false, true]) {
  test(`a search that is large in both directions ${isBroken ? "ignores a cycle that ends between slices" : "finds a cycle in slices"}`, () => {
    const w = world({ sliceSize: 3 });
    const [a, b, c] = [holder(w, "a", 0, 0), holder(w, "b", 0, 60), holder(w, "c", 0, 0)];
    const link = a.call("lock/c/take");
    c.call("lock/b/take");
    for (let count = 0; count < 60; count++) c.call("job/run");
    const { completionId } = b.call("lock/a/take");
    for (let slice = 0; slice < 10; slice++) w.fireDue();
    assert.ok(isOpen(w, b, completionId));
    if (isBroken) w.must({ kind: "cancel", id: link.id });
    w.checkpoint();
    w.restart();
    w.finishSlices();
    assert.equal(w.journal(b.id).join().includes("Deadlock"), !isBroken);
    assert.deepEqual(taskRows(w.tables), []);
    assert.ok(w.touchedMax < 80, `${w.touchedMax} rows`);
  });
}

test("in random graphs, the same waits fail as with an unbounded forward search", () => {
  const play = (seed: number, settings: Partial<ApplySettings>): boolean[] => {
    let draws = 0;
    const below = (limit: number): number => hashText(`${seed}/${draws++}`) % limit;
    const w = world(settings);
    const holders = Array.from({ length: 6 }, (_, key) =>
      holder(w, `${key}`, 25 * below(2), below(4) === 0 ? 25 : 0),
    );
    const all = [...holders];
    const any = (): Attempt => all[below(all.length)] ?? assert.fail();
    for (let count = 0; count < 4; count++) all.push(w.attempt(any().call("job/run").id));
    const results = Array.from({ length: 14 }, () => {
      const [caller, address, how] = [any(), `lock/${below(holders.length)}/take`, below(3)];
      const completionId =
        how === 0
          ? caller.call(address).completionId
          : caller.attach(how === 1 ? any().id : caller.sendTo(address, { delayMs: 1_000 }));
      w.finishSlices();
      return isOpen(w, caller, completionId);
    });
    w.advance(1_000);
    assert.deepEqual(taskRows(w.tables), []);
    return results;
  };
  for (let seed = 0; seed < 25; seed++)
    assert.deepEqual(play(seed, { sliceSize: 1 + (seed % 5) }), play(seed, { edition: 6 }), `seed ${seed}`);
});
