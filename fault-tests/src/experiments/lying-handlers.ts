/**
 * Adds a misbehaving handler process that sends garbage, messages for other sessions, partial frames or nothing at all, and
 * is also killed and frozen. Only its own invocations may be affected, not those of the well-behaved process.
 */
import { setTimeout as wait } from "node:timers/promises";
import { fileURLToPath } from "node:url";

import {
  byLength,
  vacuous,
  withEngine,
  type Experiment,
  type Finding,
  type RunContext,
} from "../experiment.ts";
import { HandlerProcess } from "../process/handler-process.ts";
import { healthOf } from "../workload/health.ts";
import { get, post } from "../workload/http.ts";
import { between } from "../workload/random.ts";
import { Testbed } from "../workload/testbed.ts";

const ROGUE = fileURLToPath(new URL("../workload/rogue-program.ts", import.meta.url));
/** Retries run out quickly, so the misbehaving handler's invocations are paused soon. */
const SETTINGS = { "retry.initialInterval": 20, "retry.maxInterval": 50, "retry.maxAttempts": 6 };

export const lyingHandlers: Experiment = {
  name: "lying-handlers",
  tries:
    "Runs correct handlers alongside faulty ones that send garbage, misaddressed messages, partial frames or nothing, and are killed and frozen",
  minutes: 0.5,
  needs: [],
  run,
};

async function run(scope: RunContext): Promise<Finding> {
  const { random, directory } = scope;
  const rounds = byLength(scope, { short: 4, long: 25 });
  await using testbed = await Testbed.begin({ directory, random });
  const { verifier } = testbed;
  const rogue = new HandlerProcess({ ledger: String(between(random, 1, 1_000_000)), program: ROGUE });
  await rogue.start();
  const sent: string[] = [];
  const statuses = new Map<string, number>();
  try {
    await withEngine({ data: testbed.data, settings: SETTINGS }, async (engine) => {
      await testbed.register(engine);
      await engine.register(rogue.url);
      const load = testbed.load(engine);
      for (let round = 0; round < rounds; round++) {
        for (let i = 0; i < 20; i++) {
          const { status, text } = await post(`${engine.ingressUrl}/rogue/go/send`);
          if (status === 202) sent.push((JSON.parse(text) as { readonly invocationId: string }).invocationId);
        }
        await wait(150);
        if (round % 4 === 1) await rogue.restart();
        if (round % 4 === 3) {
          rogue.freeze();
          await wait(500);
          rogue.thaw();
        }
        if (engine.exit !== undefined)
          throw new Error(`a faulty handler crashed the server: ${engine.output}`);
        if ((await healthOf(engine.adminUrl)) !== "ok")
          verifier.report({
            kind: "stuck",
            text: "the server was unhealthy while a faulty handler was running",
          });
      }
      await load.stop(5_000);
      await verifier.settle(engine.ingressUrl);
      for (const id of sent) {
        const { text } = await get(`${engine.adminUrl}/invocations/${id}`);
        const { status = "gone" } = JSON.parse(text) as { readonly status?: string };
        statuses.set(status, (statuses.get(status) ?? 0) + 1);
        if (status === "gone")
          verifier.report({
            kind: "lost",
            text: `invocation ${id} of the faulty handler is missing: ${text}`,
          });
      }
    });
  } finally {
    await rogue.kill();
  }
  return {
    rounds,
    faults: sent.length,
    verified: verifier.verified,
    violations: verifier.violations,
    notes: [
      `invocations of the faulty handlers: ${[...statuses].map(([status, count]) => `${count} ${status}`).join(", ")}`,
    ],
    vacuous: vacuous(
      [sent.length >= rounds * 10, `only ${sent.length} invocations were sent to the faulty handler`],
      [verifier.verified > rounds * 5, `only ${verifier.verified} acknowledgements for the correct handlers`],
    ),
  };
}
