/** A bank whose engine is restored, and whose database is not. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";

import { openCommitQuestion } from "@holdfast/engine";
import { decodeValue, encodeValue } from "@holdfast/protocol";
import { aesGcmCodec, transaction } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { backUp, open } from "./restored-engine.ts";
import { openShop } from "./shop-database.ts";

export const WINDOW = { settings: { restoreWindowMs: 8 * 86_400_000 } };

export const rowsOf = ({ engine }) => [...engine.tables.invocations.all()].map(([, row]) => row);
export const settled = (engine, count) =>
  until(() => {
    assert.deepEqual(
      rowsOf(engine).flatMap((row) => openCommitQuestion(row) ?? []),
      [],
    );
    return rowsOf(engine).filter(({ status }) => status === "completed").length === count;
  });

/** Resolves with the first open question, and the ID of its invocation. */
export function nextQuestion(engine) {
  return until(() => {
    const row = rowsOf(engine).find((each) => openCommitQuestion(each) !== undefined);
    return row && { id: row.id, ...openCommitQuestion(row) };
  });
}

/** Resolves with the first open question, or with undefined once `count` invocations have completed. */
export async function questionOrEnd(engine, count) {
  const question = () => rowsOf(engine).map(openCommitQuestion).find(Boolean);
  const completed = () => rowsOf(engine).filter(({ status }) => status === "completed").length;
  await until(() => question() !== undefined || completed() === count);
  return question();
}

/** Returns a time that is later than every commit so far, and that no later commit precedes. */
export async function nextMillisecond() {
  const time = Date.now() + 1;
  // An attempt can underestimate the time, so wait for longer.
  await until(() => Date.now() > time + 1);
  return time;
}

/** Its bytes differ each time, also for inputs. */
export const NONCE_CODEC = {
  isRandomized: true,
  encode: (value) => encodeValue([randomBytes(8).toString("hex"), value]),
  decode: (bytes) => (bytes.length === 0 ? undefined : decodeValue(bytes)[1]),
};
export const AES_CODEC = aesGcmCodec({
  keys: { one: randomBytes(32) },
  current: "one",
  acceptPlain: ["input"],
});

/** `pay` books an amount, and returns the number of the commit. `pause` waits until the backup has been made. */
export async function openBank(t, server) {
  const shop = await openShop(t, server);
  const backedUp = Promise.withResolvers();
  let commits = 0;
  const pay = (ctx, cents, options) =>
    transaction(ctx, shop.db, "book", (tx) => shop.book(tx, cents).then(() => ++commits), options);
  const pause = (ctx) => ctx.run("wait", () => backedUp.promise);
  /** Starts an invocation, makes a backup, and lets the invocation end on the original. */
  const lose = async (services, target, options = {}, afterBackup = async (_original) => {}) => {
    const original = await open(t, undefined, services, { ...WINDOW, ...options });
    const { invocationId: id } = await original.send(target);
    const backup = await backUp(original);
    backedUp.resolve();
    await afterBackup(original);
    const result = await original
      .handle(id)
      .attach()
      .catch(({ message }) => message);
    await original.close();
    return { id, result, restore: () => open(t, backup, services, { ...WINDOW, ...options }) };
  };
  return { ...shop, pay, pause, lose };
}
