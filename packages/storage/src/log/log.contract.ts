import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { LogTrimmedError, type AppendOutcome, type LogBatch, type PartitionLog } from "./log.ts";

/**
 * Storage on which a log can be opened repeatedly. Opening a log may append an empty batch that identifies the new writer,
 * so the tests count positions from the log's tail at the time it was opened.
 */
export interface LogUnderTest {
  /** Opens the log. Any previously opened log has been closed or crashed. */
  open(): Promise<PartitionLog>;
  /** Stops the log as if its process had crashed. */
  crash(log: PartitionLog): Promise<void>;
  /** Makes the next appends of a few kilobytes run out of space. `free` releases it. */
  fill(): void;
  free(): void;
  dispose(): Promise<void>;
}

export type LogContractOptions = {
  /** True if the storage cannot be filled on demand. The log's own tests must then cover a full disk. */
  readonly cannotFill?: boolean;
};

/** Defines the tests that every log implementation must pass. Each test gets its own storage. */
export function logContract(
  name: string,
  factory: () => Promise<LogUnderTest>,
  options: LogContractOptions = {},
): void {
  describe(`${name} keeps the log contract:`, () => {
    const check: Check = (title, body) => {
      it(title, async () => {
        const storage = await factory();
        try {
          await body(storage);
        } finally {
          await storage.dispose();
        }
      });
    };
    checkAppend(check);
    checkRead(check);
    checkReopen(check);
    checkTrim(check);
    if (options.cannotFill !== true) checkFull(check);
  });
}

type Check = (title: string, body: (storage: LogUnderTest) => Promise<void>) => void;

function checkAppend(check: Check): void {
  check("a payload that consists of parts is stored as their concatenation", async (storage) => {
    const log = await storage.open();
    const tail = log.tail();
    const payload = [3, 0, 40_001, 7, 2_048, 0].map((length) =>
      Uint8Array.from({ length: length + 1 }, (_, at) => (at + length) % 251).subarray(1),
    );
    assert.equal(await log.append({ position: tail + 1, payload }, tail), "ok");
    const [stored] = await readAll(log, tail + 1);
    assert.ok(stored !== undefined && Buffer.concat(payload).equals(stored.payload));
    await log.close();
  });

  check("a new log is empty and starts in epoch 1", async (storage) => {
    const log = await storage.open();
    assert.equal(log.epoch, 1);
    assert.equal(log.head(), 1);
    assert.deepEqual(filled(await readAll(log, 1)), []);
    await log.close();
  });

  check("a batch becomes visible only when its append resolves", async (storage) => {
    const log = await storage.open();
    const start = log.tail();
    const append = log.append(batchOf(start + 1, 100), start);
    assert.equal(log.tail(), start);
    assert.equal(await append, "ok");
    assert.equal(log.tail(), start + 1);
    await log.close();
  });

  check("batches of all sizes are read back byte for byte", async (storage) => {
    const log = await storage.open();
    const start = log.tail();
    const sizes = [0, 1, 443, 444, 445, 1000, 4096, 70_000, 3, 1_500_000, 0, 17];
    const batches = sizes.map((size, index) => batchOf(start + index + 1, size));
    for (const batch of batches) assert.equal(await log.append(batch, batch.position - 1), "ok");
    assert.deepEqual(await readAll(log, start + 1), batches);
    await log.close();
  });

  check("pipelined appends are all stored and resolve in order", async (storage) => {
    const log = await storage.open();
    const start = log.tail();
    const resolved: number[] = [];
    const appends: Array<Promise<AppendOutcome>> = [];
    for (let position = start + 1; position <= start + 200; position++) {
      const append = log.append(batchOf(position, position * 7), position - 1);
      appends.push(append);
      void append.then(() => resolved.push(position));
      if (position % 50 === 0) await nextTurn();
    }
    const outcomes = await Promise.all(appends);
    assert.deepEqual(new Set(outcomes), new Set(["ok"]));
    assert.deepEqual(resolved, sequence(start + 1, start + 200));
    assert.equal(log.tail(), start + 200);
    assert.deepEqual(positionsOf(await readAll(log, start + 1)), sequence(start + 1, start + 200));
    await log.close();
  });

  check("an out-of-order batch is rejected and changes nothing", async (storage) => {
    const log = await storage.open();
    const start = log.tail();
    const next = new RegExp(`next position is ${start + 2}`);
    await log.append(batchOf(start + 1, 10), start);
    await assert.rejects(log.append(batchOf(start + 1, 10), start), next);
    await assert.rejects(log.append(batchOf(start + 3, 10), start + 2), next);
    await assert.rejects(log.append(batchOf(start + 2, 10), start), next);
    assert.equal(await log.append(batchOf(start + 2, 10), start + 1), "ok");
    assert.deepEqual(await readAll(log, start + 1), [batchOf(start + 1, 10), batchOf(start + 2, 10)]);
    await log.close();
  });

  check("the caller can still read the payload that it appended", async (storage) => {
    const log = await storage.open();
    const start = log.tail();
    const batch = batchOf(start + 1, 5000);
    await log.append(batch, start);
    assert.deepEqual(batch, batchOf(start + 1, 5000));
    await log.close();
  });

  check("a payload may be a view into a larger buffer", async (storage) => {
    const log = await storage.open();
    const position = log.tail() + 1;
    const buffer = new Uint8Array(1000).fill(9);
    await log.append({ position, payload: buffer.subarray(100, 200) }, position - 1);
    assert.deepEqual(await readAll(log, position), [{ position, payload: new Uint8Array(100).fill(9) }]);
    assert.equal(buffer.length, 1000);
    await log.close();
  });

  check("closing a log completes pending appends and rejects new ones", async (storage) => {
    const log = await storage.open();
    const start = log.tail();
    const append = log.append(batchOf(start + 1, 10), start);
    await log.close();
    assert.equal(await append, "ok");
    await assert.rejects(log.append(batchOf(start + 2, 10), start + 1), /closed/);
  });
}

function checkRead(check: Check): void {
  check("a read starts at the given position and stops at the tail as of its start", async (storage) => {
    const log = await storage.open();
    const start = log.tail();
    await appendMany(log, 10);
    const reading = log.read(start + 7)[Symbol.asyncIterator]();
    const first = await reading.next();
    await appendMany(log, 2);
    const positions = [first.value.position];
    for (let next = await reading.next(); next.done !== true; next = await reading.next()) {
      positions.push(next.value.position);
    }
    assert.deepEqual(positions, sequence(start + 7, start + 10));
    assert.deepEqual(positionsOf(await readAll(log, start + 13)), []);
    await log.close();
  });

  check("modifying a returned payload does not change the log", async (storage) => {
    const log = await storage.open();
    const start = log.tail();
    await log.append(batchOf(start + 1, 50), start);
    for (const { payload } of await readAll(log, start + 1)) payload.fill(0);
    assert.deepEqual(await readAll(log, start + 1), [batchOf(start + 1, 50)]);
    await log.close();
  });
}

function checkReopen(check: Check): void {
  for (const how of ["closed", "crashed"] as const) {
    check(`a log that was ${how} has the same batches in a later epoch`, async (storage) => {
      const batches: LogBatch[] = [];
      let tail = 0;
      for (let round = 0; round < 4; round++) {
        const log = await storage.open();
        assert.equal(log.epoch, round + 1);
        assert.ok(log.tail() >= tail);
        assert.deepEqual(filled(await readAll(log, 1)), batches);
        batches.push(...(await appendMany(log, 5)));
        tail = log.tail();
        await (how === "closed" ? log.close() : storage.crash(log));
      }
    });
  }

  check("reopening a log repeatedly without appends preserves its batches", async (storage) => {
    const first = await storage.open();
    const batches = await appendMany(first, 3);
    await storage.crash(first);
    for (let round = 0; round < 5; round++) await storage.crash(await storage.open());
    const log = await storage.open();
    assert.equal(log.epoch, 7);
    assert.deepEqual(filled(await readAll(log, 1)), batches);
    await log.close();
  });
}

function checkTrim(check: Check): void {
  check("a trim leaves no partial batches and keeps all later batches", async (storage) => {
    const log = await storage.open();
    const start = log.tail();
    const batches = await appendMany(log, 60);
    await log.trim(start + 40);
    assert.ok(log.head() <= start + 41);
    assert.equal(log.tail(), start + 60);
    assert.deepEqual(await readAll(log, start + 41), batches.slice(40));
    const left = batches.filter(({ position }) => position >= log.head());
    assert.deepEqual(filled(await readAll(log, log.head())), left);
    await log.close();
  });

  check("reading before the trim point throws LogTrimmedError", async (storage) => {
    const log = await storage.open();
    await trimUntilGone(log);
    const head = log.head();
    await assert.rejects(
      readAll(log, 1),
      (error) =>
        error instanceof LogTrimmedError && error.head === head && /from position 1/.test(error.message),
    );
    await log.close();
  });

  check("positions never restart after a trim", async (storage) => {
    const log = await storage.open();
    await trimUntilGone(log);
    const [tail, head] = [log.tail(), log.head()];
    const left = filled(await readAll(log, head));
    await storage.crash(log);
    const reopened = await storage.open();
    const start = reopened.tail();
    assert.ok(start >= tail);
    assert.ok(reopened.head() >= head);
    assert.deepEqual(filled(await readAll(reopened, reopened.head())), left);
    assert.equal(await reopened.append(batchOf(start + 1, 20), start), "ok");
    await reopened.close();
  });

  check("batches that are not durable cannot be trimmed", async (storage) => {
    const log = await storage.open();
    const start = log.tail();
    const batches = await appendMany(log, 2);
    await assert.rejects(log.trim(start + 3), new RegExp(`durable only up to ${start + 2}`));
    await log.trim(0);
    assert.deepEqual(await readAll(log, start + 1), batches);
    await log.close();
  });

  check("appends concurrent with a trim are all stored", async (storage) => {
    const log = await storage.open();
    await appendMany(log, 60);
    const tail = log.tail();
    const before = log.append(batchOf(tail + 1, 10), tail);
    const trim = log.trim(tail);
    const after = log.append(batchOf(tail + 2, 10), tail + 1);
    assert.deepEqual(await Promise.all([before, trim, after]), ["ok", undefined, "ok"]);
    assert.deepEqual(await readAll(log, tail + 1), [batchOf(tail + 1, 10), batchOf(tail + 2, 10)]);
    await log.close();
  });
}

function checkFull(check: Check): void {
  const nothingStored = async (storage: LogUnderTest): Promise<void> => {
    const log = await storage.open();
    const batches = await appendMany(log, 3);
    const tail = log.tail();
    storage.fill();
    assert.equal(await log.append(batchOf(tail + 1, 9000), tail), "full");
    assert.equal(log.tail(), tail);
    assert.deepEqual(filled(await readAll(log, 1)), batches);
    await storage.crash(log);
    storage.free();
    const reopened = await storage.open();
    assert.deepEqual(filled(await readAll(reopened, 1)), batches);
    await reopened.close();
  };
  check("on a full disk, an append returns 'full' and stores nothing", nothingStored);

  const retried = async (storage: LogUnderTest): Promise<void> => {
    const log = await storage.open();
    await appendMany(log, 3);
    const tail = log.tail();
    storage.fill();
    const appends: Array<Promise<AppendOutcome>> = [];
    for (let position = tail + 1; position <= tail + 37; position++) {
      appends.push(log.append(batchOf(position, 9000), position - 1));
    }
    assert.deepEqual(new Set(await Promise.all(appends)), new Set(["full"]));
    storage.free();
    for (let position = tail + 1; position <= tail + 37; position++) {
      assert.equal(await log.append(batchOf(position, 9000), position - 1), "ok");
    }
    assert.equal(log.tail(), tail + 37);
    assert.deepEqual((await readAll(log, tail + 1)).at(-1), batchOf(tail + 37, 9000));
    await log.close();
  };
  check("appends queued after a 'full' result also return 'full', and succeed on retry", retried);
}

/** Returns a batch whose payload depends on its position, so that mixed-up batches are detected. */
export function batchOf(position: number, size: number): LogBatch {
  const payload = new Uint8Array(size);
  for (let index = 0; index < size; index++) payload[index] = (position * 31 + index * 7) & 0xff;
  return { position, payload };
}

/** Filters out the empty batches that were written only to open the log. */
function filled(batches: readonly LogBatch[]): LogBatch[] {
  return batches.filter(({ payload }) => payload.length > 0);
}

/** Appends this many batches, and returns them. */
async function appendMany(log: PartitionLog, count: number): Promise<LogBatch[]> {
  const start = log.tail();
  const batches = sequence(start + 1, start + count).map((position) => batchOf(position, 100 + position));
  for (const batch of batches) assert.equal(await log.append(batch, batch.position - 1), "ok");
  return batches;
}

/** Appends and trims until the implementation, at its granularity, has removed something. */
async function trimUntilGone(log: PartitionLog): Promise<void> {
  while (log.head() === 1) {
    await appendMany(log, 30);
    await log.trim(log.tail());
    assert.ok(log.tail() < 100_000, "nothing is ever trimmed");
  }
}

export async function readAll(log: PartitionLog, from: number): Promise<LogBatch[]> {
  const batches: LogBatch[] = [];
  for await (const { position, payload } of log.read(from)) batches.push({ position, payload });
  return batches;
}

function positionsOf(batches: readonly LogBatch[]): number[] {
  return batches.map(({ position }) => position);
}

export function sequence(first: number, last: number): number[] {
  return Array.from({ length: Math.max(0, last - first + 1) }, (_, index) => first + index);
}

function nextTurn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}
