import { test } from "node:test";

import * as fc from "fast-check";

import { playHistory } from "../../testing/random-history.ts";
import { streamsHistory } from "../../testing/streams-history.ts";

test("in random histories with small slices, the rows of streams, lists and events stay consistent and survive restarts", async () => {
  const histories = fc.array(fc.nat(100_000), { minLength: 800, maxLength: 2_000, size: "max" });
  await fc.assert(
    fc.property(histories, fc.integer({ min: 1, max: 3 }), (numbers, sliceSize) =>
      playHistory(numbers, {}, streamsHistory(sliceSize)),
    ),
    { numRuns: Number(process.env["HOLDFAST_HISTORIES"] ?? 10), endOnFailure: true },
  );
});
