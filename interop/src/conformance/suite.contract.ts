/**
 * Runs Restate's conformance cases against one language's program, both without faults and with the server or the program
 * killed.
 */
import { after, before, describe, it } from "node:test";

import { buildProgram, lacksToolchain } from "../build-program.ts";
import { canTry, languageNamed, suiteTitle, type Language } from "../languages.ts";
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

/** The cases that run for every language. */
export const SDK_CASES: readonly ConformanceCase[] = [
  ...CALL_CASES,
  ...END_CASES,
  ...ENDPOINT_CASES,
  ...FAILURE_CASES,
  ...SCOPED_SEND_CASES,
  ...STATE_CASES,
  ...WAIT_CASES,
];

/** Adds the language-independent cases for server behavior. Only the TypeScript program runs all of them. */
export const ALL_CASES: readonly ConformanceCase[] = [
  ...SDK_CASES,
  ...INGRESS_CASES,
  ...SCOPE_CASES,
  ...UPKEEP_CASES,
];

/** Set by `npm run test:interop` to run every case with every kill, in every language. */
const HAS_EVERY_KILL = process.env["INTEROP_EVERY_KILL"] === "1";

/** Declares the tests for a language whose program needs a build. */
export function languageSuite(name: string): void {
  const language = languageNamed(name);
  const skip = lacksToolchain(language);
  if (skip) {
    it(`${suiteTitle(language)}conformance`, { skip }, () => {});
    return;
  }
  before(() => buildProgram(language));
  for (const mode of MODES) conformanceSuite(language, SDK_CASES, mode);
  if (HAS_EVERY_KILL) killSuite(language, SDK_CASES);
}

/** Declares the cases without faults, followed by one test that kills each process once. */
export function conformanceSuite(language: Language, cases: readonly ConformanceCase[], mode: Mode): void {
  describe(suiteTitle(language) + mode.name, () => {
    const withHarness = sharedHarness(language, mode);
    for (const { name, run } of casesOf(cases, language, mode))
      it(name, () => withHarness((harness) => harness.part(name, () => run(harness.tester(false)))));
    it("Kills.inSteps", () =>
      withHarness((harness) => harness.part("killed in steps", () => killInSteps(harness))));
  });
}

/**
 * Declares the cases with a process killed at one of their messages. A restart takes a second, so by default each case gets
 * only one of the kills, in rotation.
 */
export function killSuite(language: Language, cases: readonly ConformanceCase[]): void {
  describe(`${suiteTitle(language)}with a process killed`, () => {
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

/** Shares one harness between cases. It is replaced after a failure, so that leftover state does not affect the next case. */
function sharedHarness(
  language: Language,
  mode: Mode,
): (what: (harness: Harness) => Promise<void>) => Promise<void> {
  let started: Promise<Harness> | undefined;
  let harness: Harness | undefined;
  after(() => harness?.[Symbol.asyncDispose]());
  return async (what) => {
    // Cache the promise, so that a program that fails to start fails all cases after a single timeout.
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
