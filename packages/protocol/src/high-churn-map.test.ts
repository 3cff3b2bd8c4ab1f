import assert from "node:assert/strict";
import { test } from "node:test";
import v8 from "node:v8";
import vm from "node:vm";

import * as fc from "fast-check";

import { HighChurnMap } from "./high-churn-map.ts";

test("behaves like a Map", async () => {
  const step = fc.record({
    kind: fc.constantFrom("set", "set", "set", "delete", "clear"),
    key: fc.nat(5),
    value: fc.nat(),
  });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 50 }), (steps) => {
      const busy = new HighChurnMap<number, { readonly value: number }>();
      const plain = new Map<number, { readonly value: number }>();
      for (const { kind, key, value } of steps) {
        if (kind === "delete") assert.equal(busy.delete(key), plain.delete(key));
        else if (kind === "clear") [busy, plain].forEach((map) => map.clear());
        else [busy, plain].forEach((map) => void map.set(key, { value }));
        assert.deepEqual(
          [busy.size, busy.has(key), busy.get(key)],
          [plain.size, plain.has(key), plain.get(key)],
        );
        assert.deepEqual([...busy.values()], [...plain.values()]);
      }
    }),
  );
});

test("deleted values do not survive a young-generation collection", () => {
  v8.setFlagsFromString("--expose-gc");
  const collect = vm.runInNewContext("gc") as (options: { readonly type: "minor" | "major" }) => void;
  const LIVE = 20;
  const VALUES = 4_000;
  const map = new HighChurnMap<number, object>();
  const churn = (from: number, to: number): void => {
    for (let key = from; key < to; key++) {
      map.set(
        key,
        Array.from({ length: 1_000 }, () => key),
      );
      map.delete(key - LIVE);
    }
  };
  churn(0, LIVE);
  // Promote the map and its table to the old generation.
  collect({ type: "major" });
  const before = process.memoryUsage().heapUsed;
  churn(LIVE, VALUES);
  collect({ type: "minor" });
  collect({ type: "minor" });
  assert.equal(map.size, LIVE);
  // The values total 32 MB. A plain `Map` retains a third of them.
  const keptBytes = process.memoryUsage().heapUsed - before;
  assert.ok(keptBytes < 4_000_000, `${keptBytes}`);
});
