import assert from "node:assert/strict";
import { test } from "node:test";

import { service, TerminalError } from "@holdfast/sdk";

import { runCallAction } from "../../admin/operations/actions/invocation-actions.ts";
import { waitReason } from "../../runtime/engine/wait-reasons.ts";
import { WatchHarness } from "./testing/watch-harness.ts";

test("a long wait for a cancelled callee is an incident, until an operator ends it and the undo steps run", async (t) => {
  let undos = 0;
  const shop = service("shop", {
    ship: (ctx) => ctx.sleep("1d").catch(() => ctx.sleep("1d")),
    async order(ctx) {
      await ctx.run("reserve", () => 1, { undo: () => void (undos += 1) });
      await Promise.race([ctx.call(shop.ship), ctx.sleep("1s")]);
      throw new TerminalError("too slow");
    },
  });
  const harness = await WatchHarness.start(t, [shop]);
  const { invocationId: id } = await harness.past.client.send(shop.order);
  assert.deepEqual(await harness.kindsAfter(9), []);
  const [{ kind, actions }] = (await harness.after(5)).open;
  assert.deepEqual(
    [kind, actions[1].command, undos],
    ["callees", `holdfast invocations abandon-calls ${id}`, 0],
  );

  const { engine } = harness.past;
  const row = () => engine.tables.invocations.get(id);
  const reason = waitReason(
    { tables: engine.tables, now: engine.now(), unreachable: new Set(), awaited: new Map() },
    row(),
  );
  assert.match(`${reason.kind}: ${reason.text}`, /^callees: .*cancelled callee "shop\/ship"/);
  await runCallAction(engine, row(), { action: "abandon-calls" });
  assert.deepEqual([await harness.kindsAfter(10), undos, row().result.failure.message], [[], 1, "too slow"]);
});

test("the incident promises no undo steps after exhausted retries", async (t) => {
  const shop = service(
    "shop",
    { retry: { attempts: 1, whenExhausted: "kill" } },
    {
      ship: (ctx) => ctx.sleep("1d").catch(() => ctx.sleep("1d")),
      async order(ctx) {
        await Promise.race([ctx.call(shop.ship), ctx.sleep("1s")]);
        throw new Error("bug");
      },
    },
  );
  const harness = await WatchHarness.start(t, [shop]);
  await harness.past.client.send(shop.order);
  const { outlook, actions } = (await harness.after(14)).open.find(({ kind }) => kind === "callees");
  assert.match(outlook, /No undo steps run/);
  assert.doesNotMatch(JSON.stringify(actions), /undo/);
});
