import assert from "node:assert/strict";
import { it } from "node:test";

import { object, TerminalError } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { compareStrings, mergePages, mergePartitionPages } from "./operations/pagination/merge-pages.ts";
import { partitionedAdmin } from "./testing/partitioned-admin.ts";

const box = object("box", {
  put: async (ctx) => ctx.state.set("n", 1),
  fail: async () => {
    throw new TerminalError("out of stock");
  },
  /** Calls the next key, or waits for a decision at the end of the chain. */
  chain: async (ctx, [next, ...rest]: string[]) =>
    next === undefined ? await ctx.awakeable().promise : await ctx.call(box.chain, next, rest),
});

const idsOf = (items) => items.map(({ id }) => id);

it("does not pass the end of a partition whose page is short", () => {
  const row = (place: string) => ({ place, items: [place] });
  const runs = [
    { rows: [row("a"), row("d")], end: undefined },
    { rows: [], end: "b" },
  ];
  assert.deepEqual(mergePartitionPages(runs, 10, compareStrings, String), { items: ["a"], nextCursor: "b" });
});

it("keeps the page of the only partition unchanged", () => {
  // Sorting would reverse these keys.
  const items = ["a\uFF01", "a\u{1F600}"];
  for (const page of [{ items }, { items, nextCursor: items[1] }])
    assert.deepEqual(mergePages([page], 2, String), page);
});

it("merges lists, counts, failures and search results", async (t) => {
  const { get, send, counted, pages, keyIn, adminUrl, request, servers } = await partitionedAdmin(t, [box]);
  await request("PUT", `${adminUrl}/tags`, { service: "box", paths: { who: "$.who" } });
  const keys = ["a", "b", "c"].flatMap((prefix) => [0, 1, 2].map((partition) => keyIn(partition, prefix)));
  const ids = await Promise.all(keys.map((key) => send(`/box/${key}/put`)));
  // "ada" is the most frequent value overall, but not in any one partition.
  for (const [index, key] of keys.entries())
    ids.push(await send(`/box/${key}/fail`, { who: index < 3 ? "ada" : `user${index % 3}` }));
  await counted("status=completed", 18);

  const all = (await get("/invocations")).items;
  assert.deepEqual(idsOf(all).sort(), ids.toSorted());
  const times = all.map(({ createdAt }) => createdAt);
  assert.deepEqual(times, times.toSorted().reverse());
  for (const query of ["", "sort=duration&order=asc&result=failure"])
    assert.deepEqual(
      idsOf(await pages(`/invocations?${query}`, 4)),
      idsOf((await get(`/invocations?${query}`)).items),
    );
  assert.deepEqual(idsOf((await get(`/invocations?ids=${ids[2].slice(0, 25)}`)).items), [ids[2]]);

  assert.deepEqual(
    (await pages("/services/box/state?", 2)).map(({ key }) => key),
    keys.toSorted(),
  );
  const objects = await get("/objects?limit=5");
  assert.deepEqual(
    [objects.items.map(({ key }) => key), objects.hasMore],
    [keys.toSorted().slice(0, 5), true],
  );
  const byTag = await get("/invocations/count?by=tag:who&handler=fail");
  assert.deepEqual([byTag.distinct, byTag.items[0].value, byTag.items[0].count], [4, "ada", 3]);
  const [group, other] = (await get("/invocations/failures")).items;
  assert.deepEqual(
    [group.count, group.tags.who.distinct, group.tags.who.top[0], other],
    [9, 4, { value: "ada", count: 3 }, undefined],
  );
  assert.equal((await get(`/search?q=${ids[1]}`)).items[0].invocation.id, ids[1]);
  assert.deepEqual(
    (await get("/search?q=box/c")).items.flatMap(({ key }) => key ?? []).sort(),
    keys.slice(6).sort(),
  );
  assert.equal((await get("/health?counts=true")).invocations.completed, 18);

  const delayed = await Promise.all(keys.map((key) => send(`/box/${key}/put`, null, "?delay=1h")));
  assert.equal((await get("/counts")).inFlight, 9);
  // Timers of different partitions can have the same key.
  for (const { engine } of servers) {
    const timers = engine.tables.timers.scan("", "~", 100).filter(([, { kind }]) => kind === "start");
    const same = timers.map(([, timer], index) => [`${"9".repeat(16)}-${index}`, timer]);
    t.mock.method(engine.tables.timers, "scan", (from, to) =>
      same.filter(([key]) => key >= from && key < to),
    );
  }
  assert.deepEqual(idsOf(await pages("/invocations?sort=start", 2)).sort(), delayed.sort());
});

it("follows call trees, blocking chains and cancellations across partitions", async (t) => {
  const { get, post, send, counted, pages, keyIn, partitionOf, adminUrl } = await partitionedAdmin(t, [box]);
  const root = await send(`/box/${keyIn(1)}/chain`, [keyIn(2), keyIn(0), keyIn(1, "last")]);
  const [{ invocation: leaf }] = await until(async () => {
    const { items } = await get("/decisions");
    return items.length > 0 && items;
  });
  await counted("reason=call", 3);
  const tree = await get(`/invocations/${leaf.id}/tree`);
  assert.deepEqual([tree.root, tree.isTruncated], [root, false]);
  assert.deepEqual(
    tree.nodes.map(({ id, depth }) => [partitionOf(id), depth]),
    [
      [1, 0],
      [2, 1],
      [0, 2],
      [1, 3],
    ],
  );
  assert.deepEqual(idsOf((await get(`/invocations/${root}/tree`)).nodes), idsOf(tree.nodes));
  const { blockedBy, callees } = await get(`/invocations/${root}`);
  assert.deepEqual(
    blockedBy.chain.map(({ invocation }) => invocation.id),
    idsOf(tree.nodes.slice(1)),
  );
  assert.deepEqual(idsOf(callees), [tree.nodes[1].id]);

  const reader = (await fetch(`${adminUrl}/changes?invocation=${leaf.id}`)).body.getReader();
  await reader.read();
  await post(`/invocations/${tree.nodes[1].id}/cancel`);
  assert.ok(JSON.parse(Buffer.from((await reader.read()).value).toString()).changes > 0);
  await reader.cancel();
  await counted("status=completed", 4);
  const actionsOf = (items) => items.map(({ action }) => action);
  assert.deepEqual(actionsOf(await pages("/audit?", 1)), ["cancel", "register deployment"]);
  assert.deepEqual(actionsOf((await get(`/audit?contains=${leaf.id}`)).items), ["cancel"]);
});

it("reports a partition that does not respond, and never omits it silently", async (t) => {
  const { get, send, keyIn, stop, servers, adminUrl } = await partitionedAdmin(t, [box], {
    "session.attemptsMax": 900,
  });
  assert.equal((await get("/config")).items.find(({ key }) => key === "session.attemptsMax").value, "900");
  const well = await get("/health");
  assert.deepEqual([well.status, idsOf(well.partitions)], ["ok", [0, 1, 2]]);
  await stop(2);
  const { partitions } = servers[0].engine;
  const call = partitions.call.bind(partitions);
  t.mock.method(partitions, "call", (to, procedure, input, options) =>
    call(to, procedure, input, to === 2 ? { timeoutMs: 1 } : options),
  );
  for (const path of [
    "invocations",
    "invocations/count",
    "invocations/failures",
    "counts",
    "audit",
    "objects",
    "search?q=a",
  ])
    assert.equal((await (await fetch(`${adminUrl}/${path}`)).json()).error, "partition-unavailable", path);

  const { engine } = servers[1];
  await send(`/box/${keyIn(1)}/chain`, [keyIn(2)]);
  await until(() => engine.links.outboxes().some(({ messages }) => messages > 0));
  const later = engine.now() + 60_000;
  t.mock.method(engine, "now", () => later);
  const outboxes = engine.links.outboxes().map((outbox) => ({ ...outbox, hasDiverged: outbox.to === 0 }));
  t.mock.method(engine.links, "outboxes", () => outboxes);
  const health = await get("/health?counts=true");
  assert.deepEqual([health.status, health.invocations], ["degraded", undefined]);
  assert.deepEqual(
    health.partitions.map(({ status }) => status),
    ["active", "active", "unavailable"],
  );
  assert.deepEqual(
    health.problems
      .filter(({ code }) => code.startsWith("partition-"))
      .map(({ code, partition }) => `${code} ${partition}`),
    ["partition-unavailable 2", "partition-link-diverged 0", "partition-outbox-stuck 2"],
  );
  const lines = (await (await fetch(`${adminUrl}/metrics`)).text()).trim().split("\n");
  assert.deepEqual(
    lines.filter((line) => !line.startsWith("#") && !/partition="[01]"/.test(line)),
    [
      'holdfast_partition_up{partition="2"} 0',
      'holdfast_problems{code="partition-unavailable",partition="2"} 1',
    ],
  );
  assert.ok(lines.includes('holdfast_partition_outbox_messages{to="2",partition="1"} 1'));
});

it("is degraded while a partition cannot deliver its messages", async (t) => {
  const { get, servers } = await partitionedAdmin(t, [box]);
  const { engine } = servers[1];
  const [outbox] = engine.links.outboxes();
  let state = {};
  t.mock.method(engine.links, "outboxes", () => [{ ...outbox, to: 0, oldestSentAt: 0, ...state }]);
  for (const [change, status, codes] of [
    [{ hasDiverged: true }, "degraded", ["partition-link-diverged"]],
    [{ oldestSentAt: engine.now() - 60_000 }, "degraded", ["partition-outbox-stuck"]],
    [{}, "ok", []],
  ]) {
    state = change;
    const health = await get("/health");
    const found = health.problems.map(({ code }) => code).filter((code) => code.startsWith("partition-"));
    assert.deepEqual([health.status, found], [status, codes]);
  }
});
