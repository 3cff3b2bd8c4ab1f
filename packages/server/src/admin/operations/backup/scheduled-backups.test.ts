import assert from "node:assert/strict";
import { cpSync, readdirSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { dataDirectoryFingerprint, packBackup, type PackedBackup } from "@holdfast/storage/backup";
import { temporaryDirectory, until } from "@holdfast/testkit";

import { VirtualClock } from "../../../base/virtual-clock.ts";
import {
  BackupDirectory,
  backupName,
  openBackupLocation,
  parseBackupTime,
  writeBackupFile,
} from "./backup-location.ts";
import { ownedBackupRegistry } from "./owned-backups.ts";
import { ScheduledBackups } from "./scheduled-backups.ts";

const START = Date.parse("2030-01-01T00:00:00Z");
const HOUR = 3_600_000;

async function make(): Promise<PackedBackup> {
  return packBackup({ version: "1", time: "2030-01-01T00:00:00.000Z", position: 1 }, []);
}

/** An engine that stores one document. */
function engineWith(document?) {
  const propose = async (_record, [change]) => void (document = change);
  return { tables: { documents: { get: () => document } }, propose, copy: () => engineWith(document) };
}

/** Without `owned`, the schedule owns the backups that already exist. */
function schedule(clock: VirtualClock, path: string, makeOne = make, owned?): ScheduledBackups {
  if (owned === undefined) {
    owned = ownedBackupRegistry(engineWith(), () => "owner");
    void owned.write(readdirSync(path));
  }
  const location = new BackupDirectory(path);
  return new ScheduledBackups({
    clock,
    place: location,
    address: path,
    intervalMs: HOUR,
    keep: 2,
    owned,
    make: makeOne,
  });
}

/** Starts a schedule at each of the hours, and stops it when it is idle. */
async function runAt(hours: number[], path: string, owned): Promise<void> {
  for (const hour of hours) {
    const clock = new VirtualClock(START + hour * HOUR);
    const backups = schedule(clock, path, make, owned);
    await settled(clock);
    backups.close();
  }
}

const namesAt = (...hours: number[]) => hours.map((hour) => backupName(START + hour * HOUR));

/** Waits until the work in progress has set its next alarm. */
function settled(clock: VirtualClock): Promise<number> {
  return until(() => (Number.isFinite(clock.nextAlarm()) ? clock.nextAlarm() : undefined));
}

test("backups are created on schedule, the oldest are removed, and other files are kept", async (t) => {
  const path = temporaryDirectory(t);
  writeFileSync(join(path, "notes.txt"), "mine");
  const clock = new VirtualClock(START);
  const backups = schedule(clock, path);
  t.after(() => backups.close());
  for (let hour = 0; hour < 4; hour++) {
    assert.equal(await settled(clock), START + (hour + 1) * HOUR);
    assert.deepEqual(backups.state, { lastAt: START + hour * HOUR, failure: undefined });
    clock.step(START + (hour + 1) * HOUR);
  }
  await settled(clock);
  const names = [START + 3 * HOUR, START + 4 * HOUR].map((at) => backupName(at));
  assert.deepEqual(readdirSync(path), [...names, "notes.txt"]);
});

test("after a restart, the next backup is due one interval after the last", async (t) => {
  const path = temporaryDirectory(t);
  writeFileSync(join(path, backupName(START)), "");
  const clock = new VirtualClock(START + HOUR / 4);
  const backups = schedule(clock, path);
  t.after(() => backups.close());
  assert.equal(await settled(clock), START + HOUR);
  assert.equal(backups.state.lastAt, START);
});

test("backups dated in the future do not delay the schedule, and are removed first", async (t) => {
  const path = temporaryDirectory(t);
  const future = [START + 1_000 * HOUR, START + 2_000 * HOUR].map((at) => backupName(at));
  for (const name of future) writeFileSync(join(path, name), "");
  const clock = new VirtualClock(START);
  const backups = schedule(clock, path);
  t.after(() => backups.close());
  assert.equal(await settled(clock), START + HOUR);
  assert.deepEqual(readdirSync(path), [backupName(START), future[1]]);
  clock.step(START + HOUR);
  await settled(clock);
  assert.deepEqual(readdirSync(path), [backupName(START), backupName(START + HOUR)]);
});

test("a partial backup left by a killed process is removed, and one that is being written is kept", async (t) => {
  const path = temporaryDirectory(t);
  const [left = "", written = ""] = [START - 2 * HOUR, START - HOUR].map((at) => `${backupName(at)}.partial`);
  for (const name of [left, written, "mine.partial"]) writeFileSync(join(path, name), "half");
  for (const name of [left, "mine.partial"]) utimesSync(join(path, name), 1, 1);
  const clock = new VirtualClock(START);
  const backups = schedule(clock, path);
  t.after(() => backups.close());
  await settled(clock);
  assert.deepEqual(readdirSync(path).toSorted(), [written, backupName(START), "mine.partial"].toSorted());
});

test("a backup is not started if the disk has no space for it", async (t) => {
  const path = temporaryDirectory(t);
  const whole = await make();
  const isRead = t.mock.fn(() => whole.contents);
  const large = { ...whole, bytes: 2 ** 60, contents: { ...whole.contents, [Symbol.asyncIterator]: isRead } };
  await assert.rejects(
    writeBackupFile(join(path, "large.tar"), large),
    /\d+ bytes are required, but only \d+ are free/,
  );
  assert.deepEqual([isRead.mock.callCount(), readdirSync(path)], [0, []]);
});

test("a failed backup is reported until one succeeds, and leaves no file", async (t) => {
  const path = temporaryDirectory(t);
  const clock = new VirtualClock(START);
  let isBroken = true;
  const backups = schedule(clock, path, async () => {
    const whole = await make();
    if (!isBroken) return whole;
    async function* contents(): AsyncGenerator<Uint8Array, void, undefined> {
      yield new Uint8Array(10);
      throw new Error("the disk is gone");
    }
    return { ...whole, contents: contents() };
  });
  t.after(() => backups.close());
  const retryAt = await settled(clock);
  assert.ok(retryAt < START + HOUR);
  assert.match(backups.state.failure ?? "", /failed: the disk is gone\. Retrying in 5m/);
  assert.deepEqual(readdirSync(path), []);
  isBroken = false;
  clock.step(retryAt);
  await settled(clock);
  assert.equal(backups.state.failure, undefined);
  assert.equal(readdirSync(path).length, 1);
});

test("an address with an unknown scheme is not treated as a directory", () => {
  for (const address of ["gs://backups/shop", "S3://backups"])
    assert.throws(
      () => openBackupLocation(address, { environment: {} }),
      /is not a supported backup location/,
    );
});

test("a backup name encodes its time", () => {
  assert.equal(parseBackupTime(backupName(START)), START);
  assert.equal(backupName(START), "holdfast-20300101T000000Z.tar");
  for (const name of ["holdfast-20300101T000000Z.tar.partial", "holdfast-20309901T000000Z.tar", "x.tar"])
    assert.equal(parseBackupTime(name), undefined);
});

test("a copied directory does not remove, replace or postpone the original's backups", async (t) => {
  const [path, data, copied] = [1, 2, 3].map(() => temporaryDirectory(t));
  const engine = engineWith();
  const original = ownedBackupRegistry(engine, () => dataDirectoryFingerprint(data));
  await runAt([0, 1], path, original);
  cpSync(data, copied, { recursive: true, preserveTimestamps: true });
  const copy = ownedBackupRegistry(engine.copy(), () => dataDirectoryFingerprint(copied));
  await runAt([1, 2, 3, 4], path, copy);
  assert.deepEqual(readdirSync(path), namesAt(0, 1, 3, 4));
  await runAt([4.5], path, original);
  assert.deepEqual(readdirSync(path), namesAt(1, 3, 4, 4.5));
});

test("a copy with the same owner does not remove the original's later backups", async (t) => {
  const path = temporaryDirectory(t);
  const engine = engineWith();
  const original = ownedBackupRegistry(engine, () => "owner");
  await runAt([0], path, original);
  const copy = ownedBackupRegistry(engine.copy(), () => "owner");
  await runAt([1, 2], path, original);
  await runAt([3, 4, 5], path, copy);
  assert.deepEqual(readdirSync(path), namesAt(1, 2, 4, 5));
});
