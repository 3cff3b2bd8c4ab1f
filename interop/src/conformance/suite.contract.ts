/** Restate's conformance cases, with the program of a language: as they are, and with one of the two processes killed. */
import { after, describe, it } from "node:test";

import { notTried } from "../build-program.ts";
import { canTry, isBuilt, languageNamed, suiteTitle, type Language } from "../languages.ts";
import { MODES, OPEN, type Mode } from "../modes.ts";
import { CALL_CASES } from "./cases/calls.ts";
import type { ConformanceCase } from "./cases/case.ts";
import { END_CASES } from "./cases/ends.ts";
import { FAILURE_CASES } from "./cases/failures.ts";
import { SCOPE_CASES, SCOPED_SEND_CASES } from "./cases/scopes.ts";
import { ENDPOINT_CASES, INGRESS_CASES } from "./cases/server.ts";
import { STATE_CASES } from "./cases/state.ts";
import { UPKEEP_CASES } from "./cases/upkeep.ts";
import { WAIT_CASES } from "./cases/waits.ts";
import { Harness } from "./harness.ts";
import { killAtMessages, killInSteps, KILLS } from "./kills.ts";

/** What every language is tried with. */
export const SDK_CASES: readonly ConformanceCase[] = [
  ...CALL_CASES,
  ...END_CASES,
  ...ENDPOINT_CASES,
  ...FAILURE_CASES,
  ...SCOPED_SEND_CASES,
  ...STATE_CASES,
  ...WAIT_CASES,
];

/** Also what the server does around handlers, whatever their language. Only the program in TypeScript is tried with all. */
export const ALL_CASES: readonly ConformanceCase[] = [
  ...SDK_CASES,
  ...INGRESS_CASES,
  ...SCOPE_CASES,
  ...UPKEEP_CASES,
];

/** Set by `npm run test:interop`: every case has all kills, in every language. */
const HAS_EVERY_KILL = process.env["INTEROP_EVERY_KILL"] === "1";

/** The tests of a language whose program has to be built. */
export function languageSuite(name: string): void {
  const language = languageNamed(name);
  if (!isBuilt(language)) return notTried(language, "conformance");
  for (const mode of MODES) conformanceSuite(language, SDK_CASES, mode);
  if (HAS_EVERY_KILL) killSuite(language, SDK_CASES);
}

/** The cases undisturbed, and then one kill of either process. */
export function conformanceSuite(language: Language, cases: readonly ConformanceCase[], mode: Mode): void {
  describe(suiteTitle(language) + mode.name, () => {
    const withHarness = sharedHarness(language, mode);
    for (const { name, run } of casesOf(cases, language, mode))
      it(name, () => withHarness((harness) => harness.part(name, () => run(harness.tester(false)))));
    it("Kills.inSteps", () =>
      withHarness((harness) => harness.part("killed in steps", () => killInSteps(harness))));
  });
}

/** The cases with a process killed at one of their messages. A restart takes a second, so the cases have the kills by turns. */
export function killSuite(language: Language, cases: readonly ConformanceCase[]): void {
  describe(`${suiteTitle(language)}killed in the middle`, () => {
    const withHarness = sharedHarness(language, OPEN);
    for (const [index, one] of casesOf(cases, language, OPEN).entries()) {
      const kills = KILLS.filter((_, turn) => HAS_EVERY_KILL || turn === index % KILLS.length);
      it(one.name, () => withHarness((harness) => killAtMessages(harness, one, kills)));
    }
  });
}

function casesOf(cases: readonly ConformanceCase[], language: Language, mode: Mode): ConformanceCase[] {
  return cases.filter(({ name, only = mode }) => only === mode && canTry(language, name));
}

/** One for all cases, as long as they pass: what a failed one has left is not the next one's. */
function sharedHarness(
  language: Language,
  mode: Mode,
): (what: (harness: Harness) => Promise<void>) => Promise<void> {
  let started: Promise<Harness> | undefined;
  let harness: Harness | undefined;
  after(() => harness?.[Symbol.asyncDispose]());
  return async (what) => {
    // A program that does not start fails all cases, and is waited for only once.
    harness = await (started ??= Harness.start(language, mode));
    try {
      await what(harness);
    } catch (error) {
      await harness[Symbol.asyncDispose]();
      harness = started = undefined;
      throw error;
    }
  };
}
