import assert from "node:assert/strict";
import { test } from "node:test";

import { conclude } from "@holdfast/protocol";

import { service } from "../../../../engine/src/testing/handlers.ts";
import { World } from "../../../../engine/src/testing/world.ts";
import { Tally } from "./roll-backs.ts";

test("if the target's SDK replays but cannot look ahead, failing and running invocations move, and waiting ones stay", () => {
  const w = new World({ monitored: false });
  for (const id of ["old", "new"]) w.register([service("shop", ["buy"])], { id });
  const [failing, running, waiting] = [1, 2, 3].map(() => w.invoke("shop/buy"));
  const suspend = (attempt): void => attempt.suspend([attempt.sleep(1_000_000)]);
  w.attempt(failing).error("timeout");
  suspend(w.attempt(waiting));
  const attempt = w.attempt(running);
  const tally = new Tally({ tables: w.tables } as never, "old", false);
  const verdict = conclude({ kind: "goes-on" }, undefined, false);
  const takes = (id: string): boolean => tally.takes(w.tables.invocations.get(id) ?? assert.fail(), verdict);
  assert.deepEqual([failing, running, waiting].map(takes), [true, true, false]);
  suspend(attempt);
  assert.equal(takes(running), true, "it was suspended for the move");
});

test("an invocation whose step values were not compared moves, and is reported as not fully checked", () => {
  const w = new World({ monitored: false });
  for (const id of ["old", "new"]) w.register([service("shop", ["buy"])], { id });
  const tally = new Tally({ tables: w.tables } as never, "old", false);
  const unreachable = {
    kind: "cannot-tell",
    cause: "no-baseline",
    reason: "",
    valuesNotCompared: true,
  } as const;
  for (const verdict of [
    { kind: "goes-on" },
    { kind: "goes-on", valuesNotCompared: true },
    unreachable,
  ] as const)
    tally.onVerdict({ id: w.invoke("shop/buy"), journalLength: 1, verdict });
  const { count, unchecked } = tally.result().going;
  assert.deepEqual([count, unchecked], [3, 2]);
});

test("an unchecked rollback moves invocations with any unknown verdict, unless the target did not respond", () => {
  const w = new World({ monitored: false });
  for (const id of ["old", "new"]) w.register([service("shop", ["buy"])], { id });
  const row = w.tables.invocations.get(w.invoke("shop/buy")) ?? assert.fail();
  const taken = (isUnchecked: boolean, kind: "stops" | "cannot-tell") =>
    (["throws", "inserted", "other-wait", "sdk", "unreachable"] as const).filter((cause) =>
      new Tally({ tables: w.tables } as never, "old", isUnchecked).takes(row, { kind, cause, reason: "" }),
    );
  assert.deepEqual(taken(true, "cannot-tell"), ["throws", "inserted", "other-wait", "sdk"]);
  assert.deepEqual([taken(false, "cannot-tell"), taken(true, "stops")], [[], []]);
});
