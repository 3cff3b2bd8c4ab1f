/** Tests the restore record, origins, questions and answers of format 11. `testing/restored-work.ts` wrote the fixture. */

import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { test } from "node:test";

import { openCommitQuestion, originOf } from "@holdfast/engine";
import { TemporaryDirectory, until } from "@holdfast/testkit";

import { inspectDataDirectory } from "./doctor.ts";
import { LOST_AMOUNT, openShop } from "./testing/restored-work.ts";

/** The payments of each place have committed in this order, starting at `firstCommit`. */
for (const [place, firstCommit] of [
  ["checkpoint", 1],
  ["log", 4],
])
  test(`restored work in the ${place} of format 11 reuses a lost commit, keeps a question, and applies an answer`, async () => {
    using directory = new TemporaryDirectory();
    cpSync(new URL("fixtures/data-format-11-restored", import.meta.url), directory.path, { recursive: true });
    const { problems, store } = await inspectDataDirectory(directory.file("data"));
    assert.deepEqual([problems, store.format], [[], 11]);
    await using opened = await openShop(directory.file("data"), directory.file("shop.db"));
    const { client, idOf, calleeOf, price, ledger } = opened;
    const resultOf = async (key) => {
      const status = await until(() => /completed|paused/.exec(calleeOf(key)?.status ?? "")?.[0]);
      assert.equal(status, "completed", `${key}: the fingerprints have changed`);
      return await client.handle(idOf(key)).attach();
    };

    await price(`${place} waiting`, LOST_AMOUNT);
    assert.equal(await resultOf(`${place} waiting`), firstCommit);

    const asking = calleeOf(`${place} asked`);
    assert.equal(originOf(asking).id, idOf(`${place} asked`));
    const { evidence, lost } = openCommitQuestion(asking);
    assert.deepEqual([evidence, lost.map((commit) => commit.evidence)], ["input: 2", ["input: 1"]]);
    await client.handle(asking.id).act("resolve-commit", { answer: lost[0].id });
    assert.equal(await resultOf(`${place} asked`), firstCommit + 1);

    for (const key of ["checkpoint answered", "log answered"]) await resultOf(key);
    assert.deepEqual(ledger(), [1, 1, 1, 1, 1, 1, 2, 2]);
  });
