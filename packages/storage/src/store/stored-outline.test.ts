import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { test } from "node:test";
import zlib from "node:zlib";

import { decodeInvocation, StateMachine, Tables, type RecordBody } from "@holdfast/engine";
import { TemporaryDirectory } from "@holdfast/testkit";

import { service, workflow } from "../../../engine/src/testing/manifest-builders.ts";
import { World } from "../../../engine/src/testing/test-world.ts";
import { StoreCorruptError, storeRowReader, type RowWrite } from "./checkpoint-store.ts";
import { OUTLINE_INDEX } from "./journal-chunk-key.ts";
import { SqliteStore } from "./sqlite-store.ts";
import { STORE_FORMAT_SPEC } from "./store-format.ts";
import { findStoreDamage } from "./store-verification.ts";

const CALLS = 12;
const PAYLOAD_BYTES = 256 * 1024;
const LATER = 1e10;
const IS_OUTLINE = `place & ${OUTLINE_INDEX} = ${OUTLINE_INDEX}`;
const PROCESS_IO = "/proc/self/io";

function payload(): string {
  return randomBytes((PAYLOAD_BYTES * 3) / 4).toString("base64");
}

async function checkpoint(tables: Tables, store: SqliteStore): Promise<void> {
  tables.freeze();
  tables.encodeFrozen(Infinity);
  await store.commit(tables.frozenWrites() as Iterable<RowWrite>, store.appliedPosition() + 1);
  tables.thaw();
}

/** Creates a store of completed calls, idempotent calls and workflows with large inputs and results. */
async function filledStore(): Promise<{ readonly dir: string; readonly ids: readonly string[] }> {
  const w = new World({ services: [service("mail", ["send"]), workflow("flow", [])], monitored: false });
  const ids = Array.from({ length: CALLS }, (_, index) => {
    const address = index % 3 === 0 ? `flow/${index}/run` : "mail/send";
    const id = w.invoke(address, {
      input: payload(),
      ...(index % 3 === 1 && { idempotencyKey: `${index}` }),
    });
    w.attempt(id).return(payload());
    return id;
  });
  const dir = new TemporaryDirectory().path;
  await using store = await SqliteStore.open({ dir });
  await checkpoint(w.tables, store);
  return { dir, ids };
}

function withDatabase<T>(dir: string, use: (database: DatabaseSync) => T): T {
  const database = new DatabaseSync(join(dir, "checkpoint.db"));
  try {
    return use(database);
  } finally {
    database.close();
  }
}

function rowCounts(dir: string): unknown[] {
  return withDatabase(dir, (database) =>
    ["invocations", "journal", "objects"].map(
      (table) => database.prepare(`SELECT count(*) AS count FROM ${table}`).get()?.["count"],
    ),
  );
}

async function apply(store: SqliteStore, body: RecordBody): Promise<unknown> {
  const tables = new Tables(storeRowReader(store));
  const applied = new StateMachine(tables).apply({ at: LATER, body });
  await checkpoint(tables, store);
  return applied;
}

function expireAll(store: SqliteStore): Promise<unknown> {
  const due = store.findInvocations({
    status: ["completed"],
    expiredAt: LATER,
    order: "expiry",
    limit: CALLS,
  });
  return apply(store, { kind: "expire", ids: due.map(({ id }) => id), budget: false });
}

/** Includes all threads. */
function bytesRead(): number {
  return Number(/rchar: (\d+)/.exec(readFileSync(PROCESS_IO, "utf8"))?.[1]);
}

test("expiry decompresses nothing, and has the same result for rows that have no outline", async (t) => {
  const [current, old] = [await filledStore(), await filledStore()];
  withDatabase(current.dir, (database) =>
    assert.deepEqual([...findStoreDamage(database, STORE_FORMAT_SPEC)], []),
  );
  withDatabase(old.dir, (database) => database.exec(`DELETE FROM journal WHERE ${IS_OUTLINE}`));
  const { mock } = t.mock.method(zlib, "zstdDecompressSync");
  const expire = async (dir: string): Promise<{ applied: unknown; decompressed: number }> => {
    await using store = await SqliteStore.open({ dir, checkedBytesMax: 0 });
    mock.resetCalls();
    return { applied: await expireAll(store), decompressed: mock.callCount() };
  };
  const [withOutlines, without] = [await expire(current.dir), await expire(old.dir)];
  assert.equal(withOutlines.decompressed, 0);
  assert.equal(without.decompressed, 2 * CALLS);
  assert.deepEqual(withOutlines.applied, without.applied);
  for (const { dir } of [current, old]) assert.deepEqual(rowCounts(dir), [0, 0, 0]);
});

test("no thread reads the payloads of expired invocations", { skip: !existsSync(PROCESS_IO) }, async () => {
  const { dir } = await filledStore();
  await using store = await SqliteStore.open({ dir, checkedBytesMax: 0 });
  // The store's thread reads its modules when it starts.
  await store.commit([], store.appliedPosition());
  const before = bytesRead();
  await expireAll(store);
  const read = bytesRead() - before;
  assert.deepEqual(store.countInvocations(), []);
  assert.ok(read < (CALLS * PAYLOAD_BYTES) / 10, `${read} bytes`);
});

test("an invocation that loses only its journal keeps its result, and gets a new outline", async () => {
  const { dir, ids } = await filledStore();
  const [id = ""] = ids;
  await using store = await SqliteStore.open({ dir });
  const stored = () => decodeInvocation(store.get("invocations", id) ?? assert.fail());
  const { result } = stored();
  await apply(store, { kind: "purge", id, journalOnly: true });
  assert.deepEqual([stored().result, stored().journalLength], [result, 0]);
  const outline = decodeInvocation(store.getOutline(id)?.value ?? assert.fail());
  assert.deepEqual({ ...outline, result }, stored());
  assert.equal(outline.result?.kind === "value" && outline.result.value.length, 0);
});

test("a row that replaces an invocation does not inherit its outline", async () => {
  const { dir, ids } = await filledStore();
  await using store = await SqliteStore.open({ dir });
  const [{ id, columns } = assert.fail()] = store.findInvocations({ order: "oldest", limit: ids.length });
  const value = Uint8Array.of(1, 2, 3);
  await store.commit([{ table: "invocations", key: id, value, columns }], 2);
  assert.deepEqual(store.getOutline(id), { value, isWhole: true });
});

for (const [what, damage] of [
  ["outline", `UPDATE journal SET value = substr(value, 2) WHERE ${IS_OUTLINE}`],
  ["column", "UPDATE invocations SET expires_at = 1"],
] as const) {
  test(`a damaged ${what} is reported although the row's value is not read`, async () => {
    const { dir, ids } = await filledStore();
    withDatabase(dir, (database) => database.exec(damage));
    await using store = await SqliteStore.open({ dir, checkedBytesMax: 0 });
    assert.throws(() => store.getOutline(ids[0] ?? ""), StoreCorruptError);
    assert.throws(() => store.findInvocations({ order: "expiry", limit: 1 }), StoreCorruptError);
  });
}
