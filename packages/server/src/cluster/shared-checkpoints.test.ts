import assert from "node:assert/strict";
import { test } from "node:test";

import { EntryMemory, MemoryEntries } from "@holdfast/storage/shared";
import { until } from "@holdfast/testkit";

import { systemClock } from "../base/clock.ts";
import { LogRepair } from "./log-repair.ts";
import { checkpointName, SharedCheckpoints } from "./shared-checkpoints.ts";

const SPEED = 100;

test("a small log is checkpointed before it fills up", async () => {
  const { files } = new MemoryEntries(new EntryMemory());
  const checkpoints = new SharedCheckpoints({
    clock: { ...systemClock, after: (ms, wake) => systemClock.after(ms / SPEED, wake) },
    files,
    logBytesMax: 8_000,
    onWarning: assert.fail,
  });
  const subject = {
    progress: 7,
    loggedBytes: 0,
    backUp: async () => ({
      position: subject.progress,
      bytes: 1_000_000,
      contents: (async function* () {
        yield new Uint8Array(1);
      })(),
      [Symbol.asyncDispose]: async () => {},
    }),
  };
  const stop = checkpoints.keep(subject);
  for (const [progress, loggedBytes] of [
    [8, 1_000],
    [9, 2_000],
  ] as const) {
    Object.assign(subject, { progress, loggedBytes });
    await until(() => checkpoints.newest === progress);
  }
  assert.equal(checkpoints.trimMax, 8);
  stop();
});

test("a failed repair is retried with a growing delay", async () => {
  const delays: number[] = [];
  const after = (ms, wake) => {
    delays.push(ms);
    return systemClock.after(0, wake);
  };
  const { files } = new MemoryEntries(new EntryMemory());
  const checkpoints = new SharedCheckpoints({ clock: { ...systemClock, after }, files, onWarning() {} });
  const repair = {
    isIncomplete: true,
    async check() {},
    repair: () => Promise.reject(new Error("no leader")),
  };
  const stop = checkpoints.keep({ progress: 1, loggedBytes: 0 }, repair);
  await until(() => delays.length >= 8);
  stop();
  assert.deepEqual(delays.slice(1, 8), [1_000, 2_000, 4_000, 8_000, 16_000, 30_000, 30_000]);
});

test("a repair trims up to its own checkpoint, even if a checkpoint with a higher position exists", async (t) => {
  const memory = new EntryMemory();
  memory.files.set(checkpointName(500), []);
  const { files } = new MemoryEntries(memory);
  const clock = { ...systemClock, after: (ms, wake) => systemClock.after(ms / SPEED, wake) };
  const checkpoints = new SharedCheckpoints({ clock, files, onWarning: assert.fail });
  const backUp = async () => ({ position: 7, bytes: 0, contents: [], async [Symbol.asyncDispose]() {} });
  const written = Promise.withResolvers<number>();
  const repair = {
    isIncomplete: true,
    async check() {},
    repair: async (write) => written.resolve(await write()),
  };
  t.after(checkpoints.keep({ progress: 7, loggedBytes: 0, backUp }, repair));
  assert.equal(await written.promise, 7);
});

test("checkpoints beyond the end of the log do not count, and do not displace a new checkpoint", async (t) => {
  const memory = new EntryMemory();
  const entries = new MemoryEntries(memory);
  for (let position = 1; position <= 9; position++) await entries.put(position, Uint8Array.of(position));
  await entries.trim(4);
  // An earlier log has used the same location.
  for (const position of [500, 600]) memory.files.set(checkpointName(position), []);
  const clock = { ...systemClock, after: (ms, wake) => systemClock.after(ms / SPEED, wake) };
  const checkpoints = new SharedCheckpoints({ clock, files: entries.files, onWarning: assert.fail });
  const backUp = async () => ({ position: 7, bytes: 0, contents: [], async [Symbol.asyncDispose]() {} });
  const confirmLeader = async () => {};
  const repair = new LogRepair({ clock, entries, values: new Map(), confirmLeader, onWarning() {} });
  const check = t.mock.method(repair, "check");
  t.after(checkpoints.keep({ progress: 9, loggedBytes: 0, backUp }, repair));
  await until(() => check.mock.callCount() >= 2);
  assert.deepEqual(await entries.files.list(), [7, 500, 600].map(checkpointName));
  assert.deepEqual([checkpoints.newest, checkpoints.trimMax], [7, 0]);
});

test("failed periodic checkpoints do not lengthen the retry delay of a repair", async (t) => {
  const delays: number[] = [];
  const after = (ms, wake) => {
    delays.push(ms);
    return systemClock.after(0, wake);
  };
  const { files } = new MemoryEntries(new EntryMemory());
  const checkpoints = new SharedCheckpoints({ clock: { ...systemClock, after }, files, onWarning() {} });
  const fail = () => Promise.reject(new Error("no leader"));
  const repair = {
    get isIncomplete() {
      return delays.length > 2;
    },
    async check() {},
    repair: fail,
  };
  t.after(checkpoints.keep({ progress: 1_000_000, loggedBytes: 0, backUp: fail }, repair));
  await until(() => delays.length >= 5);
  assert.deepEqual(delays.slice(1, 5), [30_000, 30_000, 1_000, 2_000]);
});
