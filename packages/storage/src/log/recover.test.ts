import assert from "node:assert/strict";
import { join } from "node:path";
import { describe, it } from "node:test";
import { crc32 } from "node:zlib";

import { seededRandom } from "@holdfast/testkit";

import { packLogFrameGroup } from "./frame-group.ts";
import { encodeLogFrame, FRAME_VERSION } from "./frame.ts";
import { LogWriter } from "./log-writer.ts";
import { batchOf, sequence } from "./log.contract.ts";
import { LogCorruptError, LogVersionError, type LogBatch, type LogCorruptionReport } from "./log.ts";
import { recoverLog, scanLog, type LogRecovery } from "./recover.ts";
import { SEGMENT_VERSION } from "./segment.ts";
import { FaultDisk } from "./testing/fault-disk.ts";
import { append, DIRECTORY, newLogFixture, readLog } from "./testing/log-fixture.ts";

const SEGMENT_BYTES = 2560;

function appendTo(writer: LogWriter, ...sizes: number[]): void {
  assert.equal(append(writer, ...sizes), "ok");
}

function recover(disk: FaultDisk, minimumTail?: number): LogRecovery {
  return recoverLog(scanLog(disk, DIRECTORY, crc32), DIRECTORY, minimumTail);
}

function readRecovered(disk: FaultDisk, recovery: LogRecovery): LogBatch[] {
  const segments = recovery.segments.map(({ fileName, header }) => ({
    fileName,
    firstPosition: header.firstPosition,
  }));
  return readLog(disk, { segments, tail: recovery.tail });
}

/** Writes a log with two epochs, segments of several sizes, seals, and a last batch that has no witness. */
function writeSample(): { disk: FaultDisk; sizes: Map<number, number>; proven: number } {
  const { disk, options } = newLogFixture(3, SEGMENT_BYTES);
  const sizes = new Map<number, number>();
  const write = (writer: LogWriter, ...group: number[]): void => {
    for (const [index, size] of group.entries()) sizes.set(writer.tail + 1 + index, size);
    appendTo(writer, ...group);
  };
  const first = LogWriter.open(options);
  write(first, 10, 444);
  first.seal();
  write(first, 300, 0);
  write(first, 600);
  disk.killProcess();
  const second = LogWriter.open(options);
  write(second, 100);
  write(second, 1300);
  write(second, 50);
  write(second, 70);
  second.seal();
  const proven = second.tail;
  write(second, 80);
  return { disk, sizes, proven };
}

describe("recovery", () => {
  it("handles any single damaged byte by shortening the log or stopping, and never loses a batch with a witness", () => {
    const { disk, sizes, proven } = writeSample();
    const outcomes = { whole: 0, shorter: 0, stopped: 0 };
    for (const fileName of disk.list(DIRECTORY)) {
      const path = join(DIRECTORY, fileName);
      const length = disk.contents(path).length;
      for (let offset = 0; offset < length; offset++) {
        // Test every byte of the headers, which start at sector boundaries. `frame.test.ts` covers every byte of a payload.
        if (offset % 512 >= 72 && offset % 13 !== 0) continue;
        disk.corrupt(path, offset, 1 << (offset % 8));
        outcomes[checkDamaged(disk, sizes, proven, `${fileName} byte ${offset}`)] += 1;
        disk.corrupt(path, offset, 1 << (offset % 8));
      }
    }
    // Each outcome must have occurred, or the test proves nothing.
    assert.ok(outcomes.whole > 100, JSON.stringify(outcomes));
    assert.ok(outcomes.shorter > 50, JSON.stringify(outcomes));
    assert.ok(outcomes.stopped > 500, JSON.stringify(outcomes));
  });

  it("handles any damaged sector, truncation or missing file in the same way", () => {
    const { disk, sizes, proven } = writeSample();
    const random = seededRandom(1);
    for (const fileName of disk.list(DIRECTORY)) {
      const path = join(DIRECTORY, fileName);
      const contents = disk.contents(path);
      for (let offset = 0; offset < contents.length; offset += 512) {
        const zeroed = contents.slice().fill(0, offset, offset + 512);
        const garbled = contents.slice();
        for (let at = offset; at < offset + 512; at++) garbled[at] = Math.floor(random() * 256);
        const misplaced = contents.slice();
        misplaced.set(contents.subarray(offset, offset + 512), (offset + 512) % contents.length);
        for (const bytes of [zeroed, garbled, misplaced, contents.slice(0, offset)]) {
          disk.place(path, bytes);
          checkDamaged(disk, sizes, proven, `${fileName} sector at ${offset}`);
        }
      }
      disk.place(path, contents);
    }
    assert.equal(recover(disk).tail, sizes.size);
  });

  it("detects any missing segment, through the next segment or the checkpoint", () => {
    const { disk, sizes } = writeSample();
    const names = disk.list(DIRECTORY).toSorted();
    for (const [index, name] of names.entries()) {
      const path = join(DIRECTORY, name);
      const contents = disk.contents(path);
      disk.unlink(path);
      if (index === 0) {
        assert.match(corruption(() => recover(disk, 0)).message, /the log starts at position/);
      } else if (index === names.length - 1) {
        assert.match(corruption(() => recover(disk, sizes.size)).message, /the checkpoint covers/);
      } else {
        const { report, message } = corruption(() => recover(disk));
        assert.match(message, /segment number \d+ is missing/);
        assert.equal(report.witness.includes(String(names[index + 1])), true);
      }
      disk.place(path, contents);
    }
  });

  it("treats an unfinished group as a torn tail, whichever of its sectors were written", () => {
    for (let seed = 1; seed <= 60; seed++) {
      const { disk, options } = newLogFixture(seed, SEGMENT_BYTES);
      const writer = LogWriter.open({ ...options, segmentBytes: 16_384 });
      appendTo(writer, 100, 700);
      disk.stopAfter(2);
      const group = packLogFrameGroup([batchOf(3, 900), batchOf(4, 10), batchOf(5, 1500)]);
      assert.throws(() => writer.append(group), /STOPPED/);
      disk.cutPower({ garbage: 0.2 });
      const recovery = recover(disk);
      assert.ok(recovery.tail >= 2 && recovery.tail <= 5, `seed ${seed}`);
      assert.equal(recovery.durable, recovery.tail > 2 ? 2 : 0);
    }
  });

  it("an intact frame after a torn frame of the same group is not evidence of damage", () => {
    const { disk, options } = newLogFixture(2, SEGMENT_BYTES);
    const writer = LogWriter.open({ ...options, segmentBytes: 8192 });
    appendTo(writer, 10);
    appendTo(writer, 20, 30, 40);
    disk.corrupt(onlyFile(disk), 512 + 512 + 64, 1);
    const recovery = recover(disk);
    assert.equal(recovery.tail, 1);
    assert.deepEqual(recovery.tornTail, { file: onlyFile(disk), offset: 1024, position: 2 });
  });

  it("an unreadable frame is damage when a frame of a later group follows", () => {
    const { disk, options } = newLogFixture(2, SEGMENT_BYTES);
    const writer = LogWriter.open({ ...options, segmentBytes: 8192 });
    appendTo(writer, 10);
    appendTo(writer, 20, 30);
    appendTo(writer, 40);
    disk.corrupt(onlyFile(disk), 512 + 512 + 64, 1);
    assert.deepEqual(corruption(() => recover(disk)).report, {
      file: onlyFile(disk),
      offset: 1024,
      position: 2,
      witness: "the frame for position 4 at offset 2048 records that position 3 was already durable",
    });
  });

  it("an unreadable last frame is a torn tail before the idle seal, and damage after it", () => {
    const { disk, options } = newLogFixture(2, SEGMENT_BYTES);
    const writer = LogWriter.open(options);
    appendTo(writer, 10);
    appendTo(writer, 20);
    disk.corrupt(onlyFile(disk), 1024 + 64, 1);
    assert.equal(recover(disk).tail, 1);
    disk.corrupt(onlyFile(disk), 1024 + 64, 1);
    writer.seal();
    disk.corrupt(onlyFile(disk), 1024 + 64, 1);
    assert.match(
      corruption(() => recover(disk)).report.witness,
      /offset 1536 records that position 2 was already durable/,
    );
  });

  it("an unreadable batch that was rewritten on open is damage, even without a later frame", () => {
    const { disk, options } = newLogFixture(2, SEGMENT_BYTES);
    const writer = LogWriter.open(options);
    appendTo(writer, 10);
    disk.killProcess();
    LogWriter.open(options);
    disk.corrupt(onlyFile(disk), 512 + 64, 1);
    const { report } = corruption(() => recover(disk));
    assert.equal(report.position, 1);
    assert.match(report.witness, /file header records that position 1 was durable/);
  });

  it("a truncated segment file is damage, even if only zeros were cut off", () => {
    const { disk, options } = newLogFixture(2, SEGMENT_BYTES);
    appendTo(LogWriter.open(options), 10);
    disk.place(onlyFile(disk), disk.contents(onlyFile(disk)).slice(0, -1));
    assert.match(corruption(() => recover(disk)).message, /2559 bytes but was created with 2560/);
  });

  it("a frame from an older file or epoch is ignored, even if it otherwise matches", () => {
    const { disk, options } = newLogFixture(2, SEGMENT_BYTES);
    const writer = LogWriter.open(options);
    appendTo(writer, 10, 20);
    const old = disk.contents(onlyFile(disk));
    disk.killProcess();
    const other = newLogFixture(3, SEGMENT_BYTES);
    const otherWriter = LogWriter.open(other.options);
    appendTo(otherWriter, 10);
    const path = onlyFile(other.disk);
    const bytes = other.disk.contents(path);
    bytes.set(old.subarray(1024, 1536), 1024);
    other.disk.place(path, bytes);
    assert.equal(recover(other.disk).tail, 1);

    const { nonce } = recover(other.disk).segments[0]?.header ?? assert.fail();
    const frame = { kind: "batch", position: 2, durable: 1, payloadBytes: 0 } as const;
    encodeLogFrame(bytes, 1024, { ...frame, epoch: 7 }, nonce, crc32);
    other.disk.place(path, bytes);
    assert.equal(recover(other.disk).tail, 1);
    encodeLogFrame(bytes, 1024, { ...frame, epoch: 1 }, nonce, crc32);
    other.disk.place(path, bytes);
    assert.equal(recover(other.disk).tail, 2);
  });

  it("an intact frame at another frame's offset is rejected by both recovery and readers", () => {
    const { disk, options } = newLogFixture(2, SEGMENT_BYTES);
    appendTo(LogWriter.open({ ...options, segmentBytes: 8192 }), 10, 20, 30);
    const before = recover(disk);
    const bytes = disk.contents(onlyFile(disk));
    bytes.copyWithin(1024, 1536, 2048);
    disk.place(onlyFile(disk), bytes);
    assert.equal(recover(disk).tail, 1);
    assert.throws(() => readRecovered(disk, before), LogCorruptError);
  });

  it("the checkpoint is a witness for the batches that it contains", () => {
    const { disk, options } = newLogFixture(2, SEGMENT_BYTES);
    const writer = LogWriter.open(options);
    appendTo(writer, 10);
    appendTo(writer, 20);
    disk.corrupt(onlyFile(disk), 1024 + 64, 1);
    assert.equal(recover(disk, 1).tail, 1);
    const { report, message } = corruption(() => recover(disk, 2));
    assert.equal(report.position, 2);
    assert.match(message, /checkpoint covers the log up to position 2/);
    assert.match(message, /Nothing was changed/);
    assert.match(message, /holdfast doctor/);
  });

  it("a log that is missing or starts after the checkpoint is damage", () => {
    const { disk, options } = newLogFixture(2, SEGMENT_BYTES);
    disk.makeDirectory(DIRECTORY);
    assert.equal(recover(disk, 0).tail, 0);
    assert.match(corruption(() => recover(disk, 5)).message, /there are no segment files/);
    const writer = LogWriter.open(options);
    for (const size of sequence(1, 12)) appendTo(writer, size * 50);
    writer.trim(9);
    const head = recover(disk).segments[0]?.header.firstPosition ?? 0;
    assert.ok(head > 1 && head <= 10);
    assert.equal(recover(disk, head - 1).tail, 12);
    assert.match(corruption(() => recover(disk, head - 2)).message, new RegExp(`starts at position ${head}`));
  });

  it("a segment of an unknown version stops recovery with an error that names the file", () => {
    const { disk } = writeSample();
    const path = join(DIRECTORY, String(disk.list(DIRECTORY).toSorted()[1]));
    const bytes = disk.contents(path);
    bytes[4] = SEGMENT_VERSION + 1;
    new DataView(bytes.buffer).setUint32(68, crc32(bytes.subarray(0, 68)), true);
    disk.place(path, bytes);
    assert.throws(
      () => recover(disk),
      (error) =>
        error instanceof LogVersionError && error.message.includes(path) && /format 2/.test(error.message),
    );
  });

  it("a frame of an unknown version stops recovery and is not discarded, even at the end", () => {
    const { disk, options } = newLogFixture(2, SEGMENT_BYTES);
    const writer = LogWriter.open(options);
    appendTo(writer, 10);
    appendTo(writer, 20);
    const bytes = disk.contents(onlyFile(disk));
    bytes[1024 + 4] = FRAME_VERSION + 1;
    new DataView(bytes.buffer).setUint32(1024 + 60, crc32(bytes.subarray(1024, 1024 + 60)), true);
    disk.place(onlyFile(disk), bytes);
    assert.throws(() => recover(disk), LogVersionError);
  });

  it("files that do not belong to the log are reported and left untouched", () => {
    const { disk, options } = newLogFixture(2, SEGMENT_BYTES);
    disk.makeDirectory(DIRECTORY);
    for (const name of ["notes.txt", "0000000000000001.segment", "00000001-1.segment"]) {
      disk.place(join(DIRECTORY, name), new Uint8Array(5));
    }
    const writer = LogWriter.open(options);
    assert.deepEqual(writer.report.ignoredFiles, [
      "0000000000000001.segment",
      "00000001-1.segment",
      "notes.txt",
    ]);
    assert.equal(disk.list(DIRECTORY).length, 4);
  });
});

/** Recovers a damaged log and compares the result with what was written. */
function checkDamaged(
  disk: FaultDisk,
  sizes: ReadonlyMap<number, number>,
  proven: number,
  what: string,
): "whole" | "shorter" | "stopped" {
  let recovery: LogRecovery;
  try {
    recovery = recover(disk);
  } catch (error) {
    assert.ok(error instanceof LogCorruptError, `${what}: ${String(error)}`);
    return "stopped";
  }
  assert.ok(
    recovery.tail >= proven,
    `${what}: ${recovery.tail} batches are left of ${proven} that were proven durable`,
  );
  const batches = readRecovered(disk, recovery);
  const head = recovery.segments[0]?.header.firstPosition ?? 1;
  const expected = sequence(head, recovery.tail).map((position) =>
    batchOf(position, sizes.get(position) ?? -1),
  );
  assert.deepEqual(batches, expected, what);
  return recovery.tail === sizes.size ? "whole" : "shorter";
}

function corruption(step: () => unknown): { report: LogCorruptionReport; message: string } {
  try {
    step();
  } catch (error) {
    assert.ok(error instanceof LogCorruptError, String(error));
    return { report: error.report, message: error.message };
  }
  assert.fail("nothing was found damaged");
}

function onlyFile(disk: FaultDisk): string {
  const names = disk.list(DIRECTORY);
  assert.equal(names.length, 1);
  return join(DIRECTORY, String(names[0]));
}
