import assert from "node:assert/strict";
import { test } from "node:test";

import type { Attempt } from "../../testing/attempt.ts";
import { service, workflow } from "../../testing/manifest-builders.ts";
import { World } from "../../testing/test-world.ts";

function world(monitored: boolean): World {
  const services = [service("job", ["run"]), workflow("flow", ["ask"])];
  return new World({ services, monitored, settings: { sliceSize: 2 } });
}

function waiters(w: World, count: number, wait: (attempt: Attempt) => number): string[] {
  return Array.from({ length: count }, () => {
    const attempt = w.attempt(w.invoke("flow/k/ask"));
    attempt.suspend([wait(attempt)]);
    return attempt.id;
  });
}

for (const source of ["an outcome", "a promise", "a closed promise"]) {
  test(`${source} reaches many waiters in slices, even if the workflow is purged`, () => {
    const w = world(false);
    const run = w.attempt(w.invoke("flow/k/run"));
    const wait = (each: Attempt): number =>
      source === "an outcome" ? each.attach(run.id) : each.promise("p");
    const ids: string[] = [];
    for (let round = 0; round < 3; round++) {
      ids.push(...waiters(w, 70, wait));
      for (const id of ids.splice(ids.length - 30, 10)) w.must({ kind: "kill", id });
    }
    const lists = [
      w.tables.invocations.get(run.id),
      ...[...w.tables.objects.all()].map(([, row]) => row.promises.get("p")),
    ];
    assert.deepEqual(
      lists.flatMap((each) => each?.waiters.map(({ id }) => id) ?? []),
      ids,
    );
    if (source === "a promise") run.resolve("p", "yes");
    run.return("done");
    w.must({ kind: "purge", id: run.id, journalOnly: false });
    w.checkpoint();
    w.restart();
    w.finishSlices();
    assert.ok(ids.every((id) => w.attempt(id).number === 2));
    assert.equal(new Set(ids.map((id) => w.journal(id).join())).size, 1);
    assert.ok(w.touchedMax < 60, `${w.touchedMax} rows`);
  });
}

test("a timeout does not overtake a result that was ready first", () => {
  const w = world(true);
  const run = w.attempt(w.invoke("flow/k/run"));
  const ids = waiters(w, 10, (each) => {
    each.sleep(1_000);
    return each.promise("p");
  });
  run.resolve("p", "yes");
  w.now += 2_000;
  w.advance(0);
  assert.equal(new Set(ids.map((id) => w.journal(id).join())).size, 1);
});

test("a caller with an undelivered result does not kill a later invocation with its callee's id", () => {
  const w = world(true);
  const once = { idempotencyKey: "once" };
  const id = w.invoke("job/run", once);
  const callers = waiters(w, 6, (each) => each.call("job/run", once).completionId);
  w.attempt(id).return("done");
  w.must({ kind: "purge", id, journalOnly: false });
  w.invoke("job/run", once);
  w.must({ kind: "kill", id: callers.at(-1) ?? "" });
  w.finishSlices();
  assert.equal(w.tables.invocations.get(id)?.status, "running");
});

test("an invocation that completes with many open operations closes them in slices", () => {
  const w = world(false);
  const run = w.attempt(w.invoke("flow/k/run"));
  const callees = Array.from({ length: 300 }, (_, at) => {
    run.sleep(1_000);
    run.promise(at % 2 === 0 ? "same" : `p${at}`);
    return run.call("job/run").id;
  });
  run.return("done");
  w.finishSlices();
  assert.ok(callees.every((id) => w.tables.invocations.get(id)?.waiters.length === 0));
  assert.deepEqual([...w.tables.timers.all()], []);
  assert.ok([...w.tables.objects.all()].every(([, { promises }]) => promises.size === 0));
  assert.ok(w.touchedMax < 60, `${w.touchedMax} rows`);
});
