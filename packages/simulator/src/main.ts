/** The simulator's command line, `npm run sim`. See `HELP` for the options. */

import { OptionError, parseOptions, runCommand } from "@holdfast/testkit";

const HELP = `Runs Holdfast in a deterministic simulation and reports invariant violations.

  npm run sim -- [options]

  --seeds N       run N seeds without a theme, and check their coverage; by default, the batch includes every theme
  --minutes M     stop after M minutes; default 1, or no limit with --seeds
  --jobs N        number of processes; default one per CPU, at most 2
  --base TEXT     use the seeds TEXT-0, TEXT-1 and so on; the default is based on the current time
                  if TEXT starts with "cluster-" or the name of a theme, run only that kind of seed

  --seed SEED     run one seed; if it fails, shrink its plan to a minimal reproduction
  --plan FILE     run the plan in FILE, for example one from packages/simulator/regressions
  --trace         print every event, and do not shrink the plan

  --histories N   compare only the state machine with the model, on N random record histories
  --theme NAME    generate histories from a theme's verbs (src/themes.ts); uses the seeds of --base NAME-TEXT

  --changes N     change N in-flight programs and compare the compatibility verdicts with the outcomes; accepts --base

  --mutants       check that each seeded bug is detected (npm run sim:mutants)
  --only NAME     check only mutants whose name contains NAME
  --write         save a new plan for each mutant that its saved plan no longer detects
  --mutant NAME   apply one mutant before running any of the other commands

Exits with code 1 if an invariant was violated, or if coverage was too low for a meaningful result.`;

await runCommand(HELP, async () => {
  const values = readOptions();
  // Inject the mutant before any product code is loaded.
  if (values.mutant !== undefined) await installMutant(values.mutant);
  return execute(values);
});

async function installMutant(name: string): Promise<void> {
  const { mutantNamed } = await import("./mutants/mutants.ts");
  const { applyMutant } = await import("./mutants/apply-mutant.ts");
  applyMutant(mutantNamed(name));
}

async function execute(values: ReturnType<typeof readOptions>): Promise<number> {
  if (values.help) {
    console.log(HELP);
    return 0;
  }
  if (values.worker !== undefined) {
    const { runShard } = await import("./batch/worker.ts");
    const print = (line: object): void => void process.stdout.write(`${JSON.stringify(line)}\n`);
    const share = JSON.parse(values.worker) as Parameters<typeof runShard>[0];
    await runShard(share, print);
    return 0;
  }
  if (values.histories !== undefined) {
    const { failureOfHistory } = await import("./model/histories.ts");
    const { THEMES } = await import("./themes.ts");
    if (values.theme !== undefined && !Object.hasOwn(THEMES, values.theme))
      throw new OptionError(
        `Unknown theme "${values.theme}". Valid themes: ${Object.keys(THEMES).join(", ")}`,
      );
    for (let number = 0; number < Number(values.histories); number++) {
      const failure = failureOfHistory(number, values.theme);
      if (failure === undefined) continue;
      console.log(`FAILED history ${number}: ${failure}`);
      return 1;
    }
    console.log("all invariants held");
    return 0;
  }
  if (values.changes !== undefined) {
    if (!/^[1-9]\d*$/.test(values.changes))
      throw new OptionError("--changes must be a positive integer, such as 100000");
    const { compareVerdicts, problemsOf, formatVerdicts } = await import("./changes/verdicts.ts");
    const tally = await compareVerdicts(values.base ?? "changes", Number(values.changes));
    console.log([formatVerdicts(tally), ...problemsOf(tally)].join("\n"));
    return problemsOf(tally).length === 0 ? 0 : 1;
  }
  if (values.mutants) {
    const { testMutants } = await import("./mutants/mutation-testing.ts");
    return testMutants(values);
  }
  if (values.seed !== undefined || values.plan !== undefined) {
    for (const option of ["seeds", "minutes", "jobs", "base"] as const)
      if (values[option] !== undefined)
        throw new OptionError(`--${option} applies only to a batch and cannot be used with --seed or --plan`);
    const { replay } = await import("./replay.ts");
    return replay(values);
  }
  const { simulate } = await import("./batch/simulate.ts");
  const problems = await simulate(values);
  for (const problem of problems) console.log(`PROBLEM ${problem}`);
  return problems.length === 0 ? 0 : 1;
}

function readOptions() {
  return parseOptions(process.argv.slice(2), {
    help: { type: "boolean", default: false },
    seeds: { type: "string" },
    minutes: { type: "string" },
    jobs: { type: "string" },
    base: { type: "string" },
    write: { type: "boolean", default: false },
    seed: { type: "string" },
    plan: { type: "string" },
    trace: { type: "boolean", default: false },
    histories: { type: "string" },
    theme: { type: "string" },
    changes: { type: "string" },
    mutants: { type: "boolean", default: false },
    only: { type: "string" },
    mutant: { type: "string" },
    // Internal. A batch uses this option to start its worker processes.
    worker: { type: "string" },
  });
}
