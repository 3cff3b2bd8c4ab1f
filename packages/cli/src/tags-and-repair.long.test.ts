/** Tests using tags to find the affected customers and repair their invocations. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

import { aesGcmCodec, handler, object, serve, service, TerminalError } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { Operator } from "./testing/operator.ts";

const tags = (order) => ({ customer: order.customer });

function shopOf(charged = []) {
  return service("shop", {
    order: handler({ tags }, async (ctx, { customer, zip }) => {
      await ctx.run("charge", () => void charged.push(customer));
      const rate = await ctx.run("rate", () => 0);
      return ctx.run("ship", () =>
        zip === "bad" && rate === 0 ? Promise.reject(new TerminalError("no such place")) : zip,
      );
    }),
  });
}

test("lists, counts, failures, SQL and actions accept a tag, in memory and in the store", async (t) => {
  const cart = object("cart", { add: handler({ tags }, (ctx) => ctx.sleep("1d")) });
  const shop = shopOf();
  const op = await Operator.start(t, [shop, cart]);
  const odd = 'a,"b"=\\';
  for (const customer of ["ada", "ada", "ada", "adam", odd, undefined])
    await op.client.send(cart.add, "k", { customer });
  for (const customer of ["ada", "bob", "bob"])
    await op.client.call(shop.order, { customer, zip: "bad" }).catch(() => {});

  const listed = async (tag) => (await op.lines("invocations", "list", "cart", "--tag", tag)).length;
  // Counting brings the store up to date, so the second round reads from the store.
  for (let round = 0; round < 2; round++) {
    assert.deepEqual(
      [await listed("customer=ada"), await listed(`customer=${odd}`), await listed("constructor=ada")],
      [3, 1, 0],
    );
    for (const filter of [
      ["--status", "queued"],
      ["--reason", "key"],
    ]) {
      const { items, distinct, total } = await op.json(
        "invocations",
        "count",
        "--by",
        "tag:customer",
        ...filter,
      );
      assert.deepEqual(
        [total, distinct, items.map(({ value, count }) => [value, count])],
        [
          5,
          3,
          [
            ["ada", 2],
            [odd, 1],
            ["adam", 1],
            [undefined, 1],
          ],
        ],
      );
    }
  }
  assert.match(await op.text("invocations", "list"), /TARGET +CUSTOMER +STATUS[^]*shop\/order +bob +failed/);
  assert.match(await op.text("invocations", "describe", "shop/order"), /Tag +customer=bob/);
  assert.match(await op.text("invocations", "failures"), /2: bob, ada/);
  assert.equal((await op.json("invocations", "failures", "--tag", "customer=ada")).items[0].count, 1);
  assert.deepEqual(
    await op.harness.rows("SELECT count(*) AS n FROM sys_invocation WHERE tags ->> 'customer' = 'ada'"),
    [{ n: 4 }],
  );
  assert.equal((await op.json("invocations", "kill", "--tag", "customer=ada", "-y")).done, 3);
  assert.match(await op.text("audit"), /tag customer=ada/);
  assert.match(
    (await op.run("invocations", "list", "--tag", "custmer=ada")).stderr,
    /Did you mean "customer"/,
  );
  await op.refused(2, "usage", "invocations", "kill", "--tag", "customer");
  await assert.rejects(op.client.admin.invocations.bulk({ action: "kill", filter: { tags: {} } }), {
    code: "request-invalid",
  });
});

test("a tag path set by an operator survives a deploy, and preserves the digits of a large id", async (t) => {
  const billing = () => service("billing", { charge: () => Promise.reject(new TerminalError("no")) });
  const op = await Operator.start(t, [billing()]);
  await op.text("tags", "set", "billing", "customer=payer.id");
  await op.deploy([billing()]);
  assert.match(await op.text("tags", "list"), /billing +customer +\$\.payer\.id +operator/);
  const body = '{"payer":{"id":9007199254740993},"sum":1}';
  const call = () =>
    fetch(`${op.harness.server.ingressUrl}/billing/charge`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body,
    });
  await call();
  const { restarted } = await op.json(
    "invocations",
    "restart",
    "--tag",
    "customer=9007199254740993",
    "--patch",
    '{"sum":2}',
    "-y",
  );
  const input = await op.client.admin.invocations.payload(restarted[0].newInvocationId, 0);
  assert.equal(new TextDecoder().decode(input), body.replace(":1}", ":2}"));
  const rounded = await op.run(
    "invocations",
    "restart",
    restarted[0].id,
    "--input",
    body.replace("993", "995"),
  );
  assert.match(rounded.stderr, /9007199254740995, which JavaScript rounds/);
  const parsed = JSON.stringify(JSON.parse(body));
  const alreadyRounded = await op.run("invocations", "restart", restarted[0].id, "--input", parsed);
  assert.match(alreadyRounded.stderr, /"id" is a large number that may have been rounded/);
  assert.match((await op.run("tags", "set", "billing", "a=$..b")).stderr, /is not a JSON path/);
  assert.match(
    (await op.run("tags", "set", "billing", ...Array.from({ length: 16 }, (_, n) => `t${n}=a`))).stderr,
    /the limit is 16/,
  );
  await op.text("tags", "delete", "billing", "customer");
  await call();
  assert.equal((await op.lines("invocations", "list"))[0].tags, undefined);
});

test("a bulk restart with an edited input or result can be previewed, run and compared", async (t) => {
  const charged = [];
  const shop = shopOf(charged);
  const op = await Operator.start(t, [shop]);
  for (const customer of ["ada", "ada", "bob"])
    await op.client.call(shop.order, { customer, zip: "bad" }).catch(() => {});
  const mend = [
    "invocations",
    "restart",
    "--tag",
    "customer=ada",
    "--from",
    "failed",
    "--patch",
    '{"zip":"89073"}',
  ];
  assert.match(
    await op.text(...mend, "--dry-run"),
    /charge +2 .* keep its result\nrate +2 .* keep its result\nship +2 .* run it again\n[^]*\n2 would be restarted/,
  );
  const [{ newInvocationId }] = (await op.json(...mend, "-y")).restarted;
  assert.equal(await op.outcome(newInvocationId), "89073");
  assert.match(
    await op.text("invocations", "compare", newInvocationId),
    /Input.*bad.*89073.*different input[^]*ship.*failed in the first/,
  );
  assert.doesNotMatch(
    (await op.client.admin.audit()).items.map(({ detail }) => detail).join(),
    /89073/,
    "viewers see details",
  );

  const [{ id }] = await op.lines("invocations", "list", "--tag", "customer=bob");
  assert.match(
    (await op.run("invocations", "restart", id, "--input", '{"zip":"1"}', "--dry-run")).stderr,
    /\$\.customer +"bob" → \(none\)/,
  );
  await op.refused(1, "request-invalid", "invocations", "restart", id, "--patch", "null");
  const edited = await op.json("invocations", "restart", "--tag", "customer=bob", "--edit", "rate=5", "-y");
  assert.equal(await op.outcome(edited.restarted[0].newInvocationId), "bad");
  assert.deepEqual(charged, ["ada", "ada", "bob"]);
});

test("a move takes the invocations that are compatible with the new code and leaves the others", async (t) => {
  const version = (number) =>
    service(
      "shop",
      { inactivityTimeout: "10ms" },

      {
        order: handler({ tags }, async (ctx, { isLarge }) => {
          await ctx.run(isLarge ? `check ${number}` : "check", () => 1);
          await ctx.sleep("1d");
        }),
      },
    );
  const op = await Operator.start(t, [version(1)]);
  const ids = [];
  for (const order of [
    { customer: "ada" },
    { customer: "ada" },
    { customer: "ada", isLarge: true },
    { customer: "bob" },
  ])
    ids.push((await op.client.send(version(1).order, order)).invocationId);
  for (const id of ids) await op.reaches(id, "suspended");
  await op.text("invocations", "pause", ids[1]);
  const [old, newest] = [op.first.id, (await op.deploy([version(2)])).id];
  const where = () =>
    Promise.all(
      ids.map(async (id) => {
        const { deployment, status } = await op.get(id);
        return `${deployment} ${status}`;
      }),
    );

  const before = await where();
  assert.match(
    (await op.run("invocations", "move", "--tag", "customer=ada", "--dry-run")).stderr,
    /1 would be rejected:\n.*is incompatible with/,
  );
  assert.deepEqual(await where(), before);
  const { done, failed } = JSON.parse(
    (await op.run("invocations", "move", "--tag", "customer=ada", "-y", "--json")).stdout,
  );
  assert.deepEqual([done, failed.map(({ id, code }) => [id, code])], [2, [[ids[2], "move-would-stop"]]]);
  await until(async () => (await where())[0] === `${newest} suspended`);
  assert.deepEqual((await where()).slice(1), [`${newest} paused`, `${old} suspended`, `${old} suspended`]);
  assert.match(await op.text("invocations", "move", ids[0]), /is already on that deployment/);
});

test("the commands in the manual work", async (t) => {
  const shop = shopOf();
  const op = await Operator.start(t, [shop]);
  await op.client.call(shop.order, { customer: "ada", zip: "bad" }).catch(() => {});
  const page = ["guides/tags.md", "operations/repair.md", "reference/manual-repairs.md"]
    .map((path) => readFileSync(new URL(`../../../docs/${path}`, import.meta.url), "utf8"))
    .join("\n");
  assert.ok(page.includes("tags: (order) => ({ customer: order.customer })"));
  const lines = page.match(/^holdfast .*/gm);
  assert.ok(lines.length > 10);
  for (const line of lines) {
    const words = line.match(/'[^']*'|"[^"]*"|\S+/g).map((word) => word.replace(/^(['"])(.*)\1$/, "$2"));
    await op.text(...words.slice(1), ...(words[1] === "repair" ? ["--dry-run"] : []));
  }
});

test("an invocation with an encrypted input gets its tags on the first attempt", async (t) => {
  const codec = aesGcmCodec({ keys: { a: new Uint8Array(32) }, current: "a" });
  const shop = shopOf();
  const front = service("front", {
    send: async (ctx) => (await ctx.send(shop.order, { customer: "ada" }, { delay: "1h" })).invocationId,
  });
  const op = await Operator.start(t, [shop]);
  const endpoint = await serve({ services: [shop, front], port: 0, codec, log: () => {} });
  t.after(() => endpoint.close());
  await op.client.admin.deployments.register({ url: endpoint.url });
  const input = codec.encode(undefined, "input", {
    kind: "input",
    service: "front",
    handler: "send",
    key: "",
  });
  await op.client.call(
    front.send,
    input.length === 0 ? undefined : JSON.parse(new TextDecoder().decode(input)),
  );
  const [{ id, tags: waiting }] = await op.lines("invocations", "list", "shop");
  await op.text("invocations", "reschedule", id);
  assert.deepEqual([waiting, (await op.reaches(id, "completed")).tags], [undefined, { customer: "ada" }]);
});
