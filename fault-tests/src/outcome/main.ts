/** The command line of the outcome test. */
import { parseOptions, readInteger, runCommand } from "@holdfast/testkit";

import { runRestoreSeed } from "./restores/run-seed.ts";
import { runSeed } from "./run-seed.ts";

const HELP = `Usage: npm run test:outcome -- [options]

  --seed N        The first seed. Default: 1.
  --count N       The number of seeds. Default: 1 with --seed, and otherwise 100.
  --restores      Run the seeds that restore backups.
  --trace         Print the features, the providers' requests and the operator's commands.
  --without A,B   Disable "partitions", or the features that the trace lists after "with".
                  "deadline" also disables "orders.deadline".`;

await runCommand(HELP, async () => {
  const options = parseOptions(process.argv.slice(2), {
    seed: { type: "string" },
    count: { type: "string" },
    restores: { type: "boolean" },
    trace: { type: "boolean" },
    without: { type: "string" },
  });
  const first = readInteger("--seed", options.seed, 1) ?? 1;
  const count = readInteger("--count", options.count, 1) ?? (options.seed === undefined ? 100 : 1);
  const trace = options.trace === true ? console.log : undefined;
  const run = options.restores === true ? runRestoreSeed : runSeed;
  let failedCount = 0;
  for (let seed = first; seed < first + count; seed++) {
    const { findings } = await run({ seed, trace, without: options.without?.split(",") });
    for (const { subject, problem } of findings) console.log(`seed ${seed}: ${subject}: ${problem}`);
    if (findings.length > 0) failedCount += 1;
  }
  console.log(`${failedCount} of ${count} seeds failed.`);
  return failedCount === 0 ? 0 : 1;
});
