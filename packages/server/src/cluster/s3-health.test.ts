import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";

import { VirtualClock } from "../base/virtual-clock.ts";
import { S3Health } from "./s3-health.ts";

const UNAVAILABLE = ["checkpoint-storage-unavailable"];
const succeed = async () => [];
const fail = () => Promise.reject(new Error("denied"));

function prepare() {
  const clock = new VirtualClock(0);
  const bucket = { list: succeed, write: succeed };
  const health = new S3Health(clock, bucket);
  const stop = health.watch();
  /** Fires the next timer, and returns the problem codes. */
  const tick = async () => {
    clock.step(clock.nextAlarm());
    await setImmediate();
    return health.problems().map(({ code }) => code);
  };
  return { clock, bucket, health, stop, tick };
}

test("a failed listing is reported until a listing succeeds", async () => {
  const { bucket, tick } = prepare();
  bucket.list = fail;
  assert.deepEqual(await tick(), UNAVAILABLE);
  bucket.list = succeed;
  assert.deepEqual(await tick(), []);
});

test("a pending listing is reported, and has no effect after the term", async () => {
  const { clock, bucket, health, stop, tick } = prepare();
  const pending = Promise.withResolvers();
  bucket.list = () => pending.promise;
  assert.deepEqual([await tick(), await tick()], [[], UNAVAILABLE]);
  stop();
  pending.reject(new Error("late"));
  await setImmediate();
  assert.deepEqual([health.problems(), clock.nextAlarm()], [[], Infinity]);
});

test("a failed write is reported although listings succeed", async () => {
  const { bucket, health, tick } = prepare();
  bucket.write = fail;
  await assert.rejects(health.files.write("name", [], 0));
  assert.deepEqual(await tick(), UNAVAILABLE);
  bucket.write = succeed;
  await health.files.write("name", [], 0);
  assert.deepEqual(await tick(), []);
});
