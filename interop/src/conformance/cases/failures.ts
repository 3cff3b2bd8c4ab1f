/** The `UserErrors`, `RunRetry`, `RunFlush` and `NonDeterminismErrors` cases. */
import assert from "node:assert/strict";

import { SUSPENDED } from "../../modes.ts";
import { NonDeterministic } from "../services/calls.ts";
import { Failing } from "../services/failures.ts";
import { Counter } from "../services/objects.ts";
import { TestUtilsService } from "../services/utilities.ts";
import type { Tester } from "../tester.ts";
import { conformanceCase, type ConformanceCase } from "./case.ts";

const TRIES = 3;
const EVENTUAL_TRIES = 4;
const FAILED = 500;

/** Matches the journal mismatch error of every SDK. */
const MISMATCH = /mismatch|journal|non.?determin/i;

const MESSAGE = "it is as it is";
const METADATA = { "my-key": "my-value", "other-key": "other-value" };

type FailingHandler = "terminallyFailingCall" | "callTerminallyFailingCall" | "terminallyFailingSideEffect";

async function fail(
  tester: Tester,
  handler: FailingHandler,
  metadata?: Readonly<Record<string, string>>,
): Promise<void> {
  const failing = tester.ingress.objectClient(Failing, tester.key("failing"));
  const failure = { errorMessage: MESSAGE, ...(metadata === undefined ? {} : { metadata }) };
  const refusal = await tester.refusal(failing[handler](failure, tester.once()));
  assert.deepEqual([refusal.status, refusal.message, refusal.metadata], [FAILED, MESSAGE, metadata]);
}

/**
 * Checks the number of attempts, which is exact if no process is killed. The handler process records each attempt in a
 * ledger that outlives the process, so a kill adds at most one attempt: the one whose result was lost.
 */
function wasTried({ isKilled }: Tester, times: number, leastWithKill: number, expected: number): void {
  const holds = isKilled ? times >= leastWithKill && times <= expected + 1 : times === expected;
  assert.ok(holds, `${times} attempts, expected ${expected}`);
}

const DIVERGING = [
  "eitherSleepOrCall",
  "callDifferentMethod",
  "backgroundInvokeWithDifferentTargets",
  "setDifferentKey",
] as const;

async function diverge(tester: Tester, handler: (typeof DIVERGING)[number]): Promise<void> {
  const key = tester.key("diverging");
  const counter = tester.ingress.objectClient(Counter, key);
  await counter.add(1, tester.once());
  const diverging = tester.ingress.objectClient(NonDeterministic, key)[handler](tester.once());
  assert.match((await tester.refusal(diverging)).message, MISMATCH);
  await tester.settled(key);
  assert.equal(await counter.get(tester.once()), 1, "the non-deterministic handler had a side effect");
}

export const FAILURE_CASES: readonly ConformanceCase[] = [
  conformanceCase("UserErrors.invokeTerminallyFailingCall", async (tester) =>
    fail(tester, "terminallyFailingCall"),
  ),
  conformanceCase("UserErrors.withMetadata", async (tester) => {
    await fail(tester, "terminallyFailingCall", METADATA);
    await fail(tester, "callTerminallyFailingCall", METADATA);
    await fail(tester, "terminallyFailingSideEffect", METADATA);
  }),
  conformanceCase("UserErrors.failSeveralTimes", async (tester) => {
    const failing = tester.ingress.objectClient(Failing, tester.key("failing"));
    for (let time = 0; time < TRIES; time++) {
      const { message } = await tester.refusal(
        failing.terminallyFailingCall({ errorMessage: MESSAGE }, tester.once()),
      );
      assert.equal(message, MESSAGE);
    }
  }),
  conformanceCase("UserErrors.internalCallFailurePropagation", async (tester) =>
    fail(tester, "callTerminallyFailingCall"),
  ),
  conformanceCase("UserErrors.sideEffectWithTerminalError", async (tester) =>
    fail(tester, "terminallyFailingSideEffect"),
  ),
  conformanceCase("UserErrors.setStateThenFailShouldPersistState", async (tester) => {
    const key = tester.key("kept");
    const counter = tester.ingress.objectClient(Counter, key);
    const { message } = await tester.refusal(counter.addThenFail(1, tester.once()));
    assert.equal(message, key);
    assert.equal(await counter.get(tester.once()), 1);
  }),
  conformanceCase("UserErrors.invocationWithEventualSuccess", async (tester) => {
    const failing = tester.ingress.objectClient(Failing, tester.key("failing"));
    const times = await failing.failingCallWithEventualSuccess(tester.once());
    wasTried(tester, times, EVENTUAL_TRIES, EVENTUAL_TRIES);
  }),

  conformanceCase("RunRetry.withSuccess", async (tester) => {
    const failing = tester.ingress.objectClient(Failing, tester.key("failing"));
    const times = await failing.sideEffectSucceedsAfterGivenAttempts(TRIES, tester.once());
    wasTried(tester, times, TRIES, TRIES);
  }),
  conformanceCase("RunRetry.executedOnlyOnce", async (tester) => {
    const failing = tester.ingress.objectClient(Failing, tester.key("failing"));
    const times = await failing.sideEffectFailsAfterGivenAttempts(1, tester.once());
    wasTried(tester, times, 1, 1);
  }),
  conformanceCase("RunRetry.withExhaustedAttempts", async (tester) => {
    const failing = tester.ingress.objectClient(Failing, tester.key("failing"));
    const times = await failing.sideEffectFailsAfterGivenAttempts(TRIES, tester.once());
    // Attempts that cannot reach the handlers also count, which leaves fewer for the step.
    wasTried(tester, times, 1, TRIES);
  }),
  {
    name: "RunFlush.flush",
    only: SUSPENDED,
    run: async (tester) => {
      const utilities = tester.ingress.serviceClient(TestUtilsService);
      assert.equal(await utilities.countExecutedSideEffects(TRIES, tester.once()), 0);
    },
  },

  ...DIVERGING.map((handler) => ({
    name: `NonDeterminismErrors × ${handler}`,
    only: SUSPENDED,
    run: async (tester: Tester) => diverge(tester, handler),
  })),
];
