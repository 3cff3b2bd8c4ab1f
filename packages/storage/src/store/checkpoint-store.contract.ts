import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { seededRandom } from "@holdfast/testkit";

import type {
  CheckpointStore,
  InvocationSearchRow,
  InvocationOrder,
  InvocationQuery,
  RowWrite,
  StoreTable,
} from "./checkpoint-store.ts";
import { sortCursor } from "./invocation-filter-sort.ts";

/** Storage on which a store can be opened repeatedly. */
export interface StoreUnderTest {
  open(): Promise<CheckpointStore>;
  dispose(): Promise<void>;
}

type Check = (title: string, body: (fixture: StoreUnderTest) => Promise<void>) => void;

/** Defines the tests that every store implementation must pass. Each test gets its own storage. */
export function storeContract(name: string, factory: () => Promise<StoreUnderTest>): void {
  describe(`${name} keeps the store contract:`, () => {
    const check: Check = (title, body) => {
      it(title, async () => {
        const fixture = await factory();
        try {
          await body(fixture);
        } finally {
          await fixture.dispose();
        }
      });
    };
    checkRows(check);
    checkCommits(check);
    checkSearch(check);
    checkCounts(check);
  });
}

function checkRows(check: Check): void {
  check("a new store is empty", async (fixture) => {
    const store = await fixture.open();
    assert.equal(store.appliedPosition(), 0);
    assert.equal(store.get("objects", "a"), undefined);
    assert.deepEqual(store.scan("inbox", "", "~", 10), []);
    assert.deepEqual(store.countInvocations(), []);
    assert.equal(store.completedBytes(), 0);
    assert.deepEqual(store.findInvocations({ order: "newest", limit: 10 }), []);
    await store.close();
  });

  check("the sizes of a key range are returned in pages", async (fixture) => {
    const store = await fixture.open();
    const keys = ["a", "b\u0000x", "b\u0000y", "b\u{1F600}", "c"];
    await store.commit(
      keys.map((key, index) => ({ table: "meta", key, value: new Uint8Array(index + 1).fill(1) })),
      1,
    );
    assert.deepEqual(store.sizes("meta", "b", "c", 1), [[keys[1], 2]]);
    assert.deepEqual(store.sizes("meta", "b\u0000x", "c", 5), [
      [keys[2], 3],
      [keys[3], 4],
    ]);
    await store.close();
  });

  check("rows of every table are read back byte for byte, even after reopening", async (fixture) => {
    const tables: StoreTable[] = ["objects", "inbox", "promises", "timers", "deployments", "meta"];
    const store = await fixture.open();
    const writes = tables.flatMap((table, index): RowWrite[] => [
      { table, key: "empty", value: new Uint8Array(0) },
      { table, key: "large", value: new Uint8Array(600_000).fill(index + 1) },
    ]);
    for (const chunk of ["inv_1/000000000", "inv_1/000000007"])
      writes.push({ table: "journal", key: chunk, value: bytes(`chunk ${chunk}`) });
    await store.commit([...writes, row("inv_1", { status: "running" })], 7);
    const expectAll = (opened: CheckpointStore): void => {
      for (const { table, key, value } of writes) assert.deepEqual(opened.get(table, key), value);
      assert.deepEqual(opened.get("invocations", "inv_1"), bytes("inv_1"));
      assert.equal(opened.appliedPosition(), 7);
    };
    expectAll(store);
    await store.close();
    const reopened = await fixture.open();
    expectAll(reopened);
    await reopened.close();
  });

  check("the last write to a row wins, and a delete removes the row", async (fixture) => {
    const store = await fixture.open();
    await store.commit([put("objects", "a", "1"), put("objects", "b", "1"), put("objects", "a", "2")], 1);
    assert.deepEqual(store.get("objects", "a"), bytes("2"));
    await store.commit([put("objects", "a", "3"), remove("objects", "b"), remove("objects", "never")], 2);
    assert.deepEqual(store.get("objects", "a"), bytes("3"));
    assert.equal(store.get("objects", "b"), undefined);
    await store.commit(
      [remove("objects", "a"), put("objects", "a", "4"), put("objects", "c", "1"), remove("objects", "c")],
      3,
    );
    assert.deepEqual(store.get("objects", "a"), bytes("4"));
    assert.equal(store.get("objects", "c"), undefined);
    await store.close();
  });

  check("a journal chunk is stored even if large rows separate it from its invocation", async (fixture) => {
    const store = await fixture.open();
    await store.commit([put("journal", "a/000000000", "chunk"), ...bulk("b", 20, 64_000), row("a", {})], 1);
    assert.equal(new TextDecoder().decode(store.get("journal", "a/000000000")), "chunk");
  });

  check("journal chunks are stored per invocation", async (fixture) => {
    const store = await fixture.open();
    const chunk = (id: string, first: number, value?: string): RowWrite => ({
      table: "journal",
      key: `${id}/${String(first).padStart(9, "0")}`,
      value: value === undefined ? undefined : bytes(value),
    });
    const read = (id: string, ...firsts: number[]): Array<string | undefined> =>
      firsts.map((first) => {
        const value = store.get("journal", chunk(id, first).key);
        return value === undefined ? undefined : new TextDecoder().decode(value);
      });
    const writes = [
      chunk("a", 0, "a0"),
      row("a", {}),
      row("b", {}),
      chunk("b", 0, "b0"),
      chunk("c", 0, "c0"),
    ];
    await store.commit([...writes, row("c", {})], 1);
    await store.commit([chunk("b", 999_999_999, "b9"), chunk("a", 7, "old"), chunk("a", 7, "a7")], 2);
    assert.deepEqual(read("a", 0, 7), ["a0", "a7"]);
    assert.deepEqual(read("b", 0, 999_999_999), ["b0", "b9"]);
    // Delete and rewrite chunks, with and without their invocation's row.
    await store.commit(
      [chunk("a", 0), chunk("a", 7), chunk("a", 0, "new"), row("a", { status: "completed" })],
      3,
    );
    await store.commit([chunk("c", 0, "c1"), chunk("c", 0), chunk("c", 3, "c3")], 4);
    assert.deepEqual(read("a", 0, 7), ["new", undefined]);
    assert.deepEqual(read("c", 0, 3), [undefined, "c3"]);
    await store.commit([chunk("c", 3), remove("invocations", "c"), chunk("b", 5), chunk("never", 0)], 5);
    await store.commit([row("d", {}), row("c", {})], 6);
    assert.deepEqual([...read("c", 0, 3), ...read("d", 0, 3), ...read("never", 0)], Array(5).fill(undefined));
    assert.deepEqual(read("b", 0, 999_999_999), ["b0", "b9"]);
    await store.close();
  });

  check("a scan yields the rows of its range in order, up to its limit", async (fixture) => {
    const store = await fixture.open();
    const keys = ["b/9", "a/1", "b/10", "c", "b", "b/", "b/1\u0000x", "b/1", "B/1", "b0", "b/2"];
    await store.commit(
      keys.map((key) => put("timers", key, key)),
      1,
    );
    const inRange = ["b/", "b/1", "b/1\u0000x", "b/10", "b/2", "b/9"];
    assert.deepEqual(
      store.scan("timers", "b/", "b0", 100),
      inRange.map((key) => [key, bytes(key)] as const),
    );
    assert.deepEqual(
      store.scan("timers", "b/1", "b0", 2).map(([key]) => key),
      ["b/1", "b/1\u0000x"],
    );
    assert.deepEqual(store.scan("timers", "b/", "b0", 0), []);
    assert.deepEqual(store.scan("timers", "x", "y", 5), []);
    assert.deepEqual(store.scan("timers", "b0", "b/", 5), []);
    await store.close();
  });

  check("returned bytes are stable, and modifying them does not change the store", async (fixture) => {
    const store = await fixture.open();
    await store.commit([put("objects", "a", "first"), put("objects", "b", "second")], 1);
    const first = store.get("objects", "a");
    const second = store.get("objects", "b");
    await store.commit([put("objects", "a", "other")], 2);
    assert.deepEqual([first, second], [bytes("first"), bytes("second")]);
    second?.fill(0);
    assert.deepEqual(store.get("objects", "b"), bytes("second"));
    await store.close();
  });

  check("invocations are scanned by id", async (fixture) => {
    const store = await fixture.open();
    await store.commit([row("inv_2", {}), row("inv_1", {}), row("inv_3", {})], 1);
    assert.deepEqual(
      store.scan("invocations", "inv_1", "inv_3", 10).map(([key]) => key),
      ["inv_1", "inv_2"],
    );
    await store.close();
  });
}

function checkCommits(check: Check): void {
  check("a commit copies the caller's bytes and leaves them usable", async (fixture) => {
    const store = await fixture.open();
    const buffer = new Uint8Array(100).fill(5);
    await store.commit([{ table: "objects", key: "a", value: buffer.subarray(10, 20) }], 1);
    assert.deepEqual(store.get("objects", "a"), new Uint8Array(10).fill(5));
    assert.equal(buffer.length, 100);
    buffer.fill(9);
    assert.deepEqual(store.get("objects", "a"), new Uint8Array(10).fill(5));
    await store.close();
  });

  check("reads see exactly the last resolved commit while another is in flight", async (fixture) => {
    const store = await fixture.open();
    await store.commit([put("objects", "a", "old"), row("inv_1", { status: "running" })], 1);
    const writes: RowWrite[] = [
      put("objects", "a", "new"),
      row("inv_1", { status: "completed", completedAt: 5 }),
    ];
    for (let index = 0; index < 3000; index++) writes.push(put("objects", `x${index}`, "x"));
    let resolved = false;
    const committed = store.commit(writes, 2).then(() => {
      resolved = true;
    });
    for (let turn = 0; !resolved; turn++) {
      assert.deepEqual(store.get("objects", "a"), bytes("old"));
      assert.equal(store.appliedPosition(), 1);
      assert.equal(store.completedBytes(), 0);
      assert.deepEqual(
        store.countInvocations().map(({ status }) => status),
        ["running"],
      );
      await nextTurn();
    }
    await committed;
    assert.deepEqual(store.get("objects", "a"), bytes("new"));
    assert.equal(store.appliedPosition(), 2);
    assert.equal(store.scan("objects", "x", "y", 5000).length, 3000);
    await store.close();
  });

  check("a commit without rows advances the position", async (fixture) => {
    const store = await fixture.open();
    await store.commit([], 12);
    assert.equal(store.appliedPosition(), 12);
    await store.close();
    const reopened = await fixture.open();
    assert.equal(reopened.appliedPosition(), 12);
    await reopened.close();
  });

  check("an invalid commit is rejected and leaves the store unchanged", async (fixture) => {
    const store = await fixture.open();
    await store.commit([put("objects", "a", "1")], 5);
    const incomplete: RowWrite = { table: "invocations", key: "inv_1", value: bytes("x") };
    await assert.rejects(store.commit([put("objects", "a", "2"), incomplete], 6), /columns are missing/);
    await assert.rejects(store.commit([put("objects", "a", "2")], 4), /already at position 5/);
    const underWay = store.commit([put("objects", "b", "1")], 6);
    await assert.rejects(store.commit([put("objects", "a", "2")], 7), /another commit is in progress/);
    await underWay;
    assert.deepEqual(store.get("objects", "a"), bytes("1"));
    assert.equal(store.appliedPosition(), 6);
    await store.commit([put("objects", "a", "3")], 8);
    assert.deepEqual(store.get("objects", "a"), bytes("3"));
    await store.close();
    await assert.rejects(store.commit([], 9), /closed/);
  });
}

function checkSearch(check: Check): void {
  check("searches with combined filters match a linear scan of the rows", async (fixture) => {
    const store = await fixture.open();
    const rows = sampleRows();
    await store.commit(rows, 1);
    for (const [index, query] of sampleQueries().entries()) {
      const expected = expectedIds(rows, query);
      const found = store.findInvocations(query);
      assert.deepEqual(
        found.map(({ id }) => id),
        expected,
        JSON.stringify(query),
      );
      for (const { id, columns } of found) {
        const input = rows.find(({ key }) => key === id)?.columns;
        assert.deepEqual(columns, input && { ...input, reason: reasonIn(query, input) });
      }
      // A background search builds the same statements, so a sample is enough.
      if (index % 5 !== 0) continue;
      assert.deepEqual(await store.searchInvocations(query), found, JSON.stringify(query));
      const one = found.at(-1);
      if (one === undefined) continue;
      const searched = await store.searchInvocations({ ...query, containing: [one.id.slice(1), one.id] });
      assert.deepEqual(searched, [one]);
    }
    await store.close();
  });

  check("counts with combined filters match a linear scan of the rows", async (fixture) => {
    const store = await fixture.open();
    const rows = sampleRows();
    await store.commit(rows, 1);
    for (const { order, limit: _limit, idPrefix, expiredAt, ...conditions } of sampleQueries()) {
      if (order !== "newest" || idPrefix !== undefined || expiredAt !== undefined) continue;
      const ids = new Set(expectedIds(rows, { ...conditions, order: "oldest", limit: 1_000 }));
      const expected = rows.flatMap(({ key, columns }) =>
        columns !== undefined && ids.has(key) ? [columns] : [],
      );
      const counts = await store.countMatching(conditions);
      const text = JSON.stringify(conditions);
      assert.deepEqual(
        sorted(counts.map(({ oldest: _oldest, ...count }) => count)),
        countsOf(expected),
        text,
      );
      const oldest = Math.min(...counts.map((count) => count.oldest));
      assert.equal(oldest, Math.min(...expected.map(({ createdAt }) => createdAt)), text);
    }
    await store.close();
  });

  for (const order of ORDERS) {
    check(`pagination in ${order} order returns every row once`, async (fixture) => {
      const store = await fixture.open();
      const rows = sampleRows();
      await store.commit(rows, 1);
      const ids: string[] = [];
      let after: InvocationQuery["after"];
      for (;;) {
        const query: InvocationQuery = after === undefined ? { order, limit: 7 } : { order, limit: 7, after };
        const hits = store.findInvocations(query);
        ids.push(...hits.map(({ id }) => id));
        const last = hits.at(-1);
        if (last === undefined) break;
        after = sortCursor(order, last.id, last.columns);
      }
      assert.deepEqual(ids, expectedIds(rows, { order, limit: 1000 }));
      await store.close();
    });
  }
}

function checkCounts(check: Check): void {
  check("counts and total completed bytes reflect every row change", async (fixture) => {
    const store = await fixture.open();
    const model = new Map<string, InvocationSearchRow>();
    const random = seededRandom(11);
    for (let round = 1; round <= 12; round++) {
      const writes: RowWrite[] = [];
      for (let index = 0; index < 40; index++) {
        const id = `inv_${Math.floor(random() * 60)}`;
        if (random() < 0.25) {
          writes.push(remove("invocations", id));
          model.delete(id);
          continue;
        }
        const write = sampleRow(id, random);
        writes.push(write);
        if (write.columns !== undefined) model.set(id, write.columns);
      }
      await store.commit(writes, round);
      assert.deepEqual(sorted(store.countInvocations()), countsOf(model.values()));
      assert.equal(store.completedBytes(), completedBytesOf(model.values()));
    }
    await store.close();
    const reopened = await fixture.open();
    assert.deepEqual(sorted(reopened.countInvocations()), countsOf(model.values()));
    assert.equal(reopened.completedBytes(), completedBytesOf(model.values()));
    await reopened.close();
  });
}

const INDEX_ORDERS = ["newest", "oldest", "longest", "shortest", "expiry"] as const;
const TEXT_ORDERS = ["reason asc", "reason desc", "service asc", "status desc"] as const;
const ORDERS: readonly InvocationOrder[] = [...INDEX_ORDERS, ...TEXT_ORDERS];
const STATUSES = ["scheduled", "running", "suspended", "completed", "failed"];
const SERVICES = ["cart", "checkout", "mail"];

function sampleRows(): RowWrite[] {
  const random = seededRandom(5);
  return Array.from({ length: 60 }, (_, index) =>
    sampleRow(`inv_1${index.toString(36).padStart(6, "a")}`, random),
  );
}

function sampleRow(id: string, random: () => number): RowWrite {
  const pick = (from: readonly string[]): string => from[Math.floor(random() * from.length)] ?? "";
  const status = pick(STATUSES);
  const ended = status === "completed" || status === "failed";
  const createdAt = 1000 + Math.floor(random() * 20);
  return row(id, {
    status,
    service: pick(SERVICES),
    handler: pick(["add", "pay"]),
    key: pick(["", "", "k1", "k2"]),
    deployment: pick(["dp_1", "dp_2"]),
    result: ended ? pick(["success", "failure"]) : "",
    reason: ended ? "" : pick(["timer", "decision", "retry"]),
    createdAt,
    modifiedAt: createdAt + 3,
    completedAt: ended ? createdAt + Math.floor(random() * 4) : undefined,
    nextRemovalAt: ended && random() < 0.8 ? createdAt + Math.floor(random() * 10) : undefined,
    size: Math.floor(random() * 1000),
  });
}

/**
 * Returns sample queries. Index orders get every combination of up to three filters and some larger ones. Other orders get
 * each filter alone.
 */
function sampleQueries(): InvocationQuery[] {
  const filters: Array<Partial<InvocationQuery>> = [
    { status: ["completed", "failed", "completed", "unknown"] },
    { service: "cart" },
    { handler: "pay" },
    { key: "k1" },
    { deployment: "dp_2" },
    { result: "failure" },
    { longerThan: 0, shorterThan: 3 },
    { createdBefore: 1015 },
    { createdAfter: 1003 },
    { expiredAt: 1012 },
    { idPrefix: "inv_1aaaaa" },
  ];
  const queries: InvocationQuery[] = [];
  for (const order of ORDERS) {
    for (let subset = 0; subset < 1 << filters.length; subset++) {
      const chosen = filters.filter((_, index) => (subset & (1 << index)) !== 0);
      const isByText = TEXT_ORDERS.some((each) => each === order);
      if (isByText ? chosen.length > 1 : chosen.length > 3 && subset % 23 !== 0) continue;
      queries.push(Object.assign({ order, limit: 9 }, ...chosen));
    }
    for (const filter of [
      { status: [] },
      { status: ["running"] },
      { idPrefix: "inv" },
      { idPrefix: "" },
      { key: "" },
      { completedAfter: 1010 },
      { reason: ["timer", "retry"] },
      { reason: ["no-process", "retry"], reachable: ["dp_1"] },
      { reason: ["timer"], reachable: ["dp_1"], service: "cart", createdAfter: 1003 },
    ]) {
      queries.push({ order, limit: 100, ...filter });
    }
    queries.push({ order, limit: 0 });
  }
  return queries;
}

function expectedIds(rows: readonly RowWrite[], query: InvocationQuery): string[] {
  const found = rows.flatMap(({ key: id, columns }) => {
    if (columns === undefined) return [];
    const { createdAt, completedAt, nextRemovalAt } = columns;
    const duration = completedAt === undefined ? undefined : completedAt - createdAt;
    const reason = reasonIn(query, columns);
    const [by = "", direction] = query.order.split(" ");
    const sortValue =
      direction === undefined
        ? {
            newest: createdAt,
            oldest: createdAt,
            longest: duration,
            shortest: duration,
            expiry: nextRemovalAt,
          }[by]
        : { ...columns, reason }[by as "reason" | "service" | "status"];
    const keep =
      (query.status?.includes(columns.status) ?? true) &&
      (query.service ?? columns.service) === columns.service &&
      (query.handler ?? columns.handler) === columns.handler &&
      (query.key ?? columns.key) === columns.key &&
      (query.deployment ?? columns.deployment) === columns.deployment &&
      (query.result ?? columns.result) === columns.result &&
      (query.reason?.includes(reason) ?? true) &&
      id.startsWith(query.idPrefix ?? "") &&
      columns.createdAt < (query.createdBefore ?? Infinity) &&
      columns.createdAt > (query.createdAfter ?? -Infinity) &&
      (query.expiredAt === undefined || (nextRemovalAt ?? Infinity) <= query.expiredAt) &&
      (query.completedAfter === undefined || (completedAt ?? -Infinity) > query.completedAfter) &&
      (query.longerThan === undefined || (duration ?? -Infinity) > query.longerThan) &&
      (query.shorterThan === undefined || (duration ?? Infinity) < query.shorterThan);
    return keep && sortValue !== undefined ? [{ id, sortValue, createdAt }] : [];
  });
  const sign = /^newest|^longest|desc$/.test(query.order) ? -1 : 1;
  const timeSign = query.order.includes(" ") ? -1 : sign;
  found.sort(
    (a, b) =>
      (a.sortValue === b.sortValue ? 0 : last(a.sortValue) < last(b.sortValue) ? -sign : sign) ||
      timeSign * (a.createdAt - b.createdAt) ||
      (a.id < b.id ? -1 : 1),
  );
  return found.slice(0, query.limit).map(({ id }) => id);
}

/** Makes an empty string sort last. */
function last(value: number | string): number | string {
  return value === "" ? "~" : value;
}

function reasonIn(
  { reachable }: InvocationQuery,
  { status, deployment, reason }: InvocationSearchRow,
): string {
  const isLost = status === "running" && reachable !== undefined && !reachable.includes(deployment);
  return isLost ? "no-process" : reason;
}

function countsOf(rows: Iterable<InvocationSearchRow>): unknown[] {
  const groups = Map.groupBy(rows, ({ service, handler, status, deployment, result, reason }) =>
    JSON.stringify({ service, handler, status, deployment, result, reason }),
  );
  return sorted([...groups].map(([group, { length }]) => ({ ...JSON.parse(group), count: length })));
}

function sorted(counts: readonly unknown[]): unknown[] {
  return counts.toSorted((a, b) => (JSON.stringify(a) < JSON.stringify(b) ? -1 : 1));
}

function completedBytesOf(rows: Iterable<InvocationSearchRow>): number {
  let total = 0;
  for (const { completedAt, size } of rows) if (completedAt !== undefined) total += size;
  return total;
}

export function row(id: string, columns: Partial<InvocationSearchRow>): RowWrite {
  const complete: InvocationSearchRow = {
    status: "running",
    service: "cart",
    handler: "add",
    key: "",
    deployment: "dp_1",
    result: "",
    reason: "",
    createdAt: 1,
    modifiedAt: 1,
    completedAt: undefined,
    nextRemovalAt: undefined,
    size: 10,
    ...columns,
  };
  return { table: "invocations", key: id, value: bytes(id), columns: complete };
}

export function put(table: StoreTable, key: string, value: string): RowWrite {
  return { table, key, value: bytes(value) };
}

export function remove(table: StoreTable, key: string): RowWrite {
  return { table, key, value: undefined };
}

export function bytes(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}

function nextTurn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

/** Returns `count` rows of `size` bytes each. */
export function bulk(prefix: string, count: number, size: number): RowWrite[] {
  return Array.from({ length: count }, (_, index) => ({
    table: "objects",
    key: `${prefix}/${String(index).padStart(6, "0")}`,
    value: new Uint8Array(size).fill(index),
  }));
}

/** Returns the writes that remove the rows of `bulk`. */
export function removal(prefix: string, count: number): RowWrite[] {
  return bulk(prefix, count, 0).map(({ key }) => remove("objects", key));
}
