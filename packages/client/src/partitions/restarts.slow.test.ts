import assert from "node:assert/strict";
import { it } from "node:test";

import { event, object, service, TerminalError } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { connectPartitions } from "../testing/partitions.ts";

const post = async (url: string, body: unknown) => {
  const headers = { "content-type": "application/json" };
  return await (await fetch(url, { method: "POST", headers, body: JSON.stringify(body) })).json();
};

for (const [size, extra] of [
  ["small", 0],
  ["large", 1_100],
] as const)
  it(`resumes the failed callees of a ${size} restart in their partitions, and repeats no finished work`, async (t) => {
    const done: string[] = [];
    let isBroken = true;
    const bank = object("bank", {
      note: (ctx, what: string) => ctx.run("note", () => void done.push(what)),
      pay: async (ctx, next?: string) => {
        await ctx.run("reserve", () => void done.push(`reserve ${ctx.key}`));
        if (next !== undefined) return await ctx.call(bank.pay, next, undefined);
        return await ctx.run("charge", () => {
          if (isBroken) throw new TerminalError("declined");
          return "paid";
        });
      },
    });
    const shop = service("shop", {
      buy: async (ctx, keys: string[]) => {
        await Promise.all(Array.from({ length: extra }, () => ctx.sleep("1ms")));
        await ctx.call(bank.note, keys[1], "called");
        void ctx.send(bank.note, keys[2], "sent");
        return await ctx.call(bank.pay, keys[1], keys[2]);
      },
    });
    const { adminUrl, ingressUrls, keyIn, partitionOf, servers } = await connectPartitions(t, [bank, shop]);
    const keys = [0, 1, 2].map((partition) => keyIn(partition));
    const resultOf = (id: string) =>
      until(() => servers[partitionOf(id)].engine.tables.invocations.get(id).result);
    const headers = { "content-type": "application/json" };
    const response = await fetch(`${ingressUrls[0]}/shop/buy`, {
      method: "POST",
      headers,
      body: JSON.stringify(keys),
    });
    assert.match(await response.text(), /declined/);
    const [id] = [...response.headers.values()].filter((value) => value.startsWith("inv_"));
    isBroken = false;
    const restart = (options = {}) =>
      post(`${adminUrl}/invocations/${id}/restart`, { fromCommand: "failed", ...options });
    assert.equal((await restart({ dryRun: true })).dryRun, true);
    assert.equal((await restart({ keep: ["reserv"] })).error, "restart-point-invalid");
    const { newInvocationId, ...rest } = await restart({ keep: ["reserve"] });
    assert.equal(rest.outcome, "done", JSON.stringify(rest));
    assert.equal(partitionOf(newInvocationId), 0);
    assert.equal(Buffer.from((await resultOf(newInvocationId)).value).toString(), '"paid"');
    assert.deepEqual(
      done.toSorted(),
      ["called", `reserve ${keys[1]}`, `reserve ${keys[2]}`, "sent"].toSorted(),
    );
  });

it("joins the finished remote callee of a call that a restart issues again", async (t) => {
  let [runs, isBroken] = [0, true];
  const bank = object("bank", { pay: (ctx) => ctx.run("charge", () => ++runs) });
  const shop = object("shop", {
    set: async (ctx, value: number) => ctx.state.set("price", value),
    buy: async (ctx, key: string) => {
      await ctx.state.get("price");
      const paid = await ctx.call(bank.pay, key);
      await ctx.run("ship", () => {
        if (isBroken) throw new TerminalError("closed");
      });
      return paid;
    },
  });
  const { adminUrl, ingressUrls, keyIn, servers } = await connectPartitions(t, [bank, shop]);
  const url = `${ingressUrls[0]}/shop/${keyIn(1)}`;
  const resultOf = (id: string) => until(() => servers[1].engine.tables.invocations.get(id).result);
  const { invocationId } = await post(`${url}/buy/send`, keyIn(2));
  await resultOf(invocationId);
  isBroken = false;
  await resultOf((await post(`${url}/set/send`, 5)).invocationId);
  const { newInvocationId, reason } = await post(`${adminUrl}/invocations/${invocationId}/restart`, {
    fromCommand: "failed",
    rereadState: true,
  });
  assert.match(reason, /state `price` is read again/);
  assert.deepEqual([Buffer.from((await resultOf(newInvocationId)).value).toString(), runs], ["1", 1]);
});

it("reads the remote callees of all kept calls with one request", async (t) => {
  const bank = object("bank", { pay: (ctx) => ctx.sleep("1h") });
  const shop = object("shop", {
    buy: (ctx, key: string) => Promise.all(Array.from({ length: 10 }, () => ctx.call(bank.pay, key))),
  });
  const { adminUrl, clients, keyIn, servers } = await connectPartitions(t, [bank, shop]);
  const { engine } = servers[0];
  const { invocationId: id } = await clients[0].send(shop.buy, keyIn(0), keyIn(1));
  // The journal then has the input, the calls and the IDs of their callees.
  await until(() => engine.tables.invocations.get(id).journalLength === 21);
  await clients[0].admin.invocations.kill(id);
  const calls = t.mock.method(engine.partitions, "call");
  const { outcome } = await post(`${adminUrl}/invocations/${id}/restart`, { fromCommand: 10 });
  const reads = calls.mock.calls.filter(({ arguments: [, { name }] }) => name === "read-invocations");
  // The restart is planned again if records were applied during its replay check.
  const sizes = new Set(reads.map(({ arguments: [, , { ids }] }) => ids.length));
  assert.deepEqual([outcome, [...sizes], reads.length <= 2], ["done", [10], true]);
});

for (const partition of [0, 1])
  it(`shows the warnings of a callee in ${partition === 0 ? "the same" : "another"} partition`, async (t) => {
    let awakeable;
    const bank = object("bank", {
      pay: async (ctx) => {
        const { id } = ctx.awakeable("approval");
        awakeable = await ctx.run("ask", () => id);
        throw new TerminalError("declined");
      },
    });
    const shop = object("shop", { buy: (ctx, key: string) => ctx.call(bank.pay, key) });
    const { adminUrl, clients, keyIn, servers } = await connectPartitions(t, [bank, shop]);
    const { invocationId: id } = await clients[0].send(shop.buy, keyIn(0), keyIn(partition));
    await until(() => servers[0].engine.tables.invocations.get(id).result);
    assert.equal(await clients[0].resolveAwakeable(awakeable, true), false);
    const { plan } = await post(`${adminUrl}/invocations/${id}/restart`, {
      fromCommand: "failed",
      dryRun: true,
    });
    assert.deepEqual(plan.table.warnings, [
      "the result of awakeable 1 arrived after the failure, and is not delivered. Send it again after the restart, or use holdfast repair instead",
    ]);
  });

for (const undoneIn of ["caller", "callee"])
  it(`skips the event of work that the ${undoneIn} has undone, for a wait in another partition`, async (t) => {
    const debited = event("debited");
    let [debits, isBroken] = [0, true];
    const debit = async (ctx) => {
      // The provider confirms the debit before the step has returned.
      await ctx.run("debit", () => clients[0].emit(debited, ++debits, { key: "1" }).then(() => {}), {
        undo() {},
      });
      await ctx.run("reserve", () => (isBroken ? Promise.reject(new TerminalError("closed")) : undefined));
    };
    const confirm = (ctx) => ctx.waitFor(debited, "1", { lookBack: "1h" });
    const bank = object("bank", { debit, confirm });
    const shop = object("shop", {
      caller: async (ctx, key: string) => (await debit(ctx), await ctx.call(bank.confirm, key)),
      callee: async (ctx, key: string) => (await ctx.call(bank.debit, key), await confirm(ctx)),
    });
    const { adminUrl, clients, keyIn, servers } = await connectPartitions(t, [bank, shop]);
    const { events, invocations } = servers[1].engine.tables;
    const { invocationId: id } = await clients[0].send(shop[undoneIn], keyIn(1), keyIn(2));
    await until(() => invocations.get(id).result);
    await until(() => events.log.position > 0 && servers[2].engine.tables.events.log.position > 0);
    isBroken = false;
    const { newInvocationId } = await post(`${adminUrl}/invocations/${id}/restart`, {
      fromCommand: "failed",
      rerun: ["received event debited"],
    });
    const { value } = await until(() => invocations.get(newInvocationId).result);
    assert.equal(Buffer.from(value).toString(), "2");
  });
