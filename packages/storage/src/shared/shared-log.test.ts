import assert from "node:assert/strict";
import { test } from "node:test";

import { seededRandom } from "@holdfast/testkit";

import { batchOf, readAll } from "../log/log.contract.ts";
import { LogCorruptError, LogTrimmedError, LogVersionError } from "../log/log.ts";
import { EntryMemory, MemoryEntryStore, type RequestTransport } from "../testing/memory-entry-store.ts";
import { encodeSharedLogEntry } from "./entry-codec.ts";
import { LogMovedError, SharedLog } from "./shared-log.ts";

const soon = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

function openLog(memory: EntryMemory, writer = "one", carry?: RequestTransport): Promise<SharedLog> {
  return SharedLog.open({ store: new MemoryEntryStore(memory, carry), writer, edition: 1, wait: soon });
}

async function leading(memory: EntryMemory, writer?: string, carry?: RequestTransport): Promise<SharedLog> {
  const log = await openLog(memory, writer, carry);
  assert.equal(await log.lead(), true);
  return log;
}

async function append(log: SharedLog, size = 50): Promise<string> {
  return log.append(batchOf(log.tail() + 1, size), log.tail());
}

test("a server that has not read everything cannot lead, and a former leader cannot write", async () => {
  const memory = new EntryMemory();
  const one = await leading(memory);
  const two = await openLog(memory, "two");
  assert.equal(two.end.writer, "one");
  await append(one);
  assert.equal(await two.lead(), false);
  assert.deepEqual(
    (await two.next()).map(({ position }) => position),
    [2],
  );
  assert.equal(await two.lead(), true);
  assert.equal(two.epoch, 2);
  assert.equal(await append(one), "fenced");
  assert.equal(await append(two), "ok");
  assert.deepEqual(
    (await one.next()).map(({ position, payload }) => [position, payload.length]),
    [
      [3, 0],
      [4, 50],
    ],
  );
  assert.deepEqual([one.end.writer, one.end.epoch], ["two", 2]);
  assert.equal(await one.lead(), true, "it may lead again");
});

test("a server that has read entries that the backend lost cannot lead after their replacements", async () => {
  const memory = new EntryMemory();
  const one = await leading(memory);
  await append(one);
  let requests = Number.NEGATIVE_INFINITY;
  const two = await openLog(memory, "two", async (request) => {
    requests += 1;
    if (requests === 2) throw new Error("no answer");
    return request();
  });
  memory.entries.delete(2);
  await leading(memory, "three");
  // The server stores its `begin` entry, but fails to read the entry before it.
  requests = 0;
  await assert.rejects(two.lead(), /no answer/);
  assert.equal((await two.next()).length, 1);
  await assert.rejects(two.lead(), LogCorruptError);
});

test("a frozen leader detects from a late response that another server leads", async () => {
  const memory = new EntryMemory();
  let now = 0;
  let answered = Promise.resolve();
  const store = new MemoryEntryStore(memory, async (request) => {
    const answer = request();
    await answered;
    return answer;
  });
  const frozen = await SharedLog.open({ store, writer: "one", edition: 1, now: () => now });
  await frozen.lead();
  const { promise, resolve } = Promise.withResolvers<void>();
  answered = promise;
  const late = append(frozen);
  const two = await openLog(memory, "two");
  await two.lead();
  now += 5_000;
  resolve();
  assert.equal(await late, "fenced");
});

test("a leader that was frozen while resending an entry detects that another server leads", async () => {
  const memory = new EntryMemory();
  let now = 0;
  let puts = 0;
  const store = new MemoryEntryStore(memory);
  const frozen = await SharedLog.open({
    store: Object.assign(store, {
      put: async (position: number, bytes: Uint8Array) => {
        puts += 1;
        // The first attempt is lost. The process is frozen when the response to the second arrives.
        if (puts === 2) throw new Error("lost");
        const outcome = await new MemoryEntryStore(memory).put(position, bytes);
        if (puts === 3) {
          await leading(memory, "two");
          now += 5_000;
        }
        return outcome;
      },
    }),
    writer: "one",
    edition: 1,
    now: () => now,
    wait: soon,
  });
  await frozen.lead();
  assert.equal(await append(frozen), "fenced");
});

for (const isUnderWay of [false, true]) {
  const when = isUnderWay ? "during an append" : "between two appends";
  test(`a leader that was frozen ${when} does not append after entries that replaced its own`, async () => {
    const memory = new EntryMemory();
    let now = 0;
    let thawed = Promise.resolve();
    const store = new MemoryEntryStore(memory, (request) => thawed.then(request));
    const frozen = await SharedLog.open({ store, writer: "one", edition: 1, now: () => now });
    await frozen.lead();
    const { promise, resolve } = Promise.withResolvers<void>();
    thawed = promise;
    const early = isUnderWay ? append(frozen) : undefined;
    memory.entries.set(1, (await memoryLedBy("two")).entries.get(1));
    now += 5_000;
    resolve();
    await assert.rejects(early ?? append(frozen), LogCorruptError);
  });
}

async function memoryLedBy(writer: string): Promise<EntryMemory> {
  const memory = new EntryMemory();
  await leading(memory, writer);
  return memory;
}

test("a resigning leader writes an end entry, and no server can lead a moved log", async () => {
  const memory = new EntryMemory();
  const one = await leading(memory);
  await one.resign();
  const two = await openLog(memory, "two");
  assert.deepEqual([two.end.kind, two.end.writer], ["end", "one"]);
  await two.lead();
  assert.equal(await two.move("./data"), true);
  await one.next();
  for (const go of [() => one.lead(), () => one.next()])
    await assert.rejects(go, (error) => error instanceof LogMovedError && /\.\/data/.test(error.message));
});

test("an attempt to lead a full log fails with that reason", async () => {
  const memory = new EntryMemory();
  const log = await openLog(memory);
  memory.capacityBytes = 0;
  await assert.rejects(log.lead(), /full/);
  memory.capacityBytes = Infinity;
  assert.equal(await log.lead(), true);
});

test("lost, changed or replaced entries in the backend are detected", async () => {
  const lost = new EntryMemory();
  const log = await leading(lost);
  for (let count = 0; count < 5; count++) await append(log);
  const follower = await openLog(lost, "two");
  const mark = follower.markOf(6);
  const late = await openLog(lost, "late");

  // Simulate a failover to a replica that lacks the newest entries.
  for (const position of [5, 6]) lost.entries.delete(position);
  await assert.rejects(append(log), LogCorruptError);
  await assert.rejects(follower.lead(), LogCorruptError);
  await assert.rejects(late.continues(4, log.markOf(4)), /position 5: an entry is missing/);
  const restarted = await openLog(lost, "three");
  await assert.rejects(restarted.continues(6, mark), /before the position of a checkpoint/);
  // Another server continues from the truncated log.
  await restarted.lead();
  for (let count = 0; count < 5; count++) await append(restarted);
  await assert.rejects(follower.next(), /does not follow from the previous entry/);
  await assert.rejects(restarted.continues(6, mark), /history does not match/);

  const [, third] = [2, 3].map((position) => lost.entries.get(position) as Uint8Array);
  third[60] = (third[60] ?? 0) ^ 1;
  await assert.rejects(readAll(restarted, 1), /position 3: the entry does not match its checksum/);

  lost.entries.clear();
  await assert.rejects(openLog(lost), /it previously had entries, but is now empty/);
});

test("a damaged replica is skipped if another one is intact", async () => {
  const memory = new EntryMemory();
  const log = await leading(memory);
  for (let count = 0; count < 5; count++) await append(log);
  const intact = new MemoryEntryStore(memory);
  const rotten = Object.assign(new MemoryEntryStore(memory), {
    read: async (from: number) => (await intact.read(from)).filter(({ position }) => position !== 3),
    readElsewhere: (from: number) => intact.read(from),
  });
  const reader = await SharedLog.open({ store: rotten, writer: "two", edition: 1 });
  assert.deepEqual(await readAll(reader, 1), await readAll(log, 1));
});

test("a server that is older than the leader does not misread its records", async () => {
  const memory = new EntryMemory();
  await leading(memory);
  const reader = await openLog(memory, "two");
  const entry = { kind: "records", edition: 2, epoch: 1, position: 2, writer: "one" } as const;
  const { bytes } = encodeSharedLogEntry({ ...entry, previous: reader.end.mark, payload: new Uint8Array(9) });
  memory.entries.set(2, bytes);
  await assert.rejects(reader.next(), LogVersionError);
});

test("a checkpoint may be newer than the log's tail at the time it was opened", async () => {
  const memory = new EntryMemory();
  const leader = await leading(memory);
  await append(leader);
  const slow = await openLog(memory, "two");
  for (let count = 0; count < 5; count++) await append(leader);
  const mark = leader.markOf(5);
  assert.equal(await slow.continues(5, mark), true);
  const rest: number[] = [];
  for await (const { position } of slow.read(6)) rest.push(position);
  for (const { position } of await slow.next()) rest.push(position);
  assert.deepEqual(rest, [6, 7]);
});

test("a log whose first leader died immediately does not start over when its entries are lost", async () => {
  const memory = new EntryMemory();
  const dying = await openLog(memory, "one", async (request) => {
    const answer = request();
    if (memory.last === 1) throw new Error("the answer was lost");
    return answer;
  });
  await assert.rejects(dying.lead(), /was lost/);
  await leading(memory, "two");
  memory.entries.clear();
  await assert.rejects(openLog(memory, "three"), /it previously had entries, but is now empty/);
});

test("only the leader trims, and it keeps the entries that other servers still need", async () => {
  const memory = new EntryMemory();
  let needed = 0;
  const store = new MemoryEntryStore(memory);
  const log = await SharedLog.open({ store, writer: "one", edition: 1, trimMax: () => needed });
  await log.lead();
  for (let count = 0; count < 20; count++) await append(log);
  const follower = await openLog(memory, "two");
  const slow = await openLog(memory, "three");
  const { position } = log.end;
  const mark = log.markOf(position);
  await append(log);
  await follower.next();
  await follower.trim(20);
  await log.trim(20);
  assert.equal(memory.first, 1);
  needed = 10;
  await log.trim(20);
  assert.equal(memory.first, 11);
  needed = 100;
  await append(log);
  await log.trim(log.tail());
  await assert.rejects(slow.next(), LogTrimmedError);
  assert.equal(await (await openLog(memory)).continues(position, mark), false);
});

const SEED = Number(process.env["HOLDFAST_SEED"] ?? 1);

for (let seed = SEED; seed < SEED + 20; seed++) {
  test(`acknowledged appends are stored once and in order on a faulty network (seed ${seed})`, async () => {
    const random = seededRandom(seed);
    const memory = new EntryMemory();
    /** Drops, delays and duplicates requests and responses. The standby is occasionally unavailable. */
    const carry: RequestTransport = async (request) => {
      const luck = random();
      if (random() < 0.02) memory.isStandbyAway = true;
      else if (random() < 0.2) memory.standbyReturns(random() < 0.5 ? "catches up" : "is promoted");
      const unheard = (): void => void Promise.try(request).catch(() => undefined);
      for (let turns = Math.floor(random() * 4); turns > 0; turns--) await soon();
      if (luck < 0.1) throw new Error("the request was lost");
      if (luck < 0.2) {
        void soon().then(soon).then(unheard);
        throw new Error("the request came late, and its answer was lost");
      }
      const answer = request();
      if (luck < 0.3) throw new Error("the answer was lost");
      if (luck < 0.4) void soon().then(unheard);
      return answer;
    };
    const acknowledged: number[] = [];
    let number = 0;
    const server = async (name: string): Promise<void> => {
      for (let life = 0; life < 20; life++) {
        try {
          const log = await openLog(memory, name, carry);
          while (!(await log.lead())) await log.next();
          for (let left = 1 + Math.floor(random() * 20); left > 0; left--) {
            const wanted = [++number, ++number];
            const start = log.tail();
            const outcomes = await Promise.all(
              wanted.map((value, index) => {
                const payload = new Uint8Array(new Float64Array([value]).buffer);
                return log.append({ position: start + index + 1, payload }, start + index);
              }),
            );
            acknowledged.push(...wanted.filter((_, index) => outcomes[index] === "ok"));
            if (outcomes.includes("fenced")) break;
          }
        } catch (error) {
          // The request was lost. The next incarnation starts over.
          assert.match(String(error), /was lost|is closed|ended the session/);
        }
      }
    };
    await Promise.all(["one", "two", "three"].map(server));
    memory.standbyReturns("is promoted");
    const log = await openLog(memory);
    const stored = (await readAll(log, 1)).flatMap(({ payload }) =>
      payload.length === 0 ? [] : [new Float64Array(payload.slice().buffer)[0] ?? 0],
    );
    assert.equal(new Set(stored).size, stored.length, "an entry is there twice");
    assert.ok(acknowledged.length > 0);
    const found = new Set(stored);
    assert.deepEqual(
      acknowledged.filter((value) => !found.has(value)),
      [],
    );
  });
}

test("a leader that was frozen during a restore neither appends to the restored log nor trims it", async () => {
  const memory = new EntryMemory();
  let now = 0;
  const frozen = await SharedLog.open({
    store: new MemoryEntryStore(memory),
    writer: "one",
    edition: 1,
    now: () => now,
  });
  await frozen.lead();
  while (memory.last < 5) await append(frozen);
  for (const position of [5, 4, 3]) memory.entries.delete(position);
  const restored = await leading(memory, "two");
  now += 60_000;
  await frozen.trim(4);
  await assert.rejects(frozen.confirms(2, restored.markOf(2)), LogCorruptError);
  while (memory.last < 5) await append(restored);
  await assert.rejects(frozen.trim(4), LogCorruptError);
  await assert.rejects(append(frozen), LogCorruptError);
  assert.deepEqual([memory.first, memory.last, await append(restored)], [1, 5, "ok"]);
});

test("an append succeeds although every transfer of its entry is late", async () => {
  let now = 0;
  const size = 1_000_000;
  const store = new MemoryEntryStore(new EntryMemory(), async (request) => {
    const result = request();
    if (result === "stored" || (Array.isArray(result) && result.some(({ bytes }) => bytes.length > size)))
      now += 4_000;
    return result;
  });
  const clock = () => (now < 100_000 ? now : assert.fail("the verification does not end"));
  const log = await SharedLog.open({
    store,
    writer: "one",
    edition: 1,
    now: clock,
    wait: async () => void clock(),
  });
  await log.lead();
  const appending = append(log, size);
  assert.ok(log.pendingBytes > size);
  assert.deepEqual([await appending, await append(log), log.pendingBytes], ["ok", "ok", undefined]);
});

for (const later of [0, 2])
  test(`a poll never returns an entry that a failover replaces, with ${later} later entries`, async () => {
    const memory = new EntryMemory();
    const one = await leading(memory);
    const follower = await openLog(memory, "follower");
    memory.isStandbyAway = true;
    await Promise.all([append(one), one.close()]);
    assert.deepEqual([await follower.poll(1), follower.lastRead.position], [[], 2]);
    await assert.rejects(follower.next());
    memory.standbyReturns("is promoted");
    const two = await leading(memory, "two");
    for (let count = 0; count < later; count++) await append(two, 7);
    const batches = [...(await follower.poll()), ...(await follower.next())];
    assert.deepEqual(
      batches.map(({ payload }) => payload.length),
      [0, 7, 7].slice(0, later + 1),
    );
    assert.deepEqual(follower.lastRead, two.end);
  });

test("a poll does not withhold a change of the leader", async () => {
  const memory = new EntryMemory();
  const one = await leading(memory);
  const follower = await openLog(memory, "follower");
  await append(one);
  await follower.poll();
  await one.resign();
  assert.deepEqual([(await follower.poll()).length, follower.end.kind], [2, "end"]);
  await leading(memory, "two");
  assert.deepEqual([(await follower.poll()).length, follower.end.writer], [1, "two"]);
});

test("a poll reports damaged and trimmed entries", async () => {
  const memory = new EntryMemory();
  const one = await leading(memory);
  const follower = await openLog(memory, "follower");
  for (let count = 0; count < 3; count++) await append(one);
  memory.entries.get(2)[60] ^= 1;
  await assert.rejects(follower.poll(), LogCorruptError);
  await one.trim(3);
  await assert.rejects(follower.poll(), LogTrimmedError);
});

test("a trim while the log is being opened is not damage", async (t) => {
  const memory = new EntryMemory();
  const leader = await leading(memory);
  const store = new MemoryEntryStore(memory);
  const range = await store.range();
  t.mock.method(store, "range", async () => range, { times: 1 });
  await append(leader);
  await leader.trim(1);
  assert.equal((await SharedLog.open({ store, writer: "two", edition: 1 })).tail(), 2);
});

test("a newer leader keeps the log's edition until a batch needs a higher one, and never lowers it", async () => {
  const memory = new EntryMemory();
  const openNewer = () =>
    SharedLog.open({ store: new MemoryEntryStore(memory), writer: "newer", edition: 2, editionMin: 1 });
  const older = await openLog(memory);
  await leading(memory);
  const newer = await openNewer();
  assert.equal(newer.followsOlderEdition, false);
  await newer.lead();
  await newer.append({ ...batchOf(3, 9), edition: 1 }, 2);
  await newer.resign();
  assert.equal((await older.next()).length, 4);

  const switching = await openNewer();
  await switching.lead();
  await switching.append({ ...batchOf(6, 9), edition: 2 }, 5);
  await assert.rejects(older.next(), LogVersionError);
  const last = await openNewer();
  await last.lead();
  await last.append({ ...batchOf(8, 9), edition: 1 }, 7);
  assert.equal(last.end.edition, 2);
});
