// Parses the command line of the test runner.

import { OptionError, parseOptions, readNames } from "@holdfast/testkit";

import { AREAS } from "./areas.ts";
import { PARTS } from "./parts.ts";

export const HELP = `Runs the checks and tests. The last line of output shows the totals.

  npm test             the quick tests: unit, process
  npm run check        the static checks: types, lint, format, tidy
  npm run test:slow    the slow unit and process tests: slow
  npm run test:long    the long tests: build, long
  npm run test:all     all of these

Options, after "--":
  --phase NAME         run this phase (repeatable)
  --only TEXT          only files whose path contains the text (repeatable); npm test then includes slow files
  --area NAME          only the long tests of this area (repeatable)
  --part NAME          only the tests of this part of the full run (repeatable)
  --gate               only the long tests of the gate, at the depth "sample"
  --strict             fail on a skip that tools/test/permitted-skips.ts does not list
  --record FILE        append results to FILE (outside the checkout), and omit files with a valid one; implies --strict
  --results FILE       print timings, and write one JSON line per test to FILE
  --list               list the areas
  --list-programs      list the programs that the selected tests need

HOLDFAST_TEST_DEPTH is "full" (the default) or "sample", and sets the number of seeds and rounds.`;

/** The phases in the order in which they run, with the cheapest first. */
const PHASES = ["types", "lint", "format", "tidy", "unit", "process", "slow", "build", "long"] as const;

export type Phase = (typeof PHASES)[number];
export type Options = ReturnType<typeof readOptions>;

export function readOptions(args: readonly string[]) {
  const { phase, area, part, ...values } = parseOptions(args, {
    area: { type: "string", multiple: true },
    gate: { type: "boolean", default: false },
    help: { type: "boolean", default: false },
    list: { type: "boolean", default: false },
    "list-programs": { type: "boolean", default: false },
    only: { type: "string", multiple: true, default: [] },
    part: { type: "string", multiple: true },
    phase: { type: "string", multiple: true },
    record: { type: "string" },
    results: { type: "string" },
    strict: { type: "boolean", default: false },
  });
  if (values.record !== undefined && values.results !== undefined)
    throw new OptionError("--results would lack the files that --record omits. Use only one of them.");
  const defaultPhases = ["unit", "process", ...(values.only.length > 0 ? ["slow"] : [])];
  const areaNames = AREAS.map(({ name }) => name);
  return {
    ...values,
    phases: readNames("phase", phase ?? defaultPhases, PHASES),
    areas: area && readNames("area", area, areaNames),
    parts: part && readNames("part", part, PARTS),
  };
}
