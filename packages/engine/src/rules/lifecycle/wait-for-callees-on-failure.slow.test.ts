import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { readCancelReason, ErrorBehavior, MessageType } from "@holdfast/protocol";

import { verifyTables } from "../../check/check-tables.ts";
import { object, service } from "../../testing/manifest-builders.ts";
import { Partitions } from "../../testing/partitions.ts";
import { World } from "../../testing/test-world.ts";
import { calleeEscapesCancel } from "../calls/call-cancellation-modes.ts";

const SERVICES = [service("shop", ["buy"]), object("cart", ["add"])];
const OWNED = { meta: { cancellation: "once" } } as const;
const CLEANUP = { meta: { cancellation: "strict", isCleanup: true } } as const;
const FAILED = { code: 500, message: "failed" };
const END = 999_999_999;

/** With three partitions, `cart(n)` belongs to the partition `n`. */
function prepare(count: number, settings = {}) {
  const single = count === 1 ? new World({ services: SERVICES, settings }) : undefined;
  const all = single ? undefined : new Partitions(count, SERVICES, { settings });
  const worlds = all?.worlds ?? [single];
  const ownerOf = (id: string) => single ?? all.ownerOf(id);
  const row = (id: string) => ownerOf(id).tables.invocations.get(id);
  const cart = (n: number) => `cart/${all?.keyIn(n % count, `k${n}-`) ?? n}/add`;
  const settled = <T>(value: T): T => {
    if (single) single.finishSlices();
    else all.settle();
    for (const world of worlds) {
      world.checkpoint();
      world.restart();
      assert.deepEqual(verifyTables(world.tables).problems, []);
    }
    return value;
  };
  const attempt = (id: string) => ownerOf(id).attempt(id);
  return {
    row,
    cart,
    attempt,
    settled,
    invoke: (n: number, options = {}) => (single ?? all).invoke(cart(n), options),
    call: (id: string, n: number, options = {}) =>
      settled(attempt(id).call(cart(n), { ...OWNED, ...options })).id,
    act: (kind: string, id: string) => settled(ownerOf(id).must({ kind, id })),
    end: (id: string) => settled(attempt(id).send({ type: MessageType.EndCalls, completionId: END })),
    fail: (id: string) => settled(attempt(id).return(FAILED)),
    advance: (ms: number) => settled(worlds.map((world) => world.advance(ms))),
    isWaiting: (id: string) => row(id).open.has(END),
    isCancelled: (id: string) => row(id).extras?.cancelReason === "caller",
  };
}

for (const [count, sliceSize] of [
  [1, 500],
  [1, 1],
  [3, 500],
]) {
  describe(`callees, with ${count} partitions and slices of ${sliceSize}`, () => {
    const start = () => prepare(count, { sliceSize });

    it("are cancelled and awaited by EndCalls, including cleanup calls", () => {
      const { invoke, call, end, fail, row, isWaiting, isCancelled } = start();
      const caller = invoke(0);
      const [running, queued, cleanup] = [call(caller, 1), call(caller, 1), call(caller, 2, CLEANUP)];
      end(caller);
      assert.deepEqual([row(queued).attempt, readCancelReason(row(queued).result.failure)], [0, "caller"]);
      assert.deepEqual([running, cleanup].map(isCancelled), [true, true]);
      fail(running);
      assert.ok(isWaiting(caller));
      fail(cleanup);
      assert.ok(!isWaiting(caller));
    });

    it("of cleanup calls survive cancellations and CancelCalls", () => {
      const { invoke, call, act, attempt, settled, isCancelled, advance } = start();
      const caller = invoke(0);
      const ids = [call(caller, 1), call(caller, 2, CLEANUP)];
      act("cancel", caller);
      advance(2 * 3_600_000);
      act("cancel", caller);
      for (const [n, { meta }] of [
        [4, OWNED],
        [5, CLEANUP],
      ])
        ids.push(call(caller, n, { meta: { ...meta, cancelsBefore: 0 } }));
      settled(attempt(caller).send({ type: MessageType.CancelCalls, call: 0 }));
      assert.deepEqual(ids.map(isCancelled), [true, false, true, false]);
    });

    it("are cancelled one at a time, and only once", () => {
      const { invoke, call, attempt, settled, isCancelled, end, row } = start();
      const caller = invoke(0);
      const ids = [call(caller, 1), call(caller, 2)];
      settled(attempt(caller).send({ type: MessageType.CancelCalls, call: 4 }));
      assert.deepEqual(ids.map(isCancelled), [false, true]);
      attempt(ids[1]).error("down", { behavior: ErrorBehavior.Pause, sawCancel: true });
      end(caller);
      assert.equal(row(ids[1]).status, "paused");
    });

    it("continue while another caller waits, and end with the last caller", () => {
      const { invoke, call, act, end, isWaiting, isCancelled } = start();
      const callers = [invoke(0), invoke(1), invoke(3)];
      const [shared] = callers.map((id) => call(id, 2, { idempotencyKey: "k" }));
      act("cancel", callers[0]);
      end(callers[1]);
      assert.deepEqual([isCancelled(shared), isWaiting(callers[1])], [false, false]);
      end(callers[2]);
      assert.deepEqual([isCancelled(shared), isWaiting(callers[2])], [true, true]);
    });

    it("end if one cancellation reaches all of their callers", () => {
      const { invoke, call, act, isCancelled } = start();
      const root = invoke(0);
      const [shared] = [1, 2].map((n) => call(call(root, n), 3, { idempotencyKey: "k" }));
      act("cancel", root);
      assert.ok(isCancelled(shared));
    });

    it("continue if a send or a client started them, unless the call has no rule", () => {
      const { invoke, call, attempt, cart, end, act, row, isWaiting, isCancelled } = start();
      const [caller, older, named] = [invoke(0), invoke(3), { idempotencyKey: "k" }];
      attempt(caller).sendTo(cart(1), named);
      invoke(2, named);
      const ids = [call(caller, 1, named), call(caller, 2, named)];
      end(caller);
      assert.deepEqual([...ids.map(isCancelled), isWaiting(caller)], [false, false, false]);
      call(older, 1, { ...named, meta: {} });
      act("cancel", older);
      assert.equal(row(ids[0]).cancelledInAttempt, 1);
    });

    for (const order of ["before", "after"])
      it(`are not awaited if a descendant needs the caller's key ${order} EndCalls`, () => {
        const { invoke, call, act, end, fail, advance, row, isWaiting } = start();
        const caller = invoke(0);
        const [child, other] = [call(caller, 1), call(caller, 4)];
        const grandchild = call(child, 2);
        act("cancel", caller);
        if (order === "after") end(caller);
        advance(10_000);
        const report = call(grandchild, 0, CLEANUP);
        end(child);
        if (order === "before") end(caller);
        advance(10_000);
        assert.deepEqual([caller, child].map(isWaiting), [true, true]);
        fail(other);
        assert.deepEqual([isWaiting(caller), row(report).status], [false, "queued"]);
        fail(caller);
        assert.equal(row(report).status, "running");
      });

    it("are not awaited if they attach to the caller", () => {
      const { invoke, call, end, attempt, settled, advance, isWaiting, row } = start();
      const caller = invoke(0);
      const callee = call(caller, 1);
      end(caller);
      const attach = settled(attempt(callee).attach(caller));
      advance(1_000);
      assert.deepEqual([isWaiting(caller), row(callee).open.has(attach)], [false, true]);
    });

    it("are not awaited if they attach to a race loser whose caller has succeeded", () => {
      const { invoke, call, end, attempt, settled, advance, isWaiting } = start();
      const root = invoke(0);
      const loser = settled(attempt(root).call("shop/buy", OWNED)).id;
      const callee = call(loser, 1);
      settled(attempt(root).send({ type: MessageType.CancelCalls, call: 2 }));
      settled(attempt(root).return("done"));
      end(loser);
      settled(attempt(callee).attach(loser));
      advance(1_000);
      assert.ok(!isWaiting(loser));
    });

    it("are not awaited after an operator has abandoned the calls", () => {
      const { invoke, call, end, act, fail, row, isWaiting } = start();
      const caller = invoke(0);
      const callee = call(caller, 1);
      assert.deepEqual(act("abandon-calls", caller).detail, { unchanged: true });
      end(caller);
      act("abandon-calls", caller);
      assert.ok(!isWaiting(caller));
      const report = call(callee, 0);
      fail(caller);
      assert.deepEqual([row(callee).status, row(report).status], ["running", "running"]);
    });

    it("end before the engine fails their caller and releases its key", () => {
      const { invoke, call, attempt, settled, act, fail, row, isCancelled } = start();
      const [caller, next] = [invoke(0), invoke(0)];
      const callee = call(caller, 1);
      settled(attempt(caller).error("broken", { behavior: ErrorBehavior.Fail }));
      for (const kind of ["pause", "resume", "cancel"]) act(kind, caller);
      assert.deepEqual([isCancelled(callee), row(caller).attempt, row(next).status], [true, 1, "queued"]);
      fail(callee);
      assert.deepEqual([row(caller).result.failure.message, row(next).status], ["broken", "running"]);
    });
  });
}

it("cancels a fan-out in slices, and starts none of the queued callees", () => {
  const world = new World({ services: SERVICES, settings: { sliceSize: 10 } });
  const attempt = world.attempt(world.invoke("shop/buy"));
  const ids = Array.from({ length: 100 }, () => attempt.call("cart/a/add", OWNED).id);
  const rows = () => ids.map((id) => world.tables.invocations.get(id));
  attempt.send({ type: MessageType.EndCalls, completionId: END });
  world.attempt(ids[0]).return("done");
  world.fireDue();
  assert.ok(rows().filter(({ status }) => status === "completed").length <= 11);
  world.finishSlices();
  assert.equal(rows().filter((row) => row.attempt > 0).length, 1);
  assert.match(world.journal(attempt.id).at(-1), /EndCallsCompletion/);
});

it("does not cancel a restart again because it has kept a cancellation", () => {
  const world = new World({ services: SERVICES });
  const attempt = world.attempt(world.invoke("shop/buy"));
  const sleep = attempt.sleep(1_000);
  world.must({ kind: "cancel", id: attempt.id });
  attempt.propose(attempt.run("continue"), "");
  attempt.return(FAILED);
  world.must({ kind: "restart", id: attempt.id, newId: "again", fromCommand: 2, deployment: undefined });
  world.attempt("again").suspend([sleep]);
  assert.equal(world.tables.invocations.get("again").cancelledInAttempt, 0);
});

it("spares the restart of a detached invocation after the original has been removed", () => {
  const world = new World({ services: SERVICES });
  const sent = world.invoke("shop/buy");
  const called = world.attempt(sent).call("shop/buy", OWNED).id;
  const spared = [called, sent].map((id) => {
    const newId = `${id} again`;
    world.attempt(id).return(FAILED);
    world.must({ kind: "restart", id, newId, fromCommand: 0, deployment: undefined });
    world.must({ kind: "purge", id });
    assert.equal(world.tables.invocations.get(id), undefined);
    return calleeEscapesCancel(world.tables, world.tables.invocations.get(newId), {
      source: "caller",
      number: 1,
    });
  });
  assert.deepEqual(spared, [false, true]);
});
