/** Cases that kill the handler process and the server with `kill -9`. */
import assert from "node:assert/strict";

import type { ConformanceCase } from "./cases/case.ts";
import type { Blow, Harness, Victim } from "./harness.ts";
import { Proxy } from "./services/calls.ts";
import { VirtualObjectCommandInterpreter as Interpreter } from "./services/interpreter.ts";
import { Counter } from "./services/objects.ts";
import { TestUtilsService } from "./services/utilities.ts";

const AWAKEABLE_OR_DAY = {
  type: "awaitAny",
  commands: [
    { type: "createAwakeable", awakeableKey: "woken" },
    { type: "sleep", timeoutMillis: 86_400_000 },
  ],
};

/**
 * Kills the handler process during a handler's second step, and the server during its third. An object's state must survive
 * both kills, and so must a caller whose callee is waiting for an awakeable or a sleep.
 */
export async function killInSteps(harness: Harness): Promise<void> {
  const tester = harness.tester(true);
  const { ingress, program } = tester;
  const key = tester.key("survivor");
  await ingress.objectClient(Counter, key).add(1, tester.once());

  const callee = ingress.objectClient(Interpreter, key);
  const message = [...Buffer.from(JSON.stringify({ commands: [AWAKEABLE_OR_DAY] }))];
  const call = {
    serviceName: Interpreter.name,
    virtualObjectKey: key,
    handlerName: "interpretCommands",
    message,
  };
  const caller = await ingress.serviceSendClient(Proxy).call(call, tester.sendOnce());
  await tester.until("the awakeable", async () => callee.hasAwakeable("woken", tester.once()));

  const [first, second, third] = [`${key}.first`, `${key}.second`, `${key}.third`];
  const executions = (): string[] => program.ledger().filter((line) => line.startsWith(`${key}.`));
  const killIn = async (step: string, victim: Victim): Promise<void> => {
    await tester.until(step, async () => executions().includes(step));
    await harness.killAndRestart(victim);
    await tester.until(
      `${step} to run again`,
      async () => executions().filter((one) => one === step).length > 1,
    );
    program.openGate(step);
  };
  program.openGate(first);
  const steps = await ingress
    .serviceSendClient(TestUtilsService)
    .gatedSteps([first, second, third], tester.sendOnce());
  await killIn(second, "handler");
  await killIn(third, "server");
  await ingress.result(steps);
  assert.deepEqual(
    executions(),
    [first, second, second, third, third],
    "only an interrupted step runs again",
  );

  await callee.resolveAwakeable({ awakeableKey: "woken", value: "at last" }, tester.once());
  assert.equal(Buffer.from(await ingress.result(caller)).toString(), '"at last"');
  assert.deepEqual(await ingress.objectClient(Counter, key).add(1, tester.once()), {
    oldValue: 1,
    newValue: 2,
  });
}

/** Specifies which process to kill, and at which of the handlers' messages in a case. */
export type Kill = { readonly victim: Victim; readonly part: "first" | "middle" | "last" };

export const KILLS: readonly Kill[] = (["first", "middle", "last"] as const).flatMap((part) => [
  { victim: "handler", part },
  { victim: "server", part },
]);

/** Runs a case without faults to count its messages, then runs it again for each kill. */
export async function killAtMessages(
  harness: Harness,
  one: ConformanceCase,
  kills: readonly Kill[],
): Promise<void> {
  const messages = await harness.part("without a kill", () =>
    harness.count(() => one.run(harness.tester(false))),
  );
  assert.ok(messages > 0, "the handlers sent no messages");
  for (const kill of kills) await strike(harness, one, blowAt(kill, messages));
}

/**
 * Chooses the message at which to kill. The first message is lost. The middle message is recorded by the server before the
 * kill. The last message is recorded if the server is killed, and lost if the handlers are killed. With only one or two
 * messages, these positions overlap.
 */
function blowAt({ victim, part }: Kill, messages: number): Blow {
  if (part === "first") return { victim, message: 1, moment: "lost" };
  if (part === "middle") return { victim, message: Math.ceil(messages / 2), moment: "answered" };
  return { victim, message: messages, moment: victim === "server" ? "answered" : "lost" };
}

/**
 * Runs the case until the kill happens. If the case ends before the server responds, it is rerun with the message lost
 * instead. If the case sends fewer messages than before, it is rerun with the previous message, down to the first one, which
 * always exists.
 */
async function strike(
  harness: Harness,
  one: ConformanceCase,
  { victim, message, moment }: Blow,
): Promise<void> {
  const moments = moment === "lost" ? (["lost"] as const) : (["answered", "lost"] as const);
  for (let at = message; at > 0; at--) {
    for (const when of moments) {
      const blow = { victim, message: at, moment: when };
      const part = `the ${victim} killed at message ${at}, ${when}`;
      if (await harness.part(part, () => harness.withBlow(blow, () => one.run(harness.tester(true))))) return;
    }
  }
  assert.fail(`the ${victim} was never killed`);
}
