import { fileURLToPath } from "node:url";

import { reasonOf } from "@holdfast/protocol";
import type { Command } from "commander";

import { UsageError } from "../../platform/config.ts";
import type { Demo } from "../demo/demo.ts";
import { ExitCode } from "../exit-code.ts";
import type { Runner } from "../runner.ts";

const MAIN = fileURLToPath(new URL("../../main.ts", import.meta.url));
const END_SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;
const ALL = "all";
const SOAK_MINUTES = 10;

/** `demo`: what Slipway promises, shown on a real one. */
export function addDemo(program: Command, run: Runner): void {
  program
    .command("demo")
    .argument("[name]", 'which one, or "all"; without it, they are listed')
    .summary("show what Slipway promises, with crashes and failures")
    .description(
      "Show what Slipway promises on one of its own, with crashes and failures. Yours is not touched.",
    )
    .option("--seed <n>", 'for "month": another number gives its days another order, and other moments', "1")
    .action(
      run(async (context, name: string | undefined, { seed }: { readonly seed: string }) => {
        if (!/^\d{1,15}$/.test(seed))
          throw new UsageError(`--seed is "${seed}"; it has to be a whole number.`);
        const { DEMOS } = await import("../demo/demos.ts");
        const { soak } = await import("../demo/soak.ts");
        const { month } = await import("../demo/month/month.ts");
        const { connectors } = await import("../demo/connectors/connectors.ts");
        const { kubernetes } = await import("../demo/kubernetes/kubernetes.ts");
        const network = await import("../../machine/servers/own-network.ts");
        // These are too long to be among all, and the last two need other programs.
        const long = [soak(SOAK_MINUTES), month({ seed: Number(seed), judgesWaits: true })];
        const demos = [...DEMOS, ...long, connectors, kubernetes];
        const print = (line: string): void => context.print(line);
        if (name === undefined) {
          for (const demo of demos) print(`${demo.name.padEnd(20)} ${demo.promise}`);
          return ExitCode.ok;
        }
        const chosen = name === ALL ? DEMOS : demos.filter((demo) => demo.name === name);
        if (chosen.length === 0)
          throw new UsageError(`There is no demonstration "${name}". ${context.command("demo")} lists them.`);
        // Where there can be no such network, the demonstration says so itself.
        if (
          chosen[0]?.needsOwnNetwork &&
          !network.isInOwnNetwork() &&
          network.ownNetworkMissing() === undefined
        )
          return (await network.runInOwnNetwork([MAIN, "demo", name])) as ExitCode;
        return playAll(chosen, print);
      }),
    );
}

/** After Ctrl-C, too, a demonstration ends its applications and deletes its folder. */
async function playAll(demos: readonly Demo[], print: (line: string) => void): Promise<ExitCode> {
  const { play } = await import("../demo/demos.ts");
  const { promise: interrupted, resolve } = Promise.withResolvers<void>();
  let isInterrupted = false;
  const interrupt = (): void => {
    isInterrupted = true;
    resolve();
  };
  const tell = (line: string): void => void (isInterrupted || print(line));
  for (const signal of END_SIGNALS) process.on(signal, interrupt);
  let code: ExitCode = ExitCode.ok;
  for (const demo of demos) {
    if (isInterrupted) break;
    try {
      await play(demo, tell, interrupted);
    } catch (error) {
      tell(`  ✗ ${reasonOf(error)}`);
      code = ExitCode.failed;
    }
  }
  for (const signal of END_SIGNALS) process.off(signal, interrupt);
  return isInterrupted ? ExitCode.interrupted : code;
}
