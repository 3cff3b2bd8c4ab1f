import assert from "node:assert/strict";
import { test } from "node:test";

import { finalVerdict } from "@holdfast/protocol";

import { service } from "../../../../../engine/src/testing/manifest-builders.ts";
import { World } from "../../../../../engine/src/testing/test-world.ts";
import { toReplayCase } from "../check/replay-cases.ts";
import { RollbackMoveSelector } from "./rollback-executor.ts";

test("if the target's SDK replays but cannot look ahead, failing and running invocations move, and those that wait for a signal stay", () => {
  const w = new World({ monitored: false });
  for (const id of ["old", "new"]) w.register([service("shop", ["buy"])], { id });
  const [failing, running, sleeping, waiting] = [1, 2, 3, 4].map(() => w.invoke("shop/buy"));
  const suspend = (attempt): void => attempt.suspend([attempt.sleep(1_000_000)]);
  w.attempt(failing).error("timeout");
  suspend(w.attempt(sleeping));
  w.attempt(waiting).suspend([], { namedSignals: [["approved", 0]] });
  const attempt = w.attempt(running);
  const tally = new RollbackMoveSelector({ tables: w.tables } as never, "old", false);
  const takes = (id: string): boolean => {
    const row = w.tables.invocations.get(id) ?? assert.fail();
    const { subject } = toReplayCase({ tables: w.tables } as never, row, true);
    return tally.takes(row, finalVerdict({ kind: "goes-on" }, undefined, subject));
  };
  assert.deepEqual([failing, running, sleeping, waiting].map(takes), [true, true, true, false]);
  attempt.suspend([], { namedSignals: [["approved", 0]] });
  assert.equal(takes(running), true, "it was suspended for the move");
});

test("an unchecked rollback moves invocations with any unknown verdict, unless the target did not respond", () => {
  const w = new World({ monitored: false });
  for (const id of ["old", "new"]) w.register([service("shop", ["buy"])], { id });
  const row = w.tables.invocations.get(w.invoke("shop/buy")) ?? assert.fail();
  const taken = (isUnchecked: boolean, kind: "stops" | "cannot-tell") =>
    (["throws", "inserted", "other-wait", "sdk", "unreachable"] as const).filter((cause) =>
      new RollbackMoveSelector({ tables: w.tables } as never, "old", isUnchecked).takes(row, {
        kind,
        cause,
        reason: "",
      }),
    );
  assert.deepEqual(taken(true, "cannot-tell"), ["throws", "inserted", "other-wait", "sdk"]);
  assert.deepEqual([taken(false, "cannot-tell"), taken(true, "stops")], [[], []]);
});
