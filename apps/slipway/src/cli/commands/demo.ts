import { reasonOf } from "@holdfast/protocol";
import type { Command } from "commander";

import { UsageError } from "../../platform/config.ts";
import { ExitCode } from "../exit-code.ts";
import type { Runner } from "../runner.ts";

const ALL = "all";
/** It is too long to be one of all. */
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
    .action(
      run(async (context, name: string | undefined) => {
        const { DEMOS, play } = await import("../demo/demos.ts");
        const { soak } = await import("../demo/soak.ts");
        const demos = [...DEMOS, soak(SOAK_MINUTES)];
        const print = (line: string): void => context.print(line);
        if (name === undefined) {
          for (const demo of demos) print(`${demo.name.padEnd(20)} ${demo.promise}`);
          return ExitCode.ok;
        }
        const chosen = name === ALL ? DEMOS : demos.filter((demo) => demo.name === name);
        if (chosen.length === 0)
          throw new UsageError(`There is no demonstration "${name}". ${context.command("demo")} lists them.`);
        let code: ExitCode = ExitCode.ok;
        for (const demo of chosen) {
          try {
            await play(demo, print);
          } catch (error) {
            print(`  ✗ ${reasonOf(error)}`);
            code = ExitCode.failed;
          }
        }
        return code;
      }),
    );
}
