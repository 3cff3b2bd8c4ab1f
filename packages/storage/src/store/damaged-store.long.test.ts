/** Tests LOG-8 for the store: a flipped bit is either detected or harmless. It is never returned as data. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { afterEach, before, beforeEach, describe, it } from "node:test";

import { TemporaryDirectory } from "@holdfast/testkit";

import { put, row } from "./checkpoint-store.contract.ts";
import {
  StoreCorruptError,
  StoreFormatError,
  type CheckpointStore,
  type InvocationQuery,
  type RowWrite,
} from "./checkpoint-store.ts";
import { SqliteStore } from "./sqlite-store.ts";

/**
 * The distance between flipped bytes. It is odd, so that every kind of byte in a page is hit. `HOLDFAST_FLIP_STEP=1` flips
 * every byte.
 */
const STEP = Number(process.env["HOLDFAST_FLIP_STEP"] ?? 1009);
const INVOCATIONS = 60;
const KEY_VALUE_TABLES = ["objects", "inbox", "promises", "timers", "deployments", "meta"] as const;
const STATUSES = ["running", "suspended", "completed"];

/** Returns deterministic text that compresses to about half its size. */
function randomText(length: number): string {
  let text = "";
  while (text.length < length) text += createHash("sha256").update(text).digest("hex");
  return text;
}

const WRITES: readonly RowWrite[] = [
  ...Array.from({ length: INVOCATIONS }, (_, index) => {
    const id = `inv_${String(index).padStart(8, "0")}`;
    const status = STATUSES[index % STATUSES.length] ?? "";
    const ended = status === "completed" ? { completedAt: 50 + index, nextRemovalAt: 90 + index } : {};
    const columns = {
      status,
      key: index % 2 === 0 ? `k${index}` : "",
      createdAt: 1_000 + index,
      size: index,
    };
    return [
      row(id, { ...columns, ...ended }),
      put("journal", `${id}/000000000`, `journal of ${id} `.repeat(4)),
    ];
  }).flat(),
  ...KEY_VALUE_TABLES.flatMap((table) =>
    Array.from({ length: 40 }, (_, index) =>
      put(table, `${table}/${index}`, `value ${index} of ${table} `.repeat(3)),
    ),
  ),
  // Both values are longer than a page. The first is longer even when compressed.
  put("objects", "large", randomText(30_000)),
  put("objects", "compressed", "large ".repeat(3_000)),
];
const APPLIED = 7;

const QUERIES: readonly InvocationQuery[] = [
  { order: "newest", limit: 1_000 },
  { order: "oldest", status: ["running"], limit: 1_000 },
  { order: "oldest", service: "cart", limit: 1_000 },
  { order: "longest", limit: 1_000 },
  { order: "oldest", service: "cart", key: "k4", limit: 1_000 },
  { order: "expiry", status: ["completed"], expiredAt: 1_000, limit: 1_000 },
  { order: "oldest", idPrefix: "inv_0000", limit: 1_000 },
];

type Read = { readonly what: string; readonly run: (store: CheckpointStore) => unknown };

/** Every kind of read that the store supports. */
const READS: readonly Read[] = [
  { what: "position", run: (store) => store.appliedPosition() },
  { what: "counts", run: (store) => store.countInvocations() },
  { what: "bytes", run: (store) => store.completedBytes() },
  ...WRITES.map(({ table, key }) => ({
    what: `get ${table} ${key}`,
    run: (store: CheckpointStore) => store.get(table, key),
  })),
  ...(["invocations", ...KEY_VALUE_TABLES] as const).map((table) => ({
    what: `scan ${table}`,
    run: (store: CheckpointStore) => store.scan(table, "", "~", 1_000),
  })),
  ...QUERIES.map((query) => ({
    what: `find ${JSON.stringify(query)}`,
    run: (store: CheckpointStore) => store.findInvocations(query),
  })),
];

type Outcome = "refused" | "right" | "missing";

describe("a store with a flipped bit", () => {
  let dir = "";
  let flipped = "";
  let intact: Buffer = Buffer.alloc(0);
  const expected = new Map<Read, string>();

  before(async () => {
    dir = new TemporaryDirectory().path;
    const store = await SqliteStore.open({ dir });
    await store.commit(WRITES, APPLIED);
    for (const read of READS) expected.set(read, JSON.stringify(read.run(store), plain));
    await store.close();
    intact = readFileSync(join(dir, "checkpoint.db"));
    flipped = join(dir, "flipped");
  });

  /** Runs all reads, and fails if one returns data that was never written. */
  async function readAll(checkedBytesMax: number | undefined, what: string): Promise<Outcome> {
    let store: SqliteStore;
    try {
      store = await SqliteStore.open({
        dir: flipped,
        ...(checkedBytesMax === undefined ? {} : { checkedBytesMax }),
      });
    } catch (error) {
      assertNamed(error, what);
      return "refused";
    }
    let outcome: Outcome = "right";
    try {
      for (const read of READS) {
        let found: unknown;
        try {
          found = read.run(store);
        } catch (error) {
          assertNamed(error, `${what}, ${read.what}`);
          outcome = "refused";
          continue;
        }
        const right = expected.get(read) ?? "";
        if (JSON.stringify(found, plain) === right) continue;
        assert.ok(isPartOf(found, right), `${what}, ${read.what}: ${JSON.stringify(found, plain)}`);
        if (outcome === "right") outcome = "missing";
      }
      return outcome;
    } finally {
      await store.close();
    }
  }

  async function flipEach(checkedBytesMax: number | undefined): Promise<Record<Outcome, number>> {
    const tally: Record<Outcome, number> = { refused: 0, right: 0, missing: 0 };
    for (let offset = 0, bit = 0; offset < intact.length; offset += STEP, bit = (bit + 3) % 8) {
      rmSync(flipped, { recursive: true, force: true });
      mkdirSync(flipped);
      const bytes = Buffer.from(intact);
      bytes.writeUInt8(bytes.readUInt8(offset) ^ (1 << bit), offset);
      writeFileSync(join(flipped, "checkpoint.db"), bytes);
      tally[await readAll(checkedBytesMax, `bit ${bit} of byte ${offset}`)] += 1;
    }
    return tally;
  }

  it("is either rejected or returns everything that was written", async () => {
    const tally = await flipEach(undefined);
    if (process.env["HOLDFAST_FLIP_STEP"]) console.error(intact.length, tally);
    assert.ok(tally.refused > 10, "flips are noticed");
    assert.ok(tally.right > 5, "flips where nothing is written do not matter");
    assert.equal(tally.missing, 0);
  });

  it("never returns wrong data, even when it is too large to be checked on open", async () => {
    const tally = await flipEach(0);
    if (process.env["HOLDFAST_FLIP_STEP"]) console.error(intact.length, tally);
    assert.ok(tally.refused > 10, "flips are noticed");
  });
});

describe("a row that was changed while the store is open", () => {
  let dir = "";
  let store: SqliteStore;
  const told: StoreCorruptError[] = [];

  beforeEach(async () => {
    dir = new TemporaryDirectory().path;
    told.length = 0;
    store = await SqliteStore.open({ dir });
    await store.commit(WRITES, APPLIED);
    store.onDamaged((reason) => told.push(reason));
  });

  afterEach(async () => {
    await store.close();
  });

  function change(sql: string): void {
    const database = new DatabaseSync(join(dir, "checkpoint.db"));
    database.exec(sql);
    database.close();
  }

  const changes: ReadonlyArray<readonly [sql: string, read: (from: SqliteStore) => unknown, table: string]> =
    [
      [
        "UPDATE objects SET value = x'00' WHERE key = 'objects/3'",
        (from) => from.get("objects", "objects/3"),
        "objects",
      ],
      [
        "UPDATE timers SET key = 'timers/99' WHERE key = 'timers/3'",
        (from) => from.scan("timers", "", "~", 99),
        "timers",
      ],
      [
        "UPDATE invocations SET value = x'00'",
        (from) => from.get("invocations", "inv_00000003"),
        "invocations",
      ],
      [
        "UPDATE invocations SET size = 1",
        (from) => from.findInvocations({ order: "oldest", limit: 9 }),
        "invocations",
      ],
      [
        "UPDATE invocations SET size = 2",
        (from) => from.searchInvocations({ order: "oldest", limit: 9 }),
        "invocations",
      ],
      [
        "UPDATE invocations SET group_id = 77",
        (from) => from.get("invocations", "inv_00000003"),
        "invocations",
      ],
      [
        "UPDATE invocations SET id = 'inv_x' WHERE number = 4",
        (from) => from.scan("invocations", "", "~", 99),
        "invocations",
      ],
      [
        "UPDATE journal SET value = x'00'",
        (from) => from.get("journal", "inv_00000003/000000000"),
        "journal",
      ],
    ];
  for (const [sql, read, table] of changes) {
    it(`causes an error that names it, and is reported once: ${sql}`, async () => {
      change(sql);
      for (let again = 0; again < 2; again++) {
        await assert.rejects(
          async () => read(store),
          (error) => error instanceof StoreCorruptError && error.report.table === table,
        );
      }
      assert.equal(told.length, 1);
      assert.equal(told[0]?.report.table, table);
    });
  }

  it("prevents the counts from being rewritten, so that no commit succeeds", async () => {
    change("UPDATE invocation_groups SET count = count + 1 WHERE status = 'running'");
    assert.throws(() => store.countInvocations(), StoreCorruptError);
    await assert.rejects(store.commit([put("objects", "new", "1")], APPLIED + 1), StoreCorruptError);
    assert.equal(told.length, 1);
  });
});

function assertNamed(error: unknown, what: string): void {
  if (error instanceof StoreFormatError) return;
  assert.ok(
    error instanceof StoreCorruptError,
    `${what}: ${String(error)} ${error instanceof Error ? error.stack : ""}`,
  );
  assert.match(error.message, /checkpoint\.db.*table .*holdfast doctor.*backup/s);
}

/** Returns true if the result is undefined or a subset of the expected rows. */
function isPartOf(found: unknown, right: string): boolean {
  if (found === undefined) return true;
  return Array.isArray(found) && found.every((each) => right.includes(JSON.stringify(each, plain)));
}

function plain(_key: string, value: unknown): unknown {
  return value instanceof Uint8Array ? Buffer.from(value).toString("latin1") : value;
}
