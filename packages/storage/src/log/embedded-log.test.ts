import assert from "node:assert/strict";
import { readdirSync, statSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, it } from "node:test";
import { crc32 } from "node:zlib";

import { seededRandom, until } from "@holdfast/testkit";

import { EmbeddedLog } from "./embedded-log.ts";
import { packLogFrameGroup } from "./frame-group.ts";
import { inspectLog } from "./inspect.ts";
import { LogWriter } from "./log-writer.ts";
import { batchOf, logContract, readAll, sequence } from "./log.contract.ts";
import { LogCorruptError, LogFailedError, LogTrimmedError, type AppendOutcome } from "./log.ts";
import { NodeDisk } from "./node-disk.ts";
import { scanLog } from "./recover.ts";
import { FaultDisk } from "./testing/fault-disk.ts";
import { newLogFixture } from "./testing/log-fixture.ts";
import {
  LogWriterRequestHandler,
  type LogWriterReply,
  type LogWriterRequest,
} from "./writer-request-handler.ts";

logContract(
  "the embedded log in its thread",
  async () => {
    const dir = await mkdtemp(join(tmpdir(), "holdfast-log-"));
    return {
      open: () => EmbeddedLog.open({ dir, segmentBytes: 8192 }),
      // Closing is equivalent to a crash here, because it only closes the files and writes nothing.
      crash: (log) => log.close(),
      fill: () => assert.fail("the disk under the temporary directory is not ours to fill"),
      free: () => undefined,
      dispose: () => rm(dir, { recursive: true, force: true }),
    };
  },
  // The test must not fill the real disk. A child process with a file size limit covers that case.
  { cannotFill: true },
);

for (const segmentBytes of [1536, 1_048_576]) {
  logContract(`the embedded log on a simulated disk with segments of ${segmentBytes} bytes`, () => {
    const disk = new FaultDisk({ random: seededRandom(segmentBytes) });
    return Promise.resolve({
      open: () => EmbeddedLog.open({ dir: "/log", segmentBytes, disk }),
      crash: () => {
        disk.cutPower({ survival: 0 });
        return Promise.resolve();
      },
      fill: () => {
        disk.setCapacity(disk.usedBytes());
        disk.fillAtWrite(1);
      },
      free: () => {
        disk.setCapacity(Number.POSITIVE_INFINITY);
        disk.fillAtWrite(0);
      },
      dispose: () => Promise.resolve(),
    });
  });
}

function newDisk(seed = 1): FaultDisk {
  return new FaultDisk({ random: seededRandom(seed) });
}

describe("the embedded log", () => {
  it("stores the appends of one tick with one write and one sync", async () => {
    const disk = newDisk();
    await using log = await EmbeddedLog.open({ dir: "/log", disk });
    const [writes, syncs] = [disk.writes, disk.syncs];
    await Promise.all(sequence(1, 100).map((position) => log.append(batchOf(position, 50), position - 1)));
    assert.deepEqual([disk.writes - writes, disk.syncs - syncs], [1, 1]);
  });

  it("stores requests that queued while a sync was in flight with one write and one sync", () => {
    const { disk, options } = newLogFixture(1, 65_536);
    const replies: LogWriterReply[] = [];
    const host = new LogWriterRequestHandler(LogWriter.open(options), (reply) => replies.push(reply));
    const [writes, syncs] = [disk.writes, disk.syncs];
    host.handle([appendRequest(1, 2), appendRequest(3, 3), appendRequest(4, 9)]);
    assert.deepEqual([disk.writes - writes, disk.syncs - syncs], [1, 1]);
    const [, reply] = replies;
    assert.ok(reply?.kind === "appended");
    assert.deepEqual([reply.groups, reply.outcome], [3, "ok"]);
  });

  it("rejects the append whose sync failed and all later ones, and then stays failed", async () => {
    const disk = newDisk();
    const log = await EmbeddedLog.open({ dir: "/log", disk });
    assert.equal(await log.append(batchOf(1, 10), 0), "ok");
    disk.failSync(1);
    const appends = [2, 3, 4].map((position) => log.append(batchOf(position, 10), position - 1));
    for (const outcome of await Promise.allSettled(appends)) {
      assert.ok(outcome.status === "rejected" && outcome.reason instanceof LogFailedError);
    }
    await assert.rejects(log.append(batchOf(2, 10), 1), LogFailedError);
    await assert.rejects(log.trim(1), LogFailedError);
    assert.equal(log.tail(), 1);
    assert.deepEqual(await readAll(log, 1), [batchOf(1, 10)]);
    await log.close();
  });

  it("reports a failure even if no append is pending", async () => {
    const disk = newDisk();
    const log = await EmbeddedLog.open({ dir: "/log", disk });
    const told: Error[] = [];
    log.onFailed((reason) => told.push(reason));
    await log.append(batchOf(1, 10), 0);
    disk.failSync(1);
    await assert.rejects(log.seal(), LogFailedError);
    assert.equal(told.length, 1);
    log.onFailed((reason) => told.push(reason));
    assert.equal(told[0], told[1]);
    await assert.rejects(log.append(batchOf(2, 10), 1), LogFailedError);
    assert.equal(told.length, 2);
    await log.close();
  });

  it("rejects requests that were in flight when an earlier one found the disk full", async () => {
    const disk = newDisk();
    await using log = await EmbeddedLog.open({ dir: "/log", disk });
    // This is too much for one request or one write. The second write must not happen.
    const appendAll = (): Promise<AppendOutcome[]> =>
      Promise.all([1, 2, 3, 4].map((position) => log.append(batchOf(position, 3_000_000), position - 1)));
    disk.fillAtWrite(1);
    assert.deepEqual(await appendAll(), ["full", "full", "full", "full"]);
    assert.equal(log.tail(), 0);
    assert.deepEqual(await appendAll(), ["ok", "ok", "ok", "ok"]);
    assert.equal((await readAll(log, 1)).length, 4);
  });

  it("returns each payload in its own buffer", async () => {
    await using log = await EmbeddedLog.open({ dir: "/log", disk: newDisk() });
    const batches = sequence(1, 30).map((position) => batchOf(position, 100_000));
    await Promise.all(batches.map((batch) => log.append(batch, batch.position - 1)));
    for (const [index, { payload }] of (await readAll(log, 1)).entries()) {
      assert.ok(Buffer.from(payload).equals(batches[index]?.payload ?? payload), `batch ${index}`);
    }
  });

  it("continues when a file cannot be removed, and removes it on the next trim", async () => {
    const disk = newDisk();
    await using log = await EmbeddedLog.open({ dir: "/log", segmentBytes: 2048, disk });
    for (const position of sequence(1, 9)) await log.append(batchOf(position, 400), position - 1);
    const [unlink, rename] = [disk.unlink.bind(disk), disk.rename.bind(disk)];
    disk.unlink = (path): never => assert.fail(`EPERM: ${path}`);
    disk.rename = disk.unlink;
    await assert.rejects(log.trim(9), /EPERM/);
    assert.equal(log.head(), 1);
    assert.equal(await log.append(batchOf(10, 400), 9), "ok");
    Object.assign(disk, { unlink, rename });
    await log.trim(9);
    assert.ok(log.head() > 1);
  });

  it("frees its spare space when a checkpoint needs it", async () => {
    const disk = newDisk();
    await using log = await EmbeddedLog.open({ dir: "/log", segmentBytes: 2048, disk });
    for (const position of sequence(1, 9)) await log.append(batchOf(position, 400), position - 1);
    await log.trim(9);
    assert.equal(disk.usedBytes(), 5 * 2048);
    log.reclaimSpace();
    await log.seal();
    assert.equal(disk.usedBytes(), 2048);
  });

  it("fails a read with LogTrimmedError when its batches are trimmed concurrently", async () => {
    await using log = await EmbeddedLog.open({ dir: "/log", segmentBytes: 2048, disk: newDisk() });
    for (const position of sequence(1, 20)) await log.append(batchOf(position, 400), position - 1);
    const reading = log.read(1)[Symbol.asyncIterator]();
    assert.equal((await reading.next()).value?.position, 1);
    await log.trim(15);
    await assert.rejects(async () => {
      while ((await reading.next()).done !== true);
    }, LogTrimmedError);
  });

  it("rejects a segment size that cannot hold a frame", async () => {
    await assert.rejects(
      EmbeddedLog.open({ dir: "/log", segmentBytes: 512, disk: newDisk() }),
      /minimum size is 1536/,
    );
  });
});

describe("the embedded log's thread", () => {
  let dir = "";
  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), "holdfast-log-"));
  });
  afterEach(() => rm(dir, { recursive: true }));

  it("seals the last batch every time the log becomes idle", async () => {
    await using log = await EmbeddedLog.open({ dir });
    const durable = (): number => {
      const [segment] = scanLog(new NodeDisk(), dir, crc32).segments;
      return segment?.contents.kind === "scanned" ? segment.contents.scan.durable : 0;
    };
    for (const position of [1, 2, 3]) {
      await log.append(batchOf(position, 10), position - 1);
      await until(() => durable() >= position);
    }
    assert.equal(durable(), 3);
  });

  it("prepares the next segment while batches arrive, and rolls over to it", async () => {
    await using log = await EmbeddedLog.open({ dir, segmentBytes: 4 * 1024 * 1024 });
    const prepared = (): number => {
      const spare = readdirSync(dir).find((name) => name.endsWith(".spare"));
      return spare === undefined ? 0 : statSync(join(dir, spare)).size;
    };
    await log.append(batchOf(1, 950_000), 0);
    await until(() => prepared() >= 2 * 1024 * 1024);
    for (const position of sequence(2, 8)) await log.append(batchOf(position, 250_000), position - 1);
    assert.equal(inspectLog({ dir }).segments.length, 2);
    assert.equal((await readAll(log, 1)).length, 8);
  });

  it("reports damage with its location, and leaves no thread behind", async () => {
    const log = await EmbeddedLog.open({ dir });
    await log.append(batchOf(1, 10), 0);
    await log.close();
    await assert.rejects(EmbeddedLog.open({ dir, minimumTail: 2 }), (error) => {
      assert.ok(error instanceof LogCorruptError);
      assert.equal(error.report.position, 2);
      assert.match(error.message, /checkpoint covers the log up to position 2/);
      return true;
    });
    await using again = await EmbeddedLog.open({ dir, minimumTail: 1 });
    assert.equal(again.tail(), 1);
  });

  it("keeps every batch in order with many appends in flight", async () => {
    await using log = await EmbeddedLog.open({ dir, segmentBytes: 65_536 });
    let next = 1;
    const appendSome = async (): Promise<void> => {
      while (next <= 2000) {
        const position = next++;
        assert.equal(await log.append(batchOf(position, position % 700), position - 1), "ok");
      }
    };
    await Promise.all(sequence(1, 64).map(appendSome));
    assert.deepEqual(
      await readAll(log, 1),
      sequence(1, 2000).map((position) => batchOf(position, position % 700)),
    );
  });
});

function appendRequest(first: number, last: number): LogWriterRequest {
  return {
    kind: "append",
    group: packLogFrameGroup(sequence(first, last).map((position) => batchOf(position, 100))),
  };
}
