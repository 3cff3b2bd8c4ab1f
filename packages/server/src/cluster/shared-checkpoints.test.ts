import assert from "node:assert/strict";
import { test } from "node:test";

import { checkpointName, checkpointLogId } from "./checkpoint-storage.ts";
import { LogRepair } from "./log-repair.ts";
import { Installation } from "./testing/checkpoint-fixture.ts";

const DAY_MS = 24 * 60 * 60_000;
const fail = () => Promise.reject(new Error("no response"));

test("a small log is checkpointed before it fills up, and two checkpoints remain across leaders", async () => {
  const shop = new Installation();
  await (await shop.lead()).write(2);
  assert.equal(shop.database.first, 3);
  const { checkpoints, write } = await shop.lead();
  await write();
  assert.deepEqual([checkpoints.newest, checkpoints.trimMax, shop.names.length], [5, 3, 2]);
  assert.deepEqual(shop.warnings, []);
});

const MIB = 1024 * 1024;

/** Returns the number of entries after which the leader writes its next checkpoint. */
async function entriesUntilCheckpoint({ checkpoints, subject, tick }, bytesPerEntry = 0) {
  const { newest } = checkpoints;
  while (checkpoints.newest === newest) {
    subject.loggedBytes += bytesPerEntry;
    await tick();
  }
  return checkpoints.newest - newest;
}

test("the entry trigger grows with a large checkpoint, also for a leader that did not write it", async () => {
  const shop = new Installation();
  shop.options = { limits: { logBytes: Number.POSITIVE_INFINITY, entries: 10 } };
  const first = await shop.lead();
  assert.equal(await entriesUntilCheckpoint(first), 10);
  shop.storeBytes = 47 * MIB;
  assert.equal(await entriesUntilCheckpoint(first), 10);
  shop.storeBytes = 16;
  const second = await shop.lead();
  await second.tick();
  assert.equal(await entriesUntilCheckpoint(second), 15);
  assert.equal(await entriesUntilCheckpoint(second), 10);
});

test("a new leader writes a checkpoint if the log has reached the unscaled entry trigger", async () => {
  const shop = new Installation();
  shop.options = { limits: { logBytes: Number.POSITIVE_INFINITY, entries: 10 } };
  shop.storeBytes = 47 * MIB;
  const first = await shop.lead();
  await entriesUntilCheckpoint(first);
  shop.storeBytes = 16;
  for (let count = 0; count < 10; count++) await first.tick();
  const second = await shop.lead();
  await second.tick();
  assert.deepEqual([first.checkpoints.newest, second.checkpoints.newest], [10, 22]);
});

test("the log must grow by the size of a large checkpoint, unless its space is limited", async () => {
  for (const [logBytesMax, entries] of [
    [undefined, 11],
    [4 * MIB, 5],
  ]) {
    const shop = new Installation();
    shop.options = { limits: { logBytes: 1, entries: Number.POSITIVE_INFINITY }, logBytesMax };
    shop.storeBytes = 1_100_000;
    const leader = await shop.lead();
    await leader.write();
    assert.equal(await entriesUntilCheckpoint(leader, 105_000), entries);
  }
});

test("a store that fails its check neither replaces a checkpoint nor allows a trim", async () => {
  const shop = new Installation();
  const { subject, write } = await shop.lead();
  await write(2);
  const before = [shop.names, shop.database.first];
  subject.store = { verify: fail };
  await write(2);
  assert.deepEqual([shop.names, shop.database.first], before);
  assert.equal(shop.warnings.length, 2);
});

test("a restored log neither relies on nor removes the checkpoints of the abandoned history", async () => {
  const shop = new Installation();
  const original = await shop.lead();
  const restored = shop.copy();
  await original.write(3);
  const abandoned = shop.names;
  const { log, checkpoints, tick, write } = await restored.lead();
  for (let count = 0; count < 5; count++) {
    assert.equal(await checkpoints.findNewest(log), 0);
    await tick();
  }
  await write();
  assert.equal(restored.database.first, 1);
  await write(3);
  assert.deepEqual([shop.names.slice(0, 2), shop.names.length], [abandoned, 4]);
  assert.equal(await restored.start(), log.tail());
});

test("a copy of the database never removes or overwrites a checkpoint of the original", async () => {
  const shop = new Installation();
  const original = await shop.lead();
  await original.write(2);
  const staging = shop.copy("postgres://db/staging");
  await original.tick();
  await original.write();
  const before = new Map(shop.bucket.files);
  // The copy inherits the older checkpoint, and writes its first one at the position of the newer one.
  await (await staging.lead()).write(5);
  for (const [name, contents] of before) assert.equal(shop.bucket.files.get(name), contents);
  assert.deepEqual([shop.names.length, await shop.start(), await staging.start()], [4, 5, 9]);
});

test("a new password does not change the owner of the checkpoints", () => {
  assert.equal(checkpointLogId("mysql://user:old@db/shop"), checkpointLogId("mysql://user:new@db/shop"));
});

test("checkpoints of an earlier version are superseded immediately, and allow no trim", async () => {
  const shop = new Installation();
  await (await shop.lead()).write(2);
  shop.removeMarks();
  const { log, checkpoints, tick, write } = await shop.lead();
  assert.equal(await checkpoints.findNewest(log), 3);
  await tick();
  await tick();
  assert.deepEqual([checkpoints.newest, checkpoints.trimMax], [5, 0]);
  await write(2);
  assert.equal(shop.names.length, 4);
});

test("a checkpoint that is damaged on arrival allows no trim", async (t) => {
  const shop = new Installation();
  const { checkpoints, write } = await shop.lead();
  await write();
  t.mock.method(shop.storage.bucket.files, "write", async (name) => shop.bucket.files.set(name, []));
  await write(2);
  assert.deepEqual([checkpoints.newest, shop.database.first, shop.names.length], [2, 1, 1]);
  assert.match(shop.warnings.at(-1), /damaged when it was read back/);
});

test("later damage to a checkpoint is reported, and the checkpoint is superseded", async () => {
  const shop = new Installation();
  const { checkpoints, tick, write } = await shop.lead();
  await write(2);
  shop.bucket.files.set(shop.names[1], []);
  await tick(DAY_MS);
  assert.match(shop.warnings.join(), /0003-.* is damaged/);
  for (let count = 0; count < 4; count++) await tick();
  assert.deepEqual([checkpoints.trimMax, checkpoints.newest, shop.names.length], [5, 6, 2]);
});

test("the leader finds a changed byte in an old entry", async () => {
  const shop = new Installation();
  const { log, tick } = await shop.lead();
  for (let count = 0; count < 200; count++) await tick();
  let now = 0;
  const clock = { elapsed: () => (now += DAY_MS) };
  const repair = new LogRepair({ clock, entries: shop.entries, log, values: new Map(), onWarning() {} });
  const checkAll = async () => {
    for (let count = 0; count < 20; count++) await repair.check(log.tail(), async () => 0);
    return repair.isIncomplete;
  };
  assert.equal(await checkAll(), false);
  shop.database.entries.get(190)[41] ^= 1;
  assert.equal(await checkAll(), true);
});

test("a failed repair is retried with a growing delay", async () => {
  const { delays, tick } = await new Installation().lead({
    isIncomplete: true,
    async check() {},
    repair: fail,
  });
  for (let count = 0; count < 7; count++) await tick();
  assert.deepEqual(delays.slice(1), [1_000, 2_000, 4_000, 8_000, 16_000, 30_000, 30_000]);
});

test("a repair trims up to its own checkpoint, even if a checkpoint with a higher position exists", async () => {
  const shop = new Installation();
  shop.bucket.files.set(checkpointName(500, new Uint8Array(16)), []);
  let written;
  const repair = async (write) => (written = await write());
  await (await shop.lead({ isIncomplete: true, async check() {}, repair })).tick();
  assert.equal(written, 2);
});

test("failed periodic checkpoints do not lengthen the retry delay of a repair", async () => {
  const repair = { isIncomplete: false, async check() {}, repair: fail };
  const { subject, delays, write } = await new Installation().lead(repair);
  subject.backUp = fail;
  await write(2);
  repair.isIncomplete = true;
  await write(2);
  assert.deepEqual(delays.slice(1), [30_000, 30_000, 1_000, 2_000]);
});
