import assert from "node:assert/strict";
import { test } from "node:test";

import { findRegressions } from "./baseline.ts";

const table = (calls, heapBytes, payloadHeapBytes) => ({
  empty: { serverCalls: calls, serverHeapBytes: heapBytes },
  payload: { serverHeapBytes: payloadHeapBytes },
});

test("calls may grow by 2%, heap bytes by 5%, and the heap bytes of a payload by 20%", () => {
  const baseline = table(1_000, 1_000, 1_000);
  assert.deepEqual(findRegressions(baseline, table(1_020, 1_050, 1_200)), []);
  assert.deepEqual(findRegressions(baseline, table(1_021, 1_051, 1_201)), [
    "empty: serverCalls changed from 1000 to 1021",
    "empty: serverHeapBytes changed from 1000 to 1051",
    "payload: serverHeapBytes changed from 1000 to 1201",
  ]);
});

test("a count that the probe no longer sees is a regression", () => {
  assert.equal(findRegressions(table(1, 1, 1), table(0, undefined, 1)).length, 2);
});
