import { test } from "node:test";

import fc from "fast-check";

import { anyMoments, compareTwoYears, FORMS, ZONES } from "./testing/slow-calendar.ts";

/** Of each form in each zone. HOLDFAST_EXPRESSIONS=20 looks longer. */
const RUNS = Number(process.env["HOLDFAST_EXPRESSIONS"] ?? 2);

for (const zone of ZONES) {
  test(`two years of every form in ${zone} are those of a calculation that walks through them`, () => {
    for (const form of Object.values(FORMS))
      fc.assert(fc.property(form, fc.constant(zone), anyMoments, compareTwoYears), { numRuns: RUNS });
  });
}
