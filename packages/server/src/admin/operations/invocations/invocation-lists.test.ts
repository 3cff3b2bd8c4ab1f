/** Tests lists and counts of invocations while the invocations change. */

import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { toIndexedColumns } from "@holdfast/engine";
import { encodeInvocation } from "@holdfast/engine/internals";
import type { InvocationSummary } from "@holdfast/protocol";
import type { Json } from "@holdfast/testkit";

import { DEPLOYMENT } from "../../../ingress/testing/ingress-harness.ts";
import { AdminHarness } from "../../testing/admin-harness.ts";
import { CALL_FILTER_NAMES, findLocalInvocationPage } from "./invocation-search.ts";

const hang = { service: "Greeter", handler: "hang" } as const;

describe("lists of invocations", () => {
  it("page through delayed invocations by start time", async () => {
    const own = await AdminHarness.start();
    const ids: string[] = [];
    for (const hours of [3, 1, 5, 2, 4]) {
      ids[hours] = await own.invoke(hang, {
        startAt: own.engine.time + hours * 3_600_000,
        scope: hours === 2 ? "other" : "own",
      });
      if (hours === 5) await own.engine.checkpoint();
    }
    await own.invoke(hang, { scope: "own" });
    const { json: first } = await own.get("/invocations?sort=start&scope=own&limit=2");
    const { json: second } = await own.get(
      `/invocations?sort=start&scope=own&limit=2&cursor=${first.nextCursor}`,
    );
    assert.deepEqual(
      [...first.items, ...second.items].map(({ id }) => id),
      [ids[1], ids[3], ids[4], ids[5]],
    );
    assert.equal(second.nextCursor, undefined);
    for (const query of ["order=desc", "cursor=x"])
      assert.equal((await own.get(`/invocations?sort=start&${query}`)).status, 400);
    await own.close();
  });

  it("name the holders of the slots that an invocation is waiting for", async () => {
    const own = await AdminHarness.start();
    await own.send("PUT", "/limits/rules", { pattern: "*", concurrency: 1 });
    await own.invoke(hang, { scope: "other" });
    const [holder, waiting] = [
      await own.invoke(hang, { scope: "own" }),
      await own.invoke(hang, { scope: "own" }),
    ];
    const holdersOf = async (id) =>
      (await own.get(`/invocations/${id}`)).json.slotHolders?.map((each) => each.id);
    assert.deepEqual([await holdersOf(waiting), await holdersOf(holder)], [[holder], undefined]);
    await own.close();
  });

  it("page through memory and the store together, newest first, without gaps or duplicates", async () => {
    const own = await AdminHarness.start();
    const all: string[] = [];
    for (let round = 0; round < 12; round++) {
      own.engine.time += round % 3 === 0 ? 0 : 1_000;
      for (let index = 0; index < 5; index++) all.push(await own.invoke(hang));
      if (round % 4 === 1) await own.engine.checkpoint();
    }
    // Change or delete some of the stored rows.
    for (const id of all.slice(0, 3)) await own.engine.propose({ kind: "kill", id });
    await own.engine.propose({ kind: "purge", id: all[0] ?? "", journalOnly: false });

    const seen: InvocationSummary[] = [];
    let cursor = "";
    do {
      const { json } = await own.get(`/invocations?limit=7${cursor}`);
      seen.push(...json.items);
      cursor = json.nextCursor === undefined ? "" : `&cursor=${json.nextCursor}`;
    } while (cursor !== "");
    assert.deepEqual(seen.map(({ id }) => id).toSorted(), all.slice(1).toSorted());
    const order = seen.map(({ createdAt, id }) => ({ createdAt, id }));
    assert.deepEqual(
      order,
      order.toSorted((a, b) =>
        a.createdAt === b.createdAt ? (a.id < b.id ? -1 : 1) : a.createdAt > b.createdAt ? -1 : 1,
      ),
    );
    const completed = await own.get("/invocations?status=completed&result=failure&failureContains=killed");
    assert.deepEqual(
      completed.json.items.map(({ id }: { id: string }) => id).toSorted(),
      all.slice(1, 3).toSorted(),
    );
    assert.equal(
      (await own.get("/invocations?status=running,paused&limit=1000")).json.items.length,
      all.length - 3,
    );
    await own.close();
  });

  it("have a next page if the only invocation of a page completes during the request", async (t) => {
    const own = await AdminHarness.start();
    t.after(() => own.close());
    const older = await own.invoke(hang);
    own.engine.time += 1_000;
    const newer = await own.invoke(hang);
    t.mock.method(own.engine, "queryWaits").mock.mockImplementationOnce(async () => {
      await own.engine.propose({ kind: "kill", id: newer });
      return new Map();
    });
    const { json: first } = await own.get("/invocations?status=running&limit=1");
    assert.deepEqual(first.items, []);
    const { json: second } = await own.get(`/invocations?status=running&limit=1&cursor=${first.nextCursor}`);
    assert.deepEqual([second.items.map(({ id }) => id), second.nextCursor], [[older], undefined]);
  });

  it("are sorted by duration, and pages stay correct while invocations complete", async () => {
    const own = await AdminHarness.start();
    const ids: string[] = [];
    for (let index = 0; index < 30; index++) ids.push(await own.invoke(hang));
    const expected: string[] = [];
    const complete = async (id: string | undefined): Promise<string> => {
      own.engine.time += 1_000;
      await own.engine.propose({ kind: "kill", id: id ?? "" });
      return id ?? "";
    };
    for (const [index, id] of ids.slice(0, 20).entries()) {
      expected.push(await complete(id));
      if (index === 11) await own.engine.checkpoint();
    }
    for (const order of ["asc", "desc"]) {
      const seen: string[] = [];
      let cursor = "";
      for (;;) {
        const { json } = await own.get(`/invocations?sort=duration&order=${order}&limit=4${cursor}`);
        seen.push(...json.items.map(({ id }: { id: string }) => id));
        if (json.nextCursor === undefined) break;
        cursor = `&cursor=${json.nextCursor}`;
        // This invocation has the longest duration, so it sorts after the page in ascending order, and before it otherwise.
        if (seen.length === 4) expected.push(await complete(ids[expected.length]));
      }
      assert.deepEqual(seen, order === "asc" ? expected : expected.toReversed().slice(1), order);
      const other = await own.get(`/invocations?limit=4${cursor}`);
      assert.match(other.json.message, /does not match the requested sort order/);
    }
    const { json } = await own.get("/invocations?longerThan=5s&shorterThan=8s");
    assert.deepEqual(json.items.map(({ id }: { id: string }) => id).toSorted(), ids.slice(5, 7).toSorted());
    assert.equal((await own.get("/invocations/count?longerThan=5s&shorterThan=8s")).json.total, 2);
    assert.equal((await own.get("/invocations/count?longerThan=soon")).status, 400);
    assert.equal((await own.get("/invocations?sort=colour")).status, 400);
    await own.close();
  });

  it("are sorted by a string field and then newest first, and each page continues where the previous one ended", async () => {
    const own = await AdminHarness.start();
    own.engine.handlers.delete("Counter/add");
    const add = { service: "Counter", handler: "add", key: "a" } as const;
    const made: Array<{ readonly service: string; readonly id: string }> = [];
    for (let index = 0; index < 15; index++) {
      own.engine.time += index % 2 === 0 ? 1_000 : 0;
      const target = index % 3 === 0 ? add : hang;
      made.push({ service: target.service, id: await own.invoke(target) });
      if (index === 8) await own.engine.checkpoint();
    }
    const paused = made.filter(({ service }) => service === "Greeter").slice(2, 5);
    for (const { id } of paused) await own.engine.propose({ kind: "pause", id });
    for (const query of [
      "sort=service",
      "sort=service&order=desc",
      "sort=reason",
      "sort=status&order=desc",
    ]) {
      const seen: InvocationSummary[] = [];
      let cursor = "";
      do {
        const { json } = await own.get(`/invocations?${query}&limit=4${cursor}`);
        seen.push(...json.items);
        cursor = json.nextCursor === undefined ? "" : `&cursor=${json.nextCursor}`;
      } while (cursor !== "");
      assert.deepEqual(seen.map(({ id }) => id).toSorted(), made.map(({ id }) => id).toSorted(), query);
      const textOf = ({ service, status }: InvocationSummary): string => {
        if (query.startsWith("sort=service")) return service;
        return query.startsWith("sort=status") ? status : ({ queued: "key" }[status as string] ?? status);
      };
      const sign = query.endsWith("desc") ? -1 : 1;
      const expected = seen.toSorted(
        (a, b) =>
          sign * (textOf(a) === textOf(b) ? 0 : textOf(a) < textOf(b) ? -1 : 1) ||
          Date.parse(b.createdAt) - Date.parse(a.createdAt) ||
          (a.id < b.id ? -1 : 1),
      );
      assert.deepEqual(seen, expected, query);
    }
    await own.close();
  });

  it("report the no-process reason for as long as no process serves the invocation", async () => {
    const own = await AdminHarness.start();
    const id = await own.invoke(hang);
    await own.engine.checkpoint();
    const counted = async (): Promise<unknown> => (await own.get("/invocations/count?by=reason")).json.items;
    const found = async (reason: string): Promise<number> =>
      (await own.get(`/invocations?reason=${reason}`)).json.items.length;
    const rest = { count: 1, oldest: new Date(own.engine.time).toISOString(), services: ["Greeter"] };
    assert.deepEqual(await counted(), [{ reason: "running", ...rest }]);
    own.engine.healthNow = { deploymentsUnreachable: [DEPLOYMENT] };
    assert.deepEqual(await counted(), [{ reason: "no-process", ...rest }]);
    assert.deepEqual([await found("no-process"), await found("running")], [1, 0]);
    const { json } = await own.get("/invocations?sort=reason");
    assert.deepEqual([json.items[0].id, json.items[0].reason.kind], [id, "no-process"]);
    await own.close();
  });

  it("are counted by status, service, handler and deployment, with the same filters", async () => {
    const own = await AdminHarness.start();
    own.engine.handlers.delete("Counter/add");
    await own.invoke({ service: "Counter", handler: "add", key: "a" });
    await own.engine.checkpoint();
    await own.invoke({ service: "Counter", handler: "add", key: "a" });
    await own.invoke({ service: "Greeter", handler: "hang" });
    for (const checkpointed of [false, true]) {
      if (checkpointed) await own.engine.checkpoint();
      for (const [query, items] of [
        [
          "",
          [
            { status: "running", count: 2 },
            { status: "queued", count: 1 },
          ],
        ],
        [
          "?by=service",
          [
            { service: "Counter", count: 2 },
            { service: "Greeter", count: 1 },
          ],
        ],
        ["?by=handler&service=Counter", [{ service: "Counter", handler: "add", count: 2 }]],
        ["?by=handler&service=Counter&key=a", [{ service: "Counter", handler: "add", count: 2 }]],
        ["?by=service&handler=add&status=queued,paused", [{ service: "Counter", count: 1 }]],
        ["?by=deployment&status=running,paused", [{ deployment: DEPLOYMENT, count: 2 }]],
        ["?by=deployment&status=queued", [{ count: 1 }]],
        [
          "?by=reason",
          [
            { reason: "running", count: 2 },
            { reason: "key", count: 1 },
          ],
        ],
        ["?by=status&reason=key,limit", [{ status: "queued", count: 1 }]],
        ["?result=failure", []],
        ["?createdAfter=2001-01-01T00:00:00Z&handler=hang", [{ status: "running", count: 1 }]],
        ["?createdBefore=2001-01-01T00:00:00Z", []],
        ["?idPrefix=inv_1&handler=hang", [{ status: "running", count: 1 }]],
      ] as const) {
        const { json } = await own.get(`/invocations/count${query}`);
        const counts = json.items.map(({ oldest: _oldest, services: _services, ...item }: Json) => item);
        assert.deepEqual(counts, items, `${query}, checkpointed: ${checkpointed}`);
        assert.equal(
          json.total,
          items.reduce((sum, { count }) => sum + count, 0),
        );
      }
    }
    assert.equal((await own.get("/invocations/count?by=colour")).status, 400);
    await own.close();
  });

  it("are counted while the disk is full, even if it fills up during the count", async (t) => {
    const own = await AdminHarness.start();
    t.after(() => own.close());
    await own.invoke(hang);
    await own.engine.checkpoint();
    await own.invoke(hang);
    const { promise: isAsked, resolve: ask } = Promise.withResolvers<void>();
    // The checkpoint blocks, as it does until disk space is freed.
    t.mock.method(own.engine, "checkpoint", () => {
      ask();
      return new Promise(() => {});
    });
    const counted = own.get("/invocations/count");
    await isAsked;
    own.engine.healthNow = { status: "degraded", reason: "The disk is full" };
    assert.partialDeepStrictEqual((await counted).json.items, [{ status: "running", count: 2 }]);
    assert.deepEqual((await own.get("/health?counts")).json.invocations, { running: 2 });
  });

  it("show each invocation once, even if reading it evicts others from memory", async () => {
    const own = await AdminHarness.start();
    const { engine } = own;
    const first = await own.invoke(hang, { startAt: engine.time + 1_000_000 });
    await engine.checkpoint();
    const row = engine.tables.invocations.get(first);
    assert.ok(row !== undefined);
    const copies = Array.from({ length: 6_000 }, (_, index) => ({
      ...row,
      id: first.slice(0, -4) + String(index).padStart(4, "0"),
      createdAt: row.createdAt - index,
    }));
    const writes = copies.map((copy) => ({
      table: "invocations" as const,
      key: copy.id,
      value: encodeInvocation(copy),
      columns: toIndexedColumns(copy),
    }));
    await engine.store.commit(writes, engine.store.appliedPosition());
    // Load one row near the end of the page, and enough others that reading the page exceeds the cache.
    for (const { id } of [...copies.slice(900, 901), ...copies.slice(1_500, 5_700)])
      engine.tables.invocations.get(id);
    const ids = (
      await findLocalInvocationPage(engine, { filter: {}, limit: 1_000 }, (_, { id }) => [id])
    ).rows.flatMap(({ items }) => items);
    assert.deepEqual([ids.length, new Set(ids).size], [1_000, 1_000]);
    await own.close();
  });

  it("can be filtered by every available filter", async (t) => {
    const own = await AdminHarness.start();
    t.after(() => own.close());
    own.engine.handlers.delete("Counter/add");
    const start = own.engine.time;
    const a = await own.invoke({ service: "Counter", handler: "add", key: "a" }, { idempotencyKey: "i" });
    own.engine.time += 10_000;
    const b = await own.invoke({ service: "Counter", handler: "add", key: "a" });
    const c = await own.invoke({ service: "Greeter", handler: "hang" }, { scope: "s", caller: a });
    const d = await own.invoke(hang);
    own.engine.time += 5_000;
    await own.engine.propose({ kind: "kill", id: d });
    const iso = (at: number): string => new Date(at).toISOString();
    const [killed] = (await own.get("/invocations/failures")).json.items;
    const tried = new Set<string>();
    for (const checkpointed of [false, true]) {
      if (checkpointed) await own.engine.checkpoint();
      for (const [query, expected] of [
        ["service=Counter", [a, b]],
        ["service=Counter&status=queued", [b]],
        ["reason=key", [b]],
        ["reason=running", [a, c]],
        ["handler=hang", [c, d]],
        ["key=a", [a, b]],
        ["idempotencyKey=i", [a]],
        ["scope=s", [c]],
        [`caller=${a}`, [c]],
        ["failureContains=killed", [d]],
        [`failureGroup=${killed.id}`, [d]],
        [`ids=${a},${d}`, [a, d]],
        ["idPrefix=inv_1", [a, b, c, d]],
        [`idPrefix=${a}`, [a]],
        [`deployment=${DEPLOYMENT}`, [a, c, d]],
        [`createdAfter=${iso(start)}`, [b, c, d]],
        [`createdBefore=${iso(start + 1)}`, [a]],
        ["longerThan=4s", [d]],
        ["shorterThan=4s", []],
        ["result=success", []],
        ["event=paid", []],
        ["tags=customer=nobody", []],
      ] as const) {
        for (const name of new URLSearchParams(query).keys()) tried.add(name);
        const { json } = await own.get(`/invocations?${query}`);
        const found = json.items.map(({ id }: { id: string }) => id);
        assert.deepEqual(
          found.toSorted(),
          [...expected].toSorted(),
          `${query}, checkpointed: ${checkpointed}`,
        );
        const counted = await own.get(`/invocations/count?${query}`);
        assert.equal(counted.json.total, expected.length, `count of ${query}, checkpointed: ${checkpointed}`);
      }
    }
    assert.deepEqual([...tried].toSorted(), CALL_FILTER_NAMES.toSorted());
  });
});
