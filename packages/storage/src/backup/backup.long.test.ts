/** Tests backups of stopped directories, and the ways in which a backup can be invalid. */

import assert from "node:assert/strict";
import {
  chownSync,
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { test } from "node:test";
import { fileURLToPath } from "node:url";

import { readRestoreHistory } from "@holdfast/engine";
import { STORE_VERSION_MIN } from "@holdfast/engine/versions";
import { seededRandom, temporaryDirectory, until } from "@holdfast/testkit";

import { openDataDirectory } from "../data-directory.ts";
import { lockDirectory } from "../directory-lock.ts";
import { inspectDataDirectory, inspectDirectoryWithTables } from "../doctor.ts";
import { EmbeddedLog } from "../log/embedded-log.ts";
import {
  BackupDamagedError,
  BackupVersionError,
  packBackup,
  unpackBackup,
  type BackupFile,
  type PackedBackup,
} from "./archive.ts";
import { backUpOffline } from "./offline-backup.ts";
import { DirectoryNotEmptyError, restoreBackup } from "./restore.ts";
import { decodeUstarHeader, encodeUstarHeader } from "./tar.ts";

type Bytes = Uint8Array<ArrayBufferLike>;

async function all(backup: PackedBackup): Promise<Buffer> {
  await using packing = backup;
  const { bytes, contents } = packing;
  const packed = Buffer.concat(await Array.fromAsync(contents));
  assert.equal(packed.length, bytes);
  return packed;
}

async function* streamOf(...chunks: readonly Bytes[]): AsyncGenerator<Bytes> {
  yield* chunks;
}

type Cleaning = { after(run: () => void): void };

/** Returns a copy of a fixture, because inspecting a directory locks it. */
function directoryOf(t: Cleaning, fixture: string): string {
  const directory = join(temporaryDirectory(t), "data");
  const source = fileURLToPath(new URL(`../fixtures/data-format-${fixture}`, import.meta.url));
  cpSync(source, directory, { recursive: true });
  return directory;
}

async function backupOf(t: Cleaning, fixture: string): Promise<Buffer> {
  return all(await backUpOffline(directoryOf(t, fixture), "1.2.3"));
}

for (const fixture of [
  "3",
  "3-busy",
  "4",
  "4-busy",
  "5",
  "5-busy",
  "6",
  "6-busy",
  "7",
  "7-busy",
  "8",
  "8-busy",
  "9",
  "9-busy",
  "10",
  "10-busy",
  "11",
  "11-busy",
]) {
  test(`a stopped directory of format ${fixture} is backed up and restored with its log`, async (t) => {
    const before = await inspectDataDirectory(directoryOf(t, fixture));
    const backup = await backupOf(t, fixture);
    const restored = join(temporaryDirectory(t), "new", "restored");
    const manifest = await restoreBackup(streamOf(backup), restored);
    assert.deepEqual(
      [manifest.format, manifest.version, manifest.position],
      [1, "1.2.3", before.log?.lastPosition],
    );
    const after = await inspectDataDirectory(restored);
    assert.deepEqual(after.problems, []);
    assert.deepEqual(after.tables, before.tables);
    // Only a start upgrades the data, so that the release that wrote it can still open it.
    if (before.store.format >= STORE_VERSION_MIN) assert.equal(after.store.format, before.store.format);
    else assert.ok(after.store.format >= STORE_VERSION_MIN);
    // Fencing tokens are derived from positions.
    assert.ok(after.store.appliedPosition >= 1_000_000_000);
    assert.ok(
      (after.log?.lastPosition ?? 0) > after.store.appliedPosition,
      "the log behind the checkpoint is there",
    );
    assert.equal(statSync(join(restored, "checkpoint.db")).mode & 0o777, 0o600);
    assert.equal(statSync(restored).mode & 0o777, 0o700);
  });
}

test("stopped partitions are lost from their newest record on, however late they are backed up", async (t) => {
  const times: number[] = [];
  await inspectDirectoryWithTables(directoryOf(t, "10-partitions"), ({ meta }) => void times.push(meta.now));
  const restored = join(temporaryDirectory(t), "restored");
  await restoreBackup(streamOf(await backupOf(t, "10-partitions")), restored);
  const earlier: unknown[] = [];
  await inspectDirectoryWithTables(
    restored,
    (tables) => void earlier.push(readRestoreHistory(tables)?.earlier),
  );
  assert.deepEqual(
    earlier,
    times.map(() => [[0, Math.max(...times)]]),
  );
});

test("unreadable data is still restored, unless it should be passive", async (t) => {
  const directory = directoryOf(t, "10-busy");
  {
    await using log = await EmbeddedLog.open({ dir: join(directory, "log") });
    await log.append({ position: log.tail() + 1, payload: Buffer.alloc(9, 0xff) }, log.tail());
  }
  const names = [
    "checkpoint.db",
    ...readdirSync(join(directory, "log"))
      .filter((name) => name.endsWith(".segment"))
      .map((name) => `log/${name}`),
  ];
  const files = names.map((name) => {
    const contents = readFileSync(join(directory, name));
    return { name, bytes: contents.length, contents: [contents] };
  });
  const about = { version: "1", time: "2030-01-01T00:00:00Z", position: 1 };
  const [notices, parent] = [[] as string[], temporaryDirectory(t)];
  await restoreBackup(packBackup(about, files).contents, join(parent, "plain"), {
    onNotice: (text) => notices.push(text),
  });
  assert.match(notices.join(), /cannot read all of their data/);
  await assert.rejects(
    restoreBackup(packBackup({ ...about, restoreWindowMs: 1 }, files).contents, join(parent, "protected")),
  );
  assert.deepEqual(readdirSync(parent), ["plain"]);
});

test("a damaged or truncated backup is rejected and leaves no files behind", async (t) => {
  const backup = await backupOf(t, "4");
  const parent = temporaryDirectory(t);
  const random = seededRandom(Number(process.env["HOLDFAST_SEED"] ?? 1));
  const refused = async (changed: Bytes, what: string): Promise<void> => {
    const directory = join(parent, "restored");
    await assert.rejects(restoreBackup(streamOf(changed), directory), BackupDamagedError, what);
    assert.deepEqual(readdirSync(parent), [], what);
  };
  // The last kilobyte is the tar end-of-archive padding.
  const length = backup.lastIndexOf("\n") + 1;
  for (let round = 0; round < 30; round++) {
    const at = Math.floor(random() * length);
    await refused(backup.subarray(0, at), `cut at ${at}`);
    const changed = Buffer.from(backup);
    changed[at] = (changed[at] ?? 0) ^ (1 << Math.floor(random() * 8));
    if (isPadding(backup, at)) continue;
    await refused(changed, `changed at ${at}`);
  }
  await refused(Buffer.from("something else".padEnd(2_000)), "text");
  await refused(Buffer.alloc(0), "nothing");
});

/** Returns true if the offset is in the zero padding after a file, which carries no data. */
function isPadding(backup: Buffer, at: number): boolean {
  for (let header = 0; header < backup.length;) {
    const entry = decodeUstarHeader(backup.subarray(header, header + 512));
    if (entry === undefined || entry === "end") return true;
    const end = header + 512 + entry.bytes;
    const next = Math.ceil(end / 512) * 512;
    if (at < next) return at >= end;
    header = next;
  }
  return true;
}

test("a restore does not overwrite existing files", async (t) => {
  const backup = await backupOf(t, "4");
  const directory = temporaryDirectory(t);
  writeFileSync(join(directory, "notes.txt"), "mine");
  await assert.rejects(restoreBackup(streamOf(backup), directory), DirectoryNotEmptyError);
  assert.deepEqual(readdirSync(directory), ["notes.txt"]);
});

test("a killed restore can be repeated in the same directory", async (t) => {
  const backup = await backupOf(t, "4");
  const directory = temporaryDirectory(t);
  mkdirSync(join(directory, "restoring"));
  writeFileSync(join(directory, "restoring", "checkpoint.db"), "half");
  mkdirSync(join(directory, "lost+found"));
  writeFileSync(join(directory, ".DS_Store"), "");
  await restoreBackup(streamOf(backup), directory);
  assert.deepEqual((await inspectDataDirectory(directory)).problems, []);
  assert.equal(existsSync(join(directory, "restoring")), false);
});

test(
  "a restore by root gives the files to the directory's owner",
  {
    skip: process.getuid?.() !== 0 && "needs root",
  },
  async (t) => {
    const backup = await backupOf(t, "4");
    const directory = temporaryDirectory(t);
    const user = 65_532;
    chownSync(directory, user, user);
    await restoreBackup(streamOf(backup), directory);
    const names = readdirSync(directory, { recursive: true, encoding: "utf8" });
    assert.ok(names.includes("checkpoint.db") && names.some((name) => name.endsWith(".segment")));
    assert.deepEqual(
      names.filter((name) => statSync(join(directory, name)).uid !== user),
      [],
    );
  },
);

test("a restore keeps what SQLite could not move out of its write-ahead log", async (t) => {
  const backup = await backupOf(t, "4");
  const directory = join(temporaryDirectory(t), "restored");
  const restoring = restoreBackup(streamOf(backup), directory);
  // A second connection keeps SQLite from emptying its write-ahead log, as a full disk would.
  const work = join(directory, "restoring");
  // The new log is created before the store's thread has any work to do.
  const begun = until(() => existsSync(join(work, "log-moved")), undefined, { pauseMs: 0 });
  await Promise.race([begun, restoring]);
  const reader = new DatabaseSync(join(work, "checkpoint.db"), { readOnly: true });
  reader.exec("BEGIN; SELECT * FROM store");
  await restoring;
  assert.ok(statSync(join(directory, "checkpoint.db-wal")).size > 0);
  reader.close();
  const { problems, store: found } = await inspectDataDirectory(directory);
  assert.deepEqual(problems, []);
  assert.ok(found.appliedPosition >= 1_000_000_000);
});

test("a directory that is in use cannot be backed up from its files", async (t) => {
  const directory = directoryOf(t, "4");
  const lock = await lockDirectory(directory);
  t.after(() => lock.release());
  await assert.rejects(backUpOffline(directory, "1"), { name: "DirectoryLockedError" });
});

for (const [what, damage] of Object.entries({
  "has lost the end of its log": async (directory) => {
    const opened = await openDataDirectory(directory);
    const tail = opened.log.tail();
    await opened.log.append({ position: tail + 1, payload: new Uint8Array(0) }, tail);
    await opened.close();
    const segments = readdirSync(join(directory, "log")).filter((name) => name.endsWith(".segment"));
    rmSync(join(directory, "log", segments.sort().at(-1)));
  },
  "has a damaged checkpoint": (directory) =>
    writeFileSync(join(directory, "checkpoint.db"), "x".repeat(8192)),
}))
  test(`a directory that ${what} is not backed up`, async (t) => {
    const directory = directoryOf(t, "10");
    await damage(directory);
    await assert.rejects(backUpOffline(directory, "1"), { name: "DirectoryDamagedError" });
  });

const about = { version: "9.9.9", time: "2030-01-01T00:00:00.000Z", position: 1 };
const ignore = { onManifest: (): void => undefined, onFile: () => (): void => undefined };

test("a backup cannot write outside its directory", async () => {
  for (const name of ["../checkpoint.db", "/etc/passwd", "log/../../x", "lock.db"]) {
    const file: BackupFile = { name, bytes: 1, contents: [new Uint8Array(1)] };
    await assert.rejects(unpackBackup(packBackup(about, [file]).contents, ignore), BackupDamagedError);
  }
});

test("the error for a backup in a newer format names the version that created it", async () => {
  const packed = (await all(packBackup(about, []))).toString("latin1").replace('"format": 1', '"format": 3');
  await assert.rejects(unpackBackup(streamOf(Buffer.from(packed, "latin1")), ignore), (error) => {
    assert.ok(error instanceof BackupVersionError);
    assert.match(error.message, /format 3.*9\.9\.9/);
    return true;
  });
});

test("a tar header encodes files of any size", () => {
  for (const bytes of [0, 1, 0o777_7777_7777, 0o1_0000_0000_0000, 2 ** 45]) {
    const entry = { name: "checkpoint.db", bytes };
    assert.deepEqual(decodeUstarHeader(encodeUstarHeader(entry, 1_900_000_000)), entry);
  }
});
