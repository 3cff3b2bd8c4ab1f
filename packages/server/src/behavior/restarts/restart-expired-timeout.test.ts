/** Tests the repair of a handler that has failed because of a timeout, after which its message has arrived. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { event, TerminalError, workflow } from "@holdfast/sdk";

import { FROM_FAILED, questionsOf, restart } from "../../hosts/embedded/testing/bank.ts";
import { engineWith, outcomeOf, REPAIR } from "./testing/message-repair.ts";

const paid = event("paid");
const TIMEOUT = "expired timeout";

/** Each channel has a wait, a sender, and the answers that its message needs. */
const CHANNELS = {
  event: [
    (ctx) => ctx.waitFor(paid, ctx.key, { timeout: "10s" }).then(({ ok }) => ok),
    (engine) => engine.emit(paid, true, { key: "1" }),
    [],
  ],
  callback: [
    (ctx, { promise }) => Promise.race([promise, ctx.sleep("10s")]),
    (engine, id) => assert.rejects(engine.resolveAwakeable(id, true)),
    ["late awakeable 1"],
  ],
};

async function expired(t, wait, reminds) {
  const done: string[] = [];
  let awakeable = "";
  const order = workflow("order", async (ctx) => {
    const step = (name) => ctx.run(name, () => void done.push(name));
    const callback = ctx.awakeable("paid");
    awakeable ||= callback.id;
    await step("charge");
    if (await wait(ctx, callback)) return step("ship").then(() => "shipped");
    if (reminds) await step("remind");
    throw new TerminalError("expired");
  });
  const engine = await engineWith(t, { services: [order] });
  const { invocationId: id } = await engine.send(order, "1");
  await engine.advance("1m");
  return { engine, id, done, awakeable };
}

for (const [channel, [wait, send, keep]] of Object.entries(CHANNELS))
  for (const answer of ["keep", "rerun"])
    test(`a repair can deliver the ${channel} after a reminder, which is answered with "${answer}"`, async (t) => {
      const { engine, id, done, awakeable } = await expired(t, wait, true);
      await send(engine, awakeable);
      const asked = await questionsOf(restart(engine, id, { ...REPAIR, keep }));
      assert.equal(asked[0], `expired-timeout: ${TIMEOUT}`);
      const how = { ...REPAIR, keep: [...keep], rerun: [TIMEOUT] };
      how[answer].push("remind");
      const newId = await restart(engine, id, how);
      assert.deepEqual([outcomeOf(engine, newId), done], ["shipped", ["charge", "remind", "ship"]]);
    });

test("a repair asks only once the message has arrived, also if it has already failed again", async (t) => {
  const [wait, send] = CHANNELS.event;
  const { engine, id } = await expired(t, wait, false);
  const second = await restart(engine, id, REPAIR);
  await send(engine);
  assert.deepEqual(await questionsOf(restart(engine, second, REPAIR)), [`expired-timeout: ${TIMEOUT}`]);
  const third = await restart(engine, second, { ...REPAIR, keep: [TIMEOUT] });
  assert.equal(outcomeOf(engine, third), "expired");
  assert.equal(outcomeOf(engine, await restart(engine, third, { ...REPAIR, rerun: [TIMEOUT] })), "shipped");
});

test("a restart keeps the timeout, unless the operator names it", async (t) => {
  const [wait, send] = CHANNELS.event;
  const { engine, id } = await expired(t, wait, false);
  await send(engine);
  const second = await restart(engine, id);
  assert.equal(outcomeOf(engine, second), "expired");
  const third = await restart(engine, second, { ...FROM_FAILED, rerun: [TIMEOUT] });
  assert.equal(outcomeOf(engine, third), "shipped");
});
