import assert from "node:assert/strict";
import { test } from "node:test";

import { MessageType } from "@holdfast/protocol";

import { handler } from "../definition/handler.ts";
import { drive, failureIn } from "../testing/drive-handler.ts";
import { waitTicks } from "../testing/fake-engine.ts";
import { CANCEL, INPUT } from "../testing/messages.ts";

const NEVER = { set: () => () => {} };

/** Cancels a step that ignores its signal, and returns the order of the effects. */
async function orderOf(cancellation, reason, cleansUp) {
  const order = [];
  const written = Promise.withResolvers();
  const write = () => waitTicks(50).then(() => written.resolve(order.push("write")));
  const run = (ctx) =>
    ctx
      .run("write", write)
      .finally(() => cleansUp && ctx.cleanup((c) => c.run("delete", () => order.push("delete"))));
  const journal = [
    INPUT,
    {
      type: MessageType.Run,
      completionId: 1,
      name: "write",
      hasNoUndo: true,
      cancelsBefore: 0,
      cancellation,
    },
  ];
  const { engine } = drive(run, {
    engine: { journal, signals: [{ ...CANCEL, reason }] },
    environment: { timers: NEVER },
  });
  order.push(failureIn(await engine.attempt()).code);
  await written.promise;
  return order;
}

test("the outcome and the cleanup follow the function of an aborted step", async () => {
  assert.deepEqual(await orderOf("strict", "request", true), ["write", "delete", 409]);
  assert.deepEqual(await orderOf("strict", "request"), ["write", 409]);
  assert.deepEqual(await orderOf("once", "caller"), ["write", 409]);
  assert.deepEqual(await orderOf("once", "timeout"), ["write", 409]);
});

test("released programs and their invocations still end without waiting for aborted steps", async () => {
  assert.deepEqual(await orderOf("once", "request"), [409, "write"]);
  assert.deepEqual(await orderOf(undefined, "caller"), [409, "write"]);
});

test("the wait ends with a warning after stopTimeout", async () => {
  const run = handler({ cancellation: "strict" }, (ctx) =>
    ctx.run("hang", () => new Promise(() => {}), { stopTimeout: 123 }),
  );
  const { engine, logged, delays } = drive(run, { engine: { signals: [CANCEL] } });
  assert.equal(failureIn(await engine.attempt()).code, 409);
  assert.ok(delays.includes(123));
  assert.match(logged[0].message, /aborted step is still running/);
});
