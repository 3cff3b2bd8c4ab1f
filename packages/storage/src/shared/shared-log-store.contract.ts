/** The tests that every backend for a shared log must pass. */

import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { logContract, type LogUnderTest } from "../log/log.contract.ts";
import type { SharedLogStore, LogPutOutcome } from "./shared-log-store.ts";
import { SharedLog } from "./shared-log.ts";

export interface EntriesUnderTest {
  /** Opens a separate connection, as another server would. */
  open(): Promise<SharedLogStore>;
  dispose(): Promise<void>;
}

const ROUNDS = 30;
const CONTENDERS = 8;

/**
 * Runs the entry store contract and the log contract for a backend that tests cannot fill. `open` connects to the log with
 * the given name.
 */
export function testSharedLogIn(system: string, open: (name: string) => Promise<SharedLogStore>): void {
  let count = 0;
  testEntryStore(system, async () => {
    const name = `entries${++count}`;
    return { open: () => open(name), dispose: async () => {} };
  });
  it(`the location of a log in ${system} depends on its name`, async () => {
    const locations: string[] = [];
    for (const name of ["original", "original", "duplicate"]) {
      const store = await open(name);
      locations.push(store.location);
      await store.close();
    }
    assert.equal(locations[0], locations[1]);
    assert.notEqual(locations[0], locations[2]);
  });
  const newLog = async (): Promise<LogUnderTest> => {
    const name = `log${++count}`;
    const stores = new AsyncDisposableStack();
    return {
      open: async () => leading(stores.adopt(await open(name), (store) => store.close())),
      crash: async () => {},
      fill: () => {},
      free: () => {},
      dispose: () => stores.disposeAsync(),
    };
  };
  logContract(`the shared log in ${system}`, newLog, { cannotFill: true });
}

export async function leading(store: SharedLogStore): Promise<SharedLog> {
  const log = await SharedLog.open({ store, writer: "test", edition: 1 });
  await log.lead();
  return log;
}

export function testEntryStore(name: string, factory: () => Promise<EntriesUnderTest>): void {
  describe(`${name} keeps the entry store contract:`, () => {
    const check = (
      title: string,
      body: (system: EntriesUnderTest, store: SharedLogStore) => Promise<void>,
    ): void => {
      it(title, async () => {
        const system = await factory();
        const store = await system.open();
        try {
          await body(system, store);
        } finally {
          await store.close();
          await system.dispose();
        }
      });
    };

    check("only the exact next entry is stored", async (_system, store) => {
      const { first, last } = await store.range();
      assert.deepEqual([first, last], [1, 0]);
      const outcomes: LogPutOutcome[] = [];
      for (const position of [2, 1, 1, 3, 2, 4, 3])
        outcomes.push(await store.put(position, bytesOf(position)));
      assert.deepEqual(outcomes, ["refused", "stored", "refused", "refused", "stored", "refused", "stored"]);
      assert.deepEqual(await store.range(), { first: 1, last: 3 });
      assert.deepEqual(await positionsFrom(store, 1), [1, 2, 3]);
    });

    check("polls return each entry once, at the latest when it has a successor", async (_system, store) => {
      const leader = await leading(store);
      const follower = await SharedLog.open({ store, writer: "follower", edition: 1 });
      const batches = [];
      for (const position of [2, 3, 4]) {
        await leader.append({ position, payload: bytesOf(position) }, position - 1);
        while (follower.lastRead.position < position) batches.push(...(await follower.poll()));
        assert.ok(follower.tail() >= position - 1);
      }
      batches.push(...(await follower.poll(4)));
      assert.deepEqual(
        batches.map(({ position }) => position),
        [2, 3, 4],
      );
    });

    check("a probe stores nothing", async (_system, store) => {
      const log = await leading(store);
      await log.probe();
      assert.equal(await store.put(2, bytesOf(2)), "stored");
      assert.deepEqual(await store.range(), { first: 1, last: 2 });
    });

    check("exactly one concurrent writer of an entry succeeds", async (system, store) => {
      const stores = await Promise.all(Array.from({ length: CONTENDERS }, () => system.open()));
      for (let position = 1; position <= ROUNDS; position++) {
        const puts = stores.map((each, index) => each.put(position, bytesOf(index + 1)));
        const outcomes = await Promise.all(puts);
        const winners = outcomes.flatMap((outcome, index) => (outcome === "stored" ? [index + 1] : []));
        assert.equal(winners.length, 1, `position ${position}: ${outcomes.join(" ")}`);
        const [entry] = await store.read(position);
        assert.deepEqual(Buffer.from(entry?.bytes ?? []), Buffer.from(bytesOf(winners[0] ?? 0)));
      }
      for (const each of stores) await each.close();
    });

    check("entries of all sizes are read back byte for byte from any position", async (_system, store) => {
      const sizes = [1, 0, 200, 70_000, 1_500_000, 3];
      for (const [index, size] of sizes.entries()) await store.put(index + 1, bytesOf(size));
      for (const from of [1, 4, 6]) {
        const read = [];
        for (let at = from; at <= sizes.length; at = (read.at(-1)?.position ?? 0) + 1)
          read.push(...(await store.read(at)));
        assert.deepEqual(
          read.map(({ position, bytes }) => [
            position,
            Buffer.from(bytes).equals(bytesOf(sizes[position - 1] ?? 0)),
          ]),
          sizes.slice(from - 1).map((_, index) => [from + index, true]),
        );
      }
      assert.deepEqual(await store.read(sizes.length + 1), []);
    });

    check("trimmed entries are gone for all clients and cannot be rewritten", async (system, store) => {
      for (let position = 1; position <= 20; position++) await store.put(position, bytesOf(position));
      await store.trim(12);
      assert.deepEqual(await store.range(), { first: 13, last: 20 });
      const other = await system.open();
      assert.deepEqual(await positionsFrom(other, 1), sequence(13, 20));
      assert.equal(await other.hasGaps(), false);
      // A duplicate of an old request may arrive even after its position was trimmed.
      assert.equal(await store.put(1, bytesOf(1)), "refused");
      assert.equal(await store.put(12, bytesOf(12)), "refused");
      await store.trim(20);
      const { first, last } = await other.range();
      assert.deepEqual([first, last], [20, 20], "the newest entry stays");
      assert.equal(await other.put(1, bytesOf(1)), "refused");
      assert.equal(await other.put(21, bytesOf(21)), "stored");
      await other.close();
    });

    check("a log can start where another log ended", async (system, store) => {
      await store.beginAt(1_000_001);
      assert.deepEqual(await store.range(), { first: 1_000_001, last: 1_000_000 });
      const other = await system.open();
      assert.equal(await other.put(1, bytesOf(1)), "refused");
      assert.equal(await other.hasGaps(), false);
      assert.equal(await other.put(1_000_001, bytesOf(1)), "stored");
      assert.equal(await other.hasGaps(), false);
      await other.beginAt(5);
      assert.deepEqual(await other.range(), { first: 1_000_001, last: 1_000_001 });
      assert.equal(await store.put(1_000_002, bytesOf(1)), "stored");
      await other.close();
    });

    check("all servers agree on a value", async (system, store) => {
      const other = await system.open();
      assert.equal(await store.recall("secret"), undefined);
      const both = await Promise.all([store.agree("secret", bytesOf(5)), other.agree("secret", bytesOf(6))]);
      const [one, two] = both.map((value) => Buffer.from(value).toString("hex"));
      assert.equal(one, two);
      assert.equal(Buffer.from((await other.recall("secret")) ?? []).toString("hex"), one);
      assert.equal(Buffer.from(await other.agree("secret", bytesOf(7))).toString("hex"), one);
      assert.equal((await store.agree("empty", bytesOf(0))).length, 0);
      assert.notEqual(await store.recall("empty"), undefined);
      await other.close();
    });

    check("a file is visible to all clients only once it is complete", async (system, store) => {
      const other = await system.open();
      const chunks = [bytesOf(3_000_000), bytesOf(10), bytesOf(700_000)];
      const cut = async function* (): AsyncGenerator<Uint8Array> {
        yield bytesOf(2_000_000);
        throw new Error("the writer has died");
      };
      await assert.rejects(store.files.write("b", cut(), 3_000_000), /the writer has died/);
      assert.deepEqual(await store.files.list(), []);
      await store.files.write("b", streamOf(chunks), 3_700_010);
      await store.files.write("a", streamOf([]), 0);
      assert.deepEqual(await other.files.list(), ["a", "b"]);
      const read = Buffer.concat(await Array.fromAsync(other.files.read("b")));
      assert.ok(read.equals(Buffer.concat(chunks)));
      assert.deepEqual(await Array.fromAsync(other.files.read("a")), []);
      await other.files.remove("b");
      assert.deepEqual(await store.files.list(), ["a"]);
      await assert.rejects(Array.fromAsync(store.files.read("b")));
      await other.close();
    });
  });
}

async function positionsFrom(store: SharedLogStore, from: number): Promise<number[]> {
  return (await store.read(from)).map(({ position }) => position);
}

async function* streamOf(chunks: readonly Uint8Array[]): AsyncGenerator<Uint8Array> {
  yield* chunks;
}

function bytesOf(size: number): Buffer {
  return Buffer.alloc(size, `${size} bytes `);
}

function sequence(first: number, last: number): number[] {
  return Array.from({ length: last - first + 1 }, (_, index) => first + index);
}
