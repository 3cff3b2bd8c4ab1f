import assert from "node:assert/strict";
import { test } from "node:test";

import { MemoryStore, StoreCorruptError } from "@holdfast/storage";
import { FileIncompleteError, SharedLog } from "@holdfast/storage/shared";

import { Installation } from "./testing/checkpoint-fixture.ts";

const fail = () => Promise.reject(new Error("no response"));
const failingRead = (error) => () => ({
  [Symbol.asyncIterator]: () => ({ next: () => Promise.reject(error) }),
});

/** The checkpoints are at positions 2 and 3, and the log starts at position 3. */
async function trimmed() {
  const shop = new Installation();
  const leader = await shop.lead();
  await leader.write(2);
  return { shop, leader, files: shop.storage.bucket.files };
}

test("only a server without usable local data waits for the object store", async (t) => {
  const { shop, files } = await trimmed();
  assert.equal(await shop.start(), 3);
  const list = t.mock.method(files, "list", fail);
  assert.deepEqual([await shop.start(), list.mock.callCount()], [3, 0]);
  shop.local = { appliedPosition: 0, tables: new Map() };
  await assert.rejects(shop.start(), { name: "CheckpointsUnavailableError", message: /no response/ });
});

test("a failed read is temporary, but missing parts are permanent", async (t) => {
  const { shop, files } = await trimmed();
  const read = t.mock.method(files, "read", failingRead(new Error("no response")));
  await assert.rejects(shop.start(), { name: "CheckpointsUnavailableError" });
  read.mock.mockImplementation(failingRead(new FileIncompleteError("checkpoint")));
  await assert.rejects(shop.start(), { code: "config-invalid", message: /no checkpoint covers/ });
});

test("a server with a bucket loads a checkpoint from the backend, and the leader later removes it", async () => {
  const { shop } = await trimmed();
  for (const [name, contents] of shop.bucket.files) shop.database.files.set(name, contents);
  shop.bucket.files.clear();
  assert.equal(await shop.start(), 3);
  await (await shop.lead()).write(2);
  assert.deepEqual([shop.database.files.size, shop.names.length], [0, 2]);
});

for (const version of ["this", "an earlier"])
  test(`a restored log skips the newer checkpoints of ${version} version`, async () => {
    const { shop, leader } = await trimmed();
    const [restored, continued, late] = [shop.copy(), shop.copy(), shop.copy()];
    await leader.write();
    if (version !== "this") shop.removeMarks();
    assert.equal(await restored.start(), 3);
    await continued.lead();
    assert.equal(await continued.start(), 3);
    assert.match(continued.warnings.join(), /0004.* is ignored/);

    await late.lead();
    shop.bucket.files.delete(shop.names[0]);
    await assert.rejects(late.start(), { code: "config-invalid", hint: /bucket/ });
    assert.equal(late.local.appliedPosition, 0);
  });

test("a server does not start a new installation on emptied tables whose checkpoints remain", async () => {
  const { shop } = await trimmed();
  await assert.rejects(new Installation(undefined, shop.bucket).start(), { message: /log is empty, but/ });
  assert.equal(await new Installation("postgres://db/other", shop.bucket).start(), 0);
});

test("a corrupt local store is rebuilt from an untrimmed log", async (t) => {
  const shop = new Installation();
  await shop.lead();
  const open = t.mock.fn(() => MemoryStore.open());
  open.mock.mockImplementationOnce(() => Promise.reject(new StoreCorruptError("damaged", {})));
  assert.equal(await shop.start(open), 0);
});

test("a follower fails if the next entry exists but cannot be read", async (t) => {
  const { shop, leader } = await trimmed();
  const follower = await SharedLog.open({ store: shop.entries, writer: "follower", edition: 1 });
  await leader.tick();
  t.mock.method(shop.entries, "read", async () => []);
  await assert.rejects(follower.lead(), { name: "LogCorruptError" });
});
