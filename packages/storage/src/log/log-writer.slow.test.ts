import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { crc32 } from "node:zlib";

import { packLogFrameGroup } from "./frame-group.ts";
import {
  encodeLogFrame,
  FRAME_ALIGNMENT,
  LOG_FRAME_HEADER_BYTES,
  FRAME_VERSION,
  logFrameSize,
} from "./frame.ts";
import { LogWriter } from "./log-writer.ts";
import { batchOf, sequence } from "./log.contract.ts";
import { LogFailedError, LogTrimmedError } from "./log.ts";
import { scanLog } from "./recover.ts";
import { decodeSegmentHeader, type SegmentHeader } from "./segment.ts";
import { FaultDisk } from "./testing/fault-disk.ts";
import { append, DIRECTORY, newLogFixture, readLog, type LogFixture } from "./testing/log-fixture.ts";

function openLog(segmentBytes = 8192, seed = 1): LogFixture & { readonly writer: LogWriter } {
  const fixture = newLogFixture(seed, segmentBytes);
  return { ...fixture, writer: LogWriter.open(fixture.options) };
}

/** Returns the headers of the segment files, in creation order. */
function headersOf(disk: FaultDisk): SegmentHeader[] {
  return scanLog(disk, DIRECTORY, crc32).segments.map(({ fileName }) => {
    const result = decodeSegmentHeader(disk.contents(`${DIRECTORY}/${fileName}`), crc32);
    assert.ok(result.kind === "header");
    return result.header;
  });
}

/** Returns an intact frame header of the next format version, from another segment. */
function laterHeader(): Uint8Array {
  const bytes = new Uint8Array(logFrameSize(0));
  const header = { kind: "batch", position: 1, epoch: 1, durable: 0, payloadBytes: 0 } as const;
  encodeLogFrame(bytes, 0, header, new Uint8Array(8), crc32);
  bytes[4] = FRAME_VERSION + 1;
  new DataView(bytes.buffer).setUint32(60, crc32(bytes.subarray(0, 60)), true);
  return bytes.subarray(0, LOG_FRAME_HEADER_BYTES);
}

describe("the log writer", () => {
  it("completes a write that the disk accepts only in pieces", () => {
    const { disk, options } = newLogFixture(1, 8192);
    disk.writeBytesMax = 100;
    const writer = LogWriter.open(options);
    append(writer, 10, 2000);
    append(writer, 3000);
    disk.cutPower({ survival: 0 });
    const reopened = LogWriter.open(options);
    assert.deepEqual(readLog(disk, reopened), [batchOf(1, 10), batchOf(2, 2000), batchOf(3, 3000)]);
  });

  it("durably starts a new epoch on every open, and records it in the segments", () => {
    const { disk, options } = newLogFixture(1, 8192);
    for (const epoch of sequence(1, 5)) {
      assert.equal(LogWriter.open(options).epoch, epoch);
      disk.cutPower({ survival: 0 });
    }
    const writer = LogWriter.open(options);
    append(writer, 5000);
    append(writer, 5000);
    assert.deepEqual(new Set(headersOf(disk).map(({ epoch }) => epoch)), new Set([6]));
  });

  it("rewrites batches that are not provably durable, under a new nonce, while opening", () => {
    const { disk, options, writer } = openLog();
    append(writer, 10);
    append(writer, 20, 30);
    const [before] = headersOf(disk);
    disk.killProcess();

    const reopened = LogWriter.open(options);
    assert.equal(reopened.report.rewrittenBatches, 2);
    const [, after] = headersOf(disk);
    assert.equal(after?.firstPosition, 2);
    assert.equal(after?.durable, 3);
    assert.notDeepEqual(after?.nonce, before?.nonce);
    // The rewritten batches no longer depend on any byte of the old file.
    disk.cutPower({ survival: 0 });
    const old = `${DIRECTORY}/${disk.list(DIRECTORY).toSorted()[0] ?? ""}`;
    for (let offset = 1024; offset < disk.contents(old).length; offset += 7) disk.corrupt(old, offset, 0xff);
    assert.deepEqual(readLog(disk, LogWriter.open(options)), [
      batchOf(1, 10),
      batchOf(2, 20),
      batchOf(3, 30),
    ]);
  });

  it("does not trust bytes that a failed sync left in the page cache", () => {
    const { disk, options, writer } = openLog();
    append(writer, 10);
    disk.failSync(1);
    assert.throws(() => append(writer, 20), LogFailedError);
    disk.killProcess();

    // The next process sees the batch although it is not on disk, and syncing the old file again would falsely report
    // success.
    const reopened = LogWriter.open(options);
    assert.equal(reopened.tail, 2);
    disk.cutPower({ survival: 0 });
    assert.deepEqual(readLog(disk, LogWriter.open(options)), [batchOf(1, 10), batchOf(2, 20)]);
  });

  it("rewrites nothing when a seal or the checkpoint proves that the tail is durable", () => {
    const { disk, options, writer } = openLog();
    append(writer, 10, 20);
    writer.seal();
    disk.killProcess();
    const sealed = LogWriter.open(options);
    assert.equal(sealed.report.rewrittenBatches, 0);
    append(sealed, 30);
    disk.killProcess();
    assert.equal(LogWriter.open({ ...options, minimumTail: 3 }).report.rewrittenBatches, 0);
  });

  it("seals the last batch once, and not again until there is another", () => {
    const { disk, writer } = openLog();
    writer.seal();
    const before = disk.writes;
    append(writer, 10);
    writer.seal();
    writer.seal();
    assert.equal(disk.writes - before, 2);
    append(writer, 10);
    writer.seal();
    assert.equal(disk.writes - before, 4);
    assert.deepEqual(readLog(disk, writer), [batchOf(1, 10), batchOf(2, 10)]);
  });

  it("always has room for a seal after the last frame of a segment", () => {
    const { writer } = openLog(1536);
    for (const size of [444, 1, 444, 2000, 0]) {
      append(writer, size);
      writer.seal();
    }
    assert.equal(writer.tail, 5);
  });

  it("gives an oversized batch a segment sized to fit it", () => {
    const { disk, writer } = openLog(4096);
    append(writer, 10);
    append(writer, 100_000);
    append(writer, 10);
    assert.deepEqual(readLog(disk, writer), [batchOf(1, 10), batchOf(2, 100_000), batchOf(3, 10)]);
    assert.deepEqual(
      headersOf(disk).map(({ capacity }) => capacity),
      [4096, 512 + 100_352 + 512, 4096],
    );
  });

  it("zero-fills the next segment at the pace of the active one, and then rolls over without writing zeros", () => {
    const { disk, writer } = openLog(4 * 1024 * 1024);
    const filled = (): number => disk.usedBytes() - 1024 * 1024;
    const steps: number[] = [];
    for (let count = 1; count <= 9; count++) {
      append(writer, 104_000);
      while (writer.prepare());
      steps.push(filled() / 1024 / 1024);
    }
    assert.deepEqual(steps, [0, 0, 0, 0, 0, 1, 1, 1, 2]);

    const [writes, syncs] = [disk.writes, disk.syncs];
    append(writer, 200_000);
    // One write and one sync for the header, and one of each for the frames.
    assert.deepEqual([disk.writes - writes, disk.syncs - syncs], [2, 2]);
    assert.equal(headersOf(disk).at(-1)?.capacity, 2 * 1024 * 1024);
  });

  for (const [batchesPerTrim, expectedMib] of [
    [4, 2],
    [1000, 8],
  ] as const) {
    it(`reaches segments of ${expectedMib} MiB with a checkpoint every ${batchesPerTrim} batches`, () => {
      const { disk, writer } = openLog(64 * 1024 * 1024);
      for (let count = 1; count <= 200; count++) {
        append(writer, 50_000);
        while (writer.prepare());
        if (count % batchesPerTrim === 0) writer.trim(writer.tail);
      }
      assert.equal(headersOf(disk).at(-1)?.capacity, expectedMib * 1024 * 1024);
    });
  }

  it("does not prepare the next segment while the log is idle", () => {
    const { disk, writer } = openLog(64 * 1024 * 1024);
    append(writer, 1000);
    const { operations } = disk;
    assert.equal(writer.prepare(), false);
    assert.equal(disk.operations, operations);
  });

  it("starts with a small segment, so that restarting in a loop does not fill the disk", () => {
    const { disk, options } = newLogFixture(1, 64 * 1024 * 1024);
    for (let round = 0; round < 10; round++) {
      LogWriter.open(options);
      disk.killProcess();
    }
    assert.ok(disk.usedBytes() <= 1024 * 1024);
  });

  it("removes only segments before the trim point, oldest first, each durably before the next", () => {
    const { disk, options, writer } = openLog(2048);
    for (const position of sequence(1, 20)) append(writer, 300 + position);
    writer.trim(6);
    assert.equal(writer.segments[0]?.firstPosition, 7);

    for (let stop = 1; stop <= 8; stop++) {
      const copy = disk.clone();
      const other = LogWriter.open({ ...options, disk: copy });
      copy.stopAfter(stop);
      try {
        other.trim(18);
      } catch {
        // The machine stopped during the trim.
      }
      copy.cutPower({ survival: 0.5 });
      const reopened = LogWriter.open({ ...options, disk: copy, minimumTail: 18 });
      assert.equal(reopened.tail, 20);
      assert.ok((reopened.segments[0]?.firstPosition ?? 0) <= 19);
    }
  });

  it("cycles through three files once its segments reach full size, and writes no more zeros", () => {
    const { disk, writer } = openLog();
    const names = new Set<number>();
    for (let count = 1; count <= 200; count++) {
      append(writer, 1000);
      while (writer.prepare());
      if (count % 6 === 0) writer.trim(writer.tail - 2);
      if (count > 60) names.add(disk.usedBytes());
    }
    assert.deepEqual([...names], [3 * 8192]);
    const { writes } = disk;
    for (let count = 1; count <= 60; count++) {
      append(writer, 1000);
      while (writer.prepare());
      if (count % 6 === 0) writer.trim(writer.tail - 2);
    }
    // One write per batch and one per header.
    assert.ok(disk.writes - writes <= 60 + 15, `${disk.writes - writes} writes`);
    assert.ok(headersOf(disk).every(({ isReused }) => isReused));
  });

  it("reuses every segment if each checkpoint releases four", () => {
    const { disk, writer } = openLog();
    for (let count = 1; count <= 40; count++) {
      append(writer, 7000);
      while (writer.prepare());
      if (count > 12) assert.equal(headersOf(disk).at(-1)?.isReused, true, `segment ${count}`);
      if (count % 4 === 0) writer.trim(writer.tail);
    }
  });

  it("does not mistake old data in a reused file for a batch, damage or a torn tail", () => {
    for (let seed = 1; seed <= 40; seed++) {
      const { disk, options, writer } = openLog(8192, seed);
      while (!headersOf(disk).some(({ isReused }) => isReused)) {
        append(writer, 10, 600);
        writer.trim(writer.tail);
      }
      append(writer, 700);
      const { tail } = writer;
      disk.cutPower();
      const reopened = LogWriter.open(options);
      assert.equal(reopened.tail, tail);
      assert.equal(reopened.report.tornTail, undefined);
    }
  });

  it("does not mistake old caller data in a reused file for a frame of a later version", () => {
    const { disk, options, writer } = openLog();
    const payload = new Uint8Array(6000);
    const sectorAt = FRAME_ALIGNMENT - LOG_FRAME_HEADER_BYTES;
    for (let at = sectorAt; at < payload.length - LOG_FRAME_HEADER_BYTES; at += FRAME_ALIGNMENT)
      payload.set(laterHeader(), at);
    for (let count = 1; count <= 4; count++) {
      writer.append(packLogFrameGroup([{ position: writer.tail + 1, payload }]));
      writer.trim(writer.tail);
    }
    const { segments } = writer;
    while (writer.segments === segments) append(writer, 10);
    assert.equal(headersOf(disk).at(-1)?.isReused, true);
    const { tail } = writer;
    disk.killProcess();
    assert.equal(LogWriter.open(options).tail, tail);
  });

  it("reports a torn tail in a reused file if the frame's header was written", () => {
    const { disk, options, writer } = openLog();
    while (!headersOf(disk).some(({ isReused }) => isReused)) {
      append(writer, 600);
      writer.trim(writer.tail);
    }
    const { tail } = writer;
    disk.writeBytesMax = 512;
    disk.stopAfter(2);
    assert.throws(() => append(writer, 2000), /STOPPED/);
    disk.cutPower({ survival: 1 });
    const { report } = LogWriter.open(options);
    assert.equal(report.tornTail?.position, tail + 1);
    assert.equal(report.tail, tail);
  });

  it("reports the batches as trimmed to a reader whose file was reused for another segment", () => {
    const { disk, writer } = openLog();
    for (let count = 1; count <= 30; count++) append(writer, 1000);
    const open = disk.open.bind(disk);
    disk.open = (path, mode) => {
      const file = open(path, mode);
      disk.open = open;
      writer.trim(writer.tail);
      for (let count = 1; count <= 30; count++) append(writer, 1000);
      return file;
    };
    assert.throws(() => readLog(disk, writer), LogTrimmedError);
  });

  it("keeps one spare file when it is idle", () => {
    const { disk, writer } = openLog();
    for (let count = 1; count <= 60; count++) append(writer, 1000);
    writer.trim(writer.tail);
    assert.equal(disk.usedBytes(), 9 * 8192);
    writer.shrink();
    assert.equal(disk.usedBytes(), 2 * 8192);
    writer.shrink();
    assert.equal(disk.usedBytes(), 2 * 8192);
  });

  it("returns to one small segment when it is idle and needs none of its batches", () => {
    const MIB = 1024 * 1024;
    const { disk, options, writer } = openLog(4 * MIB);
    while (disk.usedBytes() < 8 * MIB) {
      append(writer, 100_000);
      while (writer.prepare());
    }
    const { tail } = writer;
    writer.trim(tail - 1);
    writer.shrink();
    assert.equal(readLog(disk, writer).at(-1)?.position, tail);
    writer.trim(tail);
    writer.shrink();
    assert.equal(disk.usedBytes(), MIB);
    append(writer, 1000);
    disk.cutPower({ survival: 0 });
    assert.deepEqual(readLog(disk, LogWriter.open(options)), [batchOf(tail + 1, 1000)]);
  });

  it("stays usable if the power fails or the disk fills up while it returns to a small segment", () => {
    const run = (fault: (disk: FaultDisk) => void, survival: number): number => {
      const { disk, options, writer } = openLog(4 * 1024 * 1024);
      append(writer, 1_100_000);
      writer.trim(1);
      const before = disk.operations;
      fault(disk);
      try {
        writer.shrink();
        assert.equal(append(writer, 10), "ok");
      } catch (error) {
        if (!(error instanceof LogFailedError)) throw error;
      }
      const operations = disk.operations - before;
      disk.cutPower({ survival });
      disk.setCapacity(Number.POSITIVE_INFINITY);
      const reopened = LogWriter.open({ ...options, minimumTail: 1 });
      assert.ok(reopened.tail >= writer.tail && reopened.epoch > writer.epoch);
      append(reopened, 10);
      assert.deepEqual(readLog(disk, reopened).at(-1), batchOf(reopened.tail, 10));
      return operations;
    };
    const operations = run(() => {}, 0);
    for (const count of sequence(1, operations - 1))
      for (const survival of [0, 0.5]) run((disk) => disk.stopAfter(count), survival);
    for (const free of [100_000, 300_000]) run((disk) => disk.setCapacity(disk.usedBytes() + free), 0);
  });

  it("continues when a spare file cannot be deleted, and deletes it on the next open", () => {
    const { disk, options, writer } = openLog();
    for (let count = 1; count <= 60; count++) append(writer, 1000);
    writer.trim(writer.tail);
    const unlink = disk.unlink.bind(disk);
    disk.unlink = (path): never => assert.fail(`EPERM: ${path}`);
    writer.shrink();
    assert.equal(append(writer, 1000), "ok");
    Object.assign(disk, { unlink });
    disk.killProcess();
    LogWriter.open(options);
    assert.deepEqual(scanLog(disk, DIRECTORY, crc32).spares, []);
  });

  it("frees all space that its batches do not use when a checkpoint needs it", () => {
    const { disk, writer } = openLog();
    for (let count = 1; count <= 60; count++) append(writer, 1000);
    // Fill enough of the segment that the next one would be prepared.
    append(writer, 6600);
    writer.trim(writer.tail);
    assert.equal(disk.usedBytes(), 9 * 8192);
    writer.reclaimSpace();
    writer.prepare();
    assert.equal(disk.usedBytes(), 8192);
    assert.equal(append(writer, 1000), "ok");
  });

  it("rejects a group that does not start at the next position", () => {
    const { writer } = openLog();
    assert.throws(() => writer.append(packLogFrameGroup([batchOf(2, 10)])), /the next one is 1/);
    assert.equal(append(writer, 10), "ok");
  });
});

describe("the log writer on a full disk", () => {
  it("stores none of a group after a partial write, not even its complete first frames", () => {
    for (let seed = 1; seed <= 40; seed++) {
      const { disk, options, writer } = openLog(65_536, seed);
      append(writer, 10);
      disk.fillAtWrite(1);
      assert.equal(append(writer, 100, 100, 100, 5000), "full");
      assert.equal(writer.tail, 1);
      disk.cutPower();
      assert.equal(LogWriter.open(options).tail, 1, `seed ${seed}`);
    }
  });

  it("accepts the same position once there is space, overwriting the remains of the first attempt", () => {
    for (let seed = 1; seed <= 20; seed++) {
      const { disk, options, writer } = openLog(65_536, seed);
      append(writer, 10);
      disk.fillAtWrite(1);
      assert.equal(append(writer, 3000, 100), "full");
      assert.equal(append(writer, 20), "ok");
      disk.cutPower({ survival: 0 });
      const reopened = LogWriter.open(options);
      assert.deepEqual(readLog(disk, reopened), [batchOf(1, 10), batchOf(2, 20)]);
    }
  });

  it("returns full when the next segment does not fit, frees its spare files, and continues later", () => {
    const { disk, writer } = openLog();
    while (disk.usedBytes() < 3 * 8192) append(writer, 1000);
    disk.setCapacity(disk.usedBytes() + 3000);
    let outcome = "ok";
    while (outcome === "ok") outcome = append(writer, 1000);
    assert.equal(outcome, "full");
    assert.equal(append(writer, 1000), "full");
    assert.ok(disk.list(DIRECTORY).every((name) => name.endsWith(".segment")));
    // Trimming after a checkpoint frees space.
    const full = writer.tail;
    writer.trim(full);
    assert.equal(append(writer, 1000), "ok");
    assert.equal(writer.tail, full + 1);
  });

  it("returns full when no descriptor is free for the next segment, and continues when one is", () => {
    const { disk, options, writer } = openLog();
    append(writer, 1000);
    disk.failOpen(1);
    let outcome = "ok";
    while (outcome === "ok") outcome = append(writer, 1000);
    const full = writer.tail;
    assert.equal(append(writer, 1000), "ok");
    disk.cutPower({ survival: 0 });
    assert.equal(LogWriter.open(options).tail, full + 1);
  });

  it("uses the last bit of space for a smaller segment", () => {
    const { disk, options, writer } = openLog(65_536);
    append(writer, 60_000);
    disk.setCapacity(disk.usedBytes() + 5000);
    assert.equal(append(writer, 3000), "ok");
    disk.cutPower({ survival: 0 });
    assert.equal(LogWriter.open(options).tail, 2);
  });

  it("can still be opened, so that the engine can checkpoint and trim", () => {
    const { disk, options, writer } = openLog(65_536);
    append(writer, 20);
    append(writer, 30);
    disk.killProcess();
    disk.setCapacity(disk.usedBytes() + 2048);
    assert.equal(LogWriter.open(options).tail, 2);
    disk.killProcess();
    disk.setCapacity(disk.usedBytes());
    assert.throws(() => LogWriter.open(options), {
      code: "ENOSPC",
      message: /the disk is full. At least \d+ bytes must be free/,
    });
    assert.ok(disk.list(DIRECTORY).every((name) => name.endsWith(".segment")));
  });

  it("stops preparing the next segment without failing, and frees its space", () => {
    const { disk, writer } = openLog(4 * 1024 * 1024);
    append(writer, 900_000);
    disk.setCapacity(disk.usedBytes() + 1_000_000);
    while (writer.prepare());
    assert.equal(disk.list(DIRECTORY).length, 1);
    const before = disk.operations;
    assert.equal(writer.prepare(), false);
    assert.equal(disk.operations, before);
    assert.equal(append(writer, 1000), "ok");
  });
});

describe("a failed log writer", () => {
  it("stays failed after any failed sync, and acknowledges nothing more", () => {
    for (let count = 1; ; count++) {
      const { disk, options, writer } = openLog(2048);
      const before = disk.syncs;
      disk.failSync(count);
      let acknowledged = 0;
      let failed = false;
      try {
        for (const size of [100, 200, 300, 400, 100]) {
          assert.equal(append(writer, size), "ok");
          acknowledged = writer.tail;
        }
        writer.seal();
      } catch (error) {
        failed = true;
        assert.ok(error instanceof LogFailedError);
        assert.match(error.message, /EIO/);
      }
      if (!failed) {
        assert.ok(disk.syncs - before < count && count > 5);
        return;
      }
      for (const step of [
        () => append(writer, 1),
        () => writer.seal(),
        () => writer.trim(1),
        () => writer.prepare(),
      ]) {
        assert.throws(step, LogFailedError);
      }
      assert.equal(writer.tail, acknowledged);
      disk.cutPower({ survival: 0 });
      assert.ok(LogWriter.open(options).tail >= acknowledged);
    }
  });
});
