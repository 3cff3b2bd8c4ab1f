import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";

import { formatAwakeableId } from "@holdfast/protocol";
import { handler, object, service, workflow } from "@holdfast/sdk";

import { QueryHarness } from "../../../sql/testing/query-harness.ts";
import { adminAt } from "../../testing/admin-reader.ts";

const billing = service("billing", {
  charge: handler(
    { tags: ({ customer }) => ({ customer }) },
    async (_ctx, _order: { customer: string }) => {},
  ),
  report: handler({ schedule: { cron: "@yearly" } }, async () => {}),
});
const cart = object("cart", {
  look: async () => {},
  fill: async (ctx) => ctx.state.set("items", 1),
  empty: async (ctx) => ctx.state.clearAll(),
});
const signup = workflow("signup", async () => {});

const cleanups: Array<() => unknown> = [];
let harness: QueryHarness;
let admin: ReturnType<typeof adminAt>;
let charged: string;
let looked: string;
let signedUp: string;

async function run(path: string, input: unknown, idempotencyKey: string): Promise<string> {
  const sent = await harness.call(`${path}/send`, input, { "idempotency-key": idempotencyKey });
  await harness.until(sent.invocationId, "completed");
  return sent.invocationId;
}

const search = (q: string) => admin(`/search?${new URLSearchParams({ q })}`);

/** Returns each confirmed result as one line. */
async function found(text: string): Promise<string[]> {
  const confirmed = (await search(text)).items.filter(({ isUnconfirmed }) => isUnconfirmed !== true);
  return confirmed.map(({ invocation, ...fields }) =>
    [...Object.values(fields), ...(invocation === undefined ? [] : [invocation.id])].join(" "),
  );
}

before(async () => {
  const t = { after: (cleanup) => void cleanups.push(cleanup) };
  harness = await QueryHarness.start(t, [billing, cart, signup], { "checkpoint.interval": "1h" });
  admin = adminAt({ url: harness.server.adminUrl });
  charged = await run("/billing/charge", { customer: "adam" }, "order-17");
  await run("/billing/charge", { customer: "ada" }, "order-170");
  await run("/billing/charge", { customer: '100% "🙂"x' }, "other");
  looked = await run("/cart/ada/look", null, "visit-1");
  await run(`/cart/${encodeURIComponent("a_%🙂/x")}/look`, null, "visit-2");
  await admin(`/invocations/${await run("/cart/grace/fill", null, "visit-3")}/purge`, {});
  signedUp = await harness.send("/signup/adele/run");
  await harness.until(signedUp, "completed");
});
after(async () => {
  for (const cleanup of cleanups) await cleanup();
});

for (const place of ["before a checkpoint", "after a checkpoint"]) {
  describe(`a search ${place}`, () => {
    before(() => (place.startsWith("after") ? harness.server.engine.checkpoint() : undefined));

    it("finds an invocation by id, prefix, awakeable and idempotency key", async () => {
      for (const text of [charged, charged.slice(0, 30), ` "${charged}"\n`, formatAwakeableId(charged, 17)])
        assert.deepEqual(await found(text), [`invocation id ${charged}`], text);
      const [exact, ...others] = await found("order-17");
      assert.deepEqual([exact, others.length], [`invocation idempotencyKey ${charged}`, 1]);
      assert.deepEqual(await found("visit-1"), [`invocation idempotencyKey ${looked}`]);
    });

    it("finds keys without state, keys without invocations, and completed workflows", async () => {
      assert.deepEqual(await found("cart/ad"), ["key cart ada object"]);
      assert.deepEqual(await found("gra"), ["key cart grace object"]);
      assert.deepEqual(await found("ade"), [`key signup adele workflow ${signedUp}`]);
    });

    it("lists exact matches first", async () => {
      assert.deepEqual(await found("ada"), ["key cart ada object", "tag customer ada", "tag customer adam"]);
      assert.deepEqual(await found("customer=ada"), ["tag customer ada", "tag customer adam"]);
    });

    it("marks a typed tag that no recent invocation has", async () => {
      const tag = { kind: "tag", name: "customer", value: "zoe", isUnconfirmed: true };
      assert.deepEqual(await search("customer=zoe"), { items: [tag] });
      assert.deepEqual(await search("region="), { items: [] });
    });

    it("suggests the defined tag names for a value that no recent invocation has", async () => {
      const tag = { kind: "tag", name: "customer", isUnconfirmed: true };
      assert.deepEqual(await search("zoe"), { items: [{ ...tag, value: "zoe" }] });
      assert.deepEqual((await search("ad")).items.at(-1), { ...tag, value: "ad" });
      for (const text of ["ada", charged, formatAwakeableId(charged, 17), "x".repeat(257)])
        assert.equal((await search(text)).items.at(-1)?.isUnconfirmed, undefined, text);
    });

    it("finds services, handlers, schedules and deployments", async () => {
      assert.deepEqual(await found("ILLIN"), ["service billing", "schedule billing/report"]);
      assert.deepEqual(await found("charge"), ["service billing charge"]);
      assert.deepEqual(await found("billing/rep"), ["service billing report", "schedule billing/report"]);
      const [{ id }] = (await admin("/deployments")).items;
      assert.deepEqual(
        (await search(id.slice(0, 12))).items.map((item) => item.id),
        [id],
      );
    });

    it("treats every character as text", async () => {
      assert.deepEqual(await found("a_%🙂/"), ["key cart a_%🙂/x object"]);
      assert.deepEqual(await found('100% "🙂"x'), ['tag customer 100% "🙂"x']);
      for (const text of ["", ' "" ', "%", "_da", "a%", "\u0000", "\ud83d", "語".repeat(600)])
        assert.deepEqual(await found(text), [], text.slice(0, 10));
    });
  });
}

it("finds an invocation that is no longer recent by its complete idempotency key", async (t) => {
  await harness.server.engine.checkpoint();
  t.mock.method(harness.server.engine.tables.invocations, "inSteps", () => []);
  t.mock.method(harness.server.engine.store, "findLabels", async () => ({ tags: [], invocations: [] }));
  assert.deepEqual(await found("order-17"), [`invocation idempotencyKey ${charged}`]);
});

it("suggests at most three tag names, starting with the most common one", async () => {
  const paths = { a: "$.a", b: "$.b", customer: "$.customer", d: "$.d" };
  const response = await fetch(`${harness.server.adminUrl}/tags`, {
    method: "PUT",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ service: "cart", paths }),
  });
  assert.equal(response.status, 200, await response.text());
  assert.deepEqual(
    (await search("zoe")).items.map(({ name }) => name),
    ["customer", "a", "b"],
  );
});

it("merges the keys with state in memory and in the store, without sorting the rows in memory", async (t) => {
  const { engine } = harness.server;
  const fill = async (key: string) =>
    admin(`/invocations/${await run(`/cart/${key}/fill`, null, key)}/purge`, {});
  for (const key of ["kim-1", "kim-2", "kim-3"]) await fill(key);
  await engine.checkpoint();
  await fill("kim-4");
  await admin(`/invocations/${await run("/cart/kim-2/empty", null, "empty")}/purge`, {});
  const each = t.mock.method(engine.tables.objects, "each");
  assert.deepEqual(await found("kim"), [
    "key cart kim-1 object",
    "key cart kim-3 object",
    "key cart kim-4 object",
  ]);
  assert.equal(each.mock.callCount(), 0);
});
