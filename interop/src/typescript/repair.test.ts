/** Tests that an operator can find Restate SDK invocations by a field of their input and repair them. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { until } from "@holdfast/testkit";
import * as restate from "@restatedev/restate-sdk";

import { serveOverHttp2 } from "./restate-endpoint.ts";
import { post, WholeServer } from "./whole-server.ts";

const charged: string[] = [];
const shop = restate.service({
  name: "shop",
  options: { inactivityTimeout: 10 },
  handlers: {
    order: async (ctx: restate.Context, { payer, zip }: { payer: { id: string }; zip: string }) => {
      await ctx.run("charge", () => void charged.push(payer.id));
      if (zip === "later") await ctx.sleep({ days: 1 });
      return ctx.run("ship", () => (zip === "bad" ? Promise.reject(new restate.TerminalError("no")) : zip));
    },
    pass: async (ctx: restate.Context, order: unknown) =>
      void ctx.genericSend({
        service: "shop",
        method: "order",
        parameter: order,
        inputSerde: restate.serde.json,
      }),
  },
});

describe("tags and repairs with Restate SDK handlers", () => {
  const whole = new WholeServer(() => serveOverHttp2({ services: [shop] }));

  it("finds calls from clients and handlers, fixes their input, and moves them without a replay check", async (t) => {
    await whole.register();
    const { adminUrl, ingressUrl } = whole.server;
    await fetch(`${adminUrl}/tags`, {
      method: "PUT",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ service: "shop", handler: "order", paths: { customer: "payer.id" } }),
    });
    await whole.call("shop/order/send", { payer: { id: "ada" }, zip: "bad" });
    await whole.call("shop/pass", { payer: { id: "ada" }, zip: "later" });
    await whole.call("shop/order", { payer: { id: "bob" }, zip: "1" });
    const ofAda = async (query) => {
      const found = async () =>
        (await (await fetch(`${adminUrl}/invocations?tags=customer=ada&${query}`)).json()).items;
      await until(async () => (await found()).length === 1, query);
      return (await found())[0].id;
    };
    const [failed, asleep] = [await ofAda("result=failure"), await ofAda("status=suspended")];

    const mend = { fromCommand: "failed", patch: { zip: "89073" } };
    const { newInvocationId } = await whole.admin(`invocations/${failed}/restart`, mend);
    assert.equal(await ofAda("result=success"), newInvocationId);
    assert.equal(
      await (await fetch(`${ingressUrl}/restate/invocation/${newInvocationId}/attach`)).json(),
      "89073",
    );

    const newer = await serveOverHttp2({ services: [shop] });
    t.after(() => newer.close());
    const registered = await whole.admin("deployments", { url: newer.url });
    assert.match(JSON.stringify(await post(`${adminUrl}/invocations/${asleep}/move`, {})), /move-unchecked/);
    await whole.admin(`invocations/${asleep}/move`, { unchecked: true });
    assert.equal(await ofAda(`status=suspended&deployment=${registered.deployment.id}`), asleep);
    assert.deepEqual(charged.toSorted(), ["ada", "ada", "bob"]);
  });
});
