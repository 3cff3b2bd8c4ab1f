/** The simulator's command line, `npm run sim`. See `HELP` for the options. */

import { OptionError, parseOptions, runCommand } from "@holdfast/testkit";

const HELP = `Runs Holdfast in simulated worlds and says which promise was broken, if any.

  npm run sim -- [options]

  --seeds N       ends after so many seeds
  --minutes M     ends after so long; default 1, with --seeds none
  --jobs N        processes; default one for each processor, at most 2
  --base TEXT     seeds are TEXT-0, TEXT-1 and so on; default: made of the time, so that they are fresh
  --write         puts the figures into docs/internals/testing.md

  --seed SEED     runs one seed; when it fails, leaves out of it what its failure does not need
  --plan FILE     runs the plan in FILE, one of packages/simulator/regressions for instance
  --trace         prints everything that happened, and leaves nothing out

  --histories N   compares the fold alone with the model, over N random histories of records
  --theme NAME    histories with the verbs of that theme (src/themes.ts); its seeds are those of --base NAME-TEXT

  --changes N     changes N programs that are under way, and compares the verdicts of holdfast check with what happens; takes --base

  --mutants       looks whether each seeded bug is found (npm run sim:mutants)
  --only NAME     those whose name contains NAME
  --write         notes which seed found each, so that the next hunt begins with it
  --mutant NAME   puts one of them into the product first, for the other commands

Ends with 1 when a promise was broken, or when too little happened for that to mean anything.`;

await runCommand(HELP, async () => {
  const values = readOptions();
  // Inject the mutant before any product code is loaded.
  if (values.mutant !== undefined) await putIn(values.mutant);
  return carryOut(values);
});

async function putIn(name: string): Promise<void> {
  const { mutants } = await import("./mutants/mutants.ts");
  const { applyMutant } = await import("./mutants/apply-mutant.ts");
  const mutant = mutants.find((each) => each.name === name);
  if (mutant === undefined) throw new OptionError(`There is no mutant "${name}"`);
  applyMutant(mutant);
}

async function carryOut(values: ReturnType<typeof readOptions>): Promise<number> {
  if (values.help) {
    console.log(HELP);
    return 0;
  }
  if (values.worker !== undefined) {
    const { runShare } = await import("./batch/worker.ts");
    const print = (line: object): void => void process.stdout.write(`${JSON.stringify(line)}\n`);
    const share = JSON.parse(values.worker) as Parameters<typeof runShare>[0];
    print({ report: await runShare(share, (failure) => print({ failure })) });
    return 0;
  }
  if (values.histories !== undefined) {
    const { failureOfHistory } = await import("./model/histories.ts");
    const { THEMES } = await import("./themes.ts");
    if (values.theme !== undefined && !Object.hasOwn(THEMES, values.theme))
      throw new OptionError(`There is no theme "${values.theme}", only ${Object.keys(THEMES).join(", ")}`);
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
    if (!/^[1-9]\d*$/.test(values.changes)) throw new OptionError("--changes takes a number, such as 100000");
    const { compareVerdicts, problemsOf, tableOf } = await import("./changes/verdicts.ts");
    const tally = await compareVerdicts(values.base ?? "changes", Number(values.changes));
    console.log([tableOf(tally), ...problemsOf(tally)].join("\n"));
    return problemsOf(tally).length === 0 ? 0 : 1;
  }
  if (values.mutants) {
    const { huntMutants } = await import("./mutants/hunt.ts");
    return huntMutants(values);
  }
  if (values.seed !== undefined || values.plan !== undefined) {
    for (const option of ["seeds", "minutes", "jobs", "base"] as const)
      if (values[option] !== undefined)
        throw new OptionError(`--${option} is for a batch, and means nothing with --seed or --plan`);
    const { replay } = await import("./replay.ts");
    return replay(values);
  }
  const { simulate } = await import("./batch/simulate.ts");
  return simulate(values);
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
