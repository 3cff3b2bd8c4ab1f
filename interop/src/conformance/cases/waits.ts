/** The `Sleep`, `Combinators` and `Signals` cases, in which handlers wait for one or more events. */
import assert from "node:assert/strict";

import {
  VirtualObjectCommandInterpreter as Interpreter,
  type Awaitable,
  type Command,
} from "../services/interpreter.ts";
import { TestUtilsService } from "../services/utilities.ts";
import type { Tester } from "../tester.ts";
import { conformanceCase, type ConformanceCase } from "./case.ts";

const SHORT_MS = 20;
const NAP_MS = 10;
const SLEEPERS = 10;
const NAPS = 10;

async function interpret(tester: Tester, key: string, ...commands: Command[]): Promise<string> {
  return tester.ingress.objectClient(Interpreter, key).interpretCommands({ commands }, tester.once());
}

const awakeable = (awakeableKey: string): Awaitable => ({ type: "createAwakeable", awakeableKey });
const signal = (signalName: string): Awaitable => ({ type: "createSignal", signalName });
const sleep = (timeoutMillis: number): Awaitable => ({ type: "sleep", timeoutMillis });
const step = (value: string): Awaitable => ({ type: "runReturns", value });
const failingStep = (reason: string): Awaitable => ({ type: "runThrowTerminalException", reason });

type Sent = { readonly signalName: string } & ({ readonly value: string } | { readonly reason: string });

/** Starts a handler that executes the command, sends it the signals in order, and returns its result. */
async function signalled(tester: Tester, command: Command, sent: readonly Sent[]): Promise<unknown> {
  const { invocationId } = await tester.ingress
    .objectSendClient(Interpreter, tester.key("signalled"))
    .interpretCommands({ commands: [command] }, tester.sendOnce());
  const utilities = tester.ingress.serviceClient(TestUtilsService);
  await tester.begun(invocationId);
  for (const one of sent) {
    const to = { invocationId, ...one };
    await ("value" in to
      ? utilities.resolveSignal(to, tester.once())
      : utilities.rejectSignal(to, tester.once()));
  }
  return tester.result(invocationId);
}

const resolved = (...values: readonly string[]): Sent[] =>
  values.map((value, n) => ({ signalName: `sig${n}`, value }));
const three = ["sig0", "sig1", "sig2"].map(signal);

type SignalCase = readonly [name: string, command: Command, sent: readonly Sent[], expected: string];

const SIGNAL_CASES: readonly SignalCase[] = [
  ["Signals.resolve", { type: "awaitOne", command: signal("sig0") }, resolved("hello"), "hello"],
  [
    "Combinators.signalFirstSuccessfulOrAllFailed",
    { type: "awaitFirstSucceededOrAllFailed", commands: three },
    [
      { signalName: "sig0", reason: "no" },
      { signalName: "sig1", reason: "neither" },
      { signalName: "sig2", value: "yes" },
    ],
    "yes",
  ],
  [
    "Combinators.signalAllSuccessfulOrFirstFailed",
    { type: "awaitAllSucceededOrFirstFailed", commands: three },
    resolved("val0", "val1", "val2"),
    "val0|val1|val2",
  ],
  [
    "Combinators.signalAllCompleted",
    { type: "awaitAllCompleted", commands: three },
    [
      { signalName: "sig0", value: "val0" },
      { signalName: "sig1", reason: "err1" },
      { signalName: "sig2", value: "val2" },
    ],
    "ok:val0|err:err1|ok:val2",
  ],
  [
    "Combinators.signalFirstCompleted",
    { type: "awaitFirstCompleted", commands: three },
    [{ signalName: "sig1", value: "first" }],
    "first",
  ],
  [
    "Combinators.mixedRunWinsRaceAgainstSignal",
    { type: "awaitFirstCompleted", commands: [step("runval"), signal("never")] },
    [],
    "runval",
  ],
  [
    "Combinators.mixedSignalWinsAfterRunFails",
    { type: "awaitFirstSucceededOrAllFailed", commands: [failingStep("fail"), signal("sig0")] },
    resolved("sigval"),
    "sigval",
  ],
  [
    "Combinators.mixedAllSucceededRunAndSignal",
    { type: "awaitAllSucceededOrFirstFailed", commands: [step("runval"), signal("sig0")] },
    resolved("sigval"),
    "runval|sigval",
  ],
  [
    "Combinators.mixedAllCompletedRunSignalAndFailedRun",
    { type: "awaitAllCompleted", commands: [step("runval"), signal("sig0"), failingStep("fail")] },
    resolved("sigval"),
    "ok:runval|ok:sigval|err:fail",
  ],
];

export const WAIT_CASES: readonly ConformanceCase[] = [
  conformanceCase("Sleep.sleep", async (tester) => {
    const begun = Date.now();
    const command = { type: "awaitOne", command: sleep(NAP_MS) } as const;
    assert.equal(await interpret(tester, tester.key("sleeper"), command), "sleep");
    assert.ok(Date.now() - begun >= NAP_MS, "the sleep ended early");
  }),

  conformanceCase("Sleep.manySleeps", async (tester) => {
    const commands = Array.from({ length: NAPS }, (_, n) => sleep(NAP_MS + 2 * n));
    const sleepers = Array.from({ length: SLEEPERS }, async () =>
      interpret(tester, tester.key("sleeper"), { type: "awaitAllCompleted", commands }),
    );
    const slept = commands.map(() => "ok:sleep").join("|");
    assert.deepEqual(new Set(await Promise.all(sleepers)), new Set([slept]));
  }),

  conformanceCase("Combinators.awakeableOrTimeoutUsingAwaitAny", async (tester) => {
    const commands = [awakeable("never"), sleep(SHORT_MS)];
    const result = await interpret(tester, tester.key("race"), { type: "awaitAny", commands });
    assert.equal(result, "sleep");
  }),

  conformanceCase("Combinators.awakeableOrTimeoutUsingAwakeableTimeoutCommand", async (tester) => {
    const command = {
      type: "awaitAwakeableOrTimeout",
      awakeableKey: "never",
      timeoutMillis: SHORT_MS,
    } as const;
    const { message } = await tester.refusal(interpret(tester, tester.key("timeout"), command));
    assert.match(message, /await-timeout/);
  }),

  conformanceCase("Combinators.firstSuccessfulCompletedAwakeable", async (tester) => {
    const key = tester.key("first");
    const keys = ["awk1", "awk2", "awk3"];
    const commands = keys.flatMap((one) => [awakeable(one), failingStep(`not ${one}`)]);
    const result = interpret(tester, key, { type: "awaitAnySuccessful", commands });
    const interpreter = tester.ingress.objectClient(Interpreter, key);
    for (const one of keys) {
      await tester.until(one, async () => interpreter.hasAwakeable(one, tester.once()));
    }
    await interpreter.rejectAwakeable({ awakeableKey: "awk2", reason: "no" }, tester.once());
    await interpreter.resolveAwakeable({ awakeableKey: "awk1", value: "result" }, tester.once());
    assert.equal(await result, "result");
    assert.deepEqual(await interpreter.getResults(tester.once()), ["result"]);
  }),

  ...SIGNAL_CASES.map(([name, command, sent, expected]) =>
    conformanceCase(name, async (tester) => {
      assert.equal(await signalled(tester, command, sent), expected);
    }),
  ),

  conformanceCase("Signals.reject", async (tester) => {
    const command = { type: "awaitOne", command: signal("sig0") } as const;
    const sent = [{ signalName: "sig0", reason: "refused" }];
    const { message } = await tester.refusal(signalled(tester, command, sent));
    assert.equal(message, "refused");
  }),
];
