import { test } from "node:test";

import * as fc from "fast-check";

import { anyMoments, compareTwoYears, FORMS, ZONES } from "./testing/slow-calendar.ts";

/** The number of expressions per form and zone. Set HOLDFAST_EXPRESSIONS=20 for a more thorough run. */
const RUNS = Number(process.env["HOLDFAST_EXPRESSIONS"] ?? 2);

for (const zone of ZONES) {
  test(`two years of occurrences of every form in ${zone} match a brute-force calculation`, async () => {
    for (const form of Object.values(FORMS))
      await fc.assert(fc.property(form, fc.constant(zone), anyMoments, compareTwoYears), { numRuns: RUNS });
  });
}
