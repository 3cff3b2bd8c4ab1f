/** Tests the repair of a handler that has failed because of a timeout, after which its event has arrived. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { event, service, TerminalError } from "@holdfast/sdk";

import { FROM_FAILED, questionsOf, restart } from "../../hosts/embedded/testing/bank.ts";
import { engineWith, outcomeOf, REPAIR } from "./testing/message-repair.ts";

const [paid, declined] = [event("paid"), event("declined")];
const TIMEOUT = "expired timeout";
const once = (ctx) => ctx.waitFor(paid, "1", { timeout: "10s" }).then(({ ok }) => ok);

async function expired(t, wait) {
  const done: string[] = [];
  const shop = service("shop", {
    order: async (ctx) => {
      const step = (name) => ctx.run(name, () => void done.push(name));
      await step("charge");
      if (!(await wait(ctx, step))) throw new TerminalError("expired");
      return step("ship").then(() => "shipped");
    },
  });
  const engine = await engineWith(t, { services: [shop] });
  const { invocationId: id } = await engine.send(shop.order);
  await engine.advance("1m");
  return { engine, id, done, pay: () => engine.emit(paid, true, { key: "1" }) };
}

const WAITS = {
  "a timeout": [once, []],
  "a race of several events": [
    (ctx) => Promise.race([ctx.sleep("10s"), ctx.waitFor(paid, "1"), ctx.waitFor(declined, "1")]),
    [],
  ],
  "a loop with reminders": [
    async (ctx, step) => (await once(ctx)) || (await step("remind"), once(ctx)),
    ["remind"],
  ],
};
for (const [name, [wait, reminders]] of Object.entries(WAITS))
  test(`a repair delivers the event that has followed ${name}`, async (t) => {
    const { engine, id, done, pay } = await expired(t, wait);
    await pay();
    assert.deepEqual(await questionsOf(restart(engine, id, REPAIR)), [`expired-timeout: ${TIMEOUT}`]);
    const newId = await restart(engine, id, { ...REPAIR, rerun: [TIMEOUT] });
    assert.deepEqual([outcomeOf(engine, newId), done], ["shipped", ["charge", ...reminders, "ship"]]);
  });

test("a repair keeps a timeout on which the handler has acted", async (t) => {
  const { engine, id, done, pay } = await expired(
    t,
    async (ctx, step) => (await once(ctx)) || step("release"),
  );
  await pay();
  assert.deepEqual(
    [outcomeOf(engine, await restart(engine, id, REPAIR)), done],
    ["expired", ["charge", "release"]],
  );
});

test("a repair asks only once the event has arrived, also if it has already failed again", async (t) => {
  const { engine, id, pay } = await expired(t, once);
  const second = await restart(engine, id, REPAIR);
  await pay();
  assert.deepEqual(await questionsOf(restart(engine, second, REPAIR)), [`expired-timeout: ${TIMEOUT}`]);
  assert.equal(outcomeOf(engine, await restart(engine, second, { ...REPAIR, rerun: [TIMEOUT] })), "shipped");
});

test("a restart keeps the timeout, unless the operator names it", async (t) => {
  const { engine, id, pay } = await expired(t, once);
  await pay();
  const second = await restart(engine, id);
  assert.equal(outcomeOf(engine, second), "expired");
  const third = await restart(engine, second, { ...FROM_FAILED, rerun: [TIMEOUT] });
  assert.equal(outcomeOf(engine, third), "shipped");
});
