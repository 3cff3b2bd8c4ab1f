import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { test, type TestContext } from "node:test";

import { seededRandom, temporaryDirectory } from "@holdfast/testkit";

import type { RowWrite, StoreFileCopy } from "./checkpoint-store.ts";
import { SqliteStore } from "./sqlite-store.ts";

const KEYS = 3_000;

function open(t: TestContext): Promise<{ store: SqliteStore; dir: string }> {
  const dir = temporaryDirectory(t);
  return SqliteStore.open({ dir }).then((store) => {
    t.after(() => store.close());
    return { store, dir };
  });
}

/** Returns rows whose values identify the commit that wrote them. */
function rows(commit: number, keys: readonly number[]): RowWrite[] {
  const value = (key: number): Uint8Array => Buffer.from(`${commit}:${key}:`.padEnd(2_000, String(key % 7)));
  return keys.map((key) => ({ table: "objects", key: `k${key}`, value: value(key) }));
}

async function read(
  { contents, bytes, sha256, close }: StoreFileCopy,
  between: (blocks: number) => Promise<void>,
): Promise<Buffer> {
  const blocks: Uint8Array[] = [];
  for await (const block of contents) {
    blocks.push(block);
    await between(blocks.length);
  }
  close();
  const all = Buffer.concat(blocks);
  assert.equal(all.length, bytes);
  assert.equal(sha256(), createHash("sha256").update(all).digest("hex"));
  return all;
}

function commitsIn(t: TestContext, file: Buffer): ReadonlyMap<number, number> {
  const path = join(temporaryDirectory(t), "copy.db");
  writeFileSync(path, file);
  const database = new DatabaseSync(path);
  t.after(() => database.close());
  assert.deepEqual({ ...database.prepare("PRAGMA integrity_check").get() }, { integrity_check: "ok" });
  const counts = new Map<number, number>();
  for (const { value } of database.prepare("SELECT value FROM objects").all()) {
    const commit = Number.parseInt(Buffer.from(value as Uint8Array).toString(), 10);
    counts.set(commit, (counts.get(commit) ?? 0) + 1);
  }
  return counts;
}

test("a copy contains the rows of its commit, regardless of concurrent commits", async (t) => {
  const { store, dir } = await open(t);
  const random = seededRandom(Number(process.env["HOLDFAST_SEED"] ?? 1));
  const all = Array.from({ length: KEYS }, (_, key) => key);
  await store.commit(rows(1, all), 1);
  const copy = await store.copy();
  assert.equal(copy.appliedPosition, 1);
  let position = 1;
  const file = await read(copy, async (blocks) => {
    if (blocks % 4 !== 0) return;
    // Write enough that the write-ahead log is moved into the file each time.
    position += 1;
    await store.commit(
      rows(
        position,
        all.filter(() => random() < 0.9),
      ),
      position,
    );
  });
  assert.ok(position > 4, "there were commits meanwhile");
  assert.deepEqual(commitsIn(t, file), new Map([[1, KEYS]]));
  assert.deepEqual(
    readdirSync(dir).filter((name) => name.includes("copying")),
    [],
  );
  const next = await store.copy();
  assert.equal(next.appliedPosition, position);
  const later = commitsIn(t, await read(next, async () => undefined));
  assert.equal(
    [...later.values()].reduce((sum, count) => sum + count),
    KEYS,
  );
});

test("a query on an older snapshot delays a copy but not commits", async (t) => {
  const { store } = await open(t);
  await store.commit(rows(1, [1, 2]), 1);
  const query = new DatabaseSync(store.filePath, { readOnly: true });
  query.exec("BEGIN");
  query.prepare("SELECT count(*) FROM objects").get();
  await store.commit(rows(2, [1]), 2);
  const copying = store.copy();
  await store.commit(rows(3, [2]), 3);
  query.close();
  const copy = await copying;
  assert.ok(copy.appliedPosition >= 2);
  copy.close();
});

test("only one copy runs at a time, and a closed store cannot be copied", async (t) => {
  const { store } = await open(t);
  await store.commit(rows(1, [1]), 1);
  const first = await store.copy();
  await assert.rejects(store.copy(), /another copy is in progress/);
  first.close();
  const second = await store.copy();
  await store.close();
  await assert.rejects(second.contents.next(), /closed during the copy/);
  await assert.rejects(store.copy(), /in progress|it is closed/);
});
