/** Prints the work per operation. bench/README.md describes the method. */
import { resolve } from "node:path";

import { parseOptions, runCommand } from "@holdfast/testkit";

import { writeBaseline } from "./baseline.ts";
import { countWork } from "./count-work.ts";

const HELP = `Counts the function calls, promises, appends and bytes of an empty call, ten steps and a large payload.

  node bench/src/counts/main.ts [options]

  --checkout DIRECTORY   count another checkout, whose dependencies are installed
  --calls OPERATION      also list the calls of each function: empty, steps-10 or payload
  --update               write the counts to bench/counts.json
  --help`;

await runCommand(HELP, async () => {
  const values = parseOptions(process.argv.slice(2), {
    help: { type: "boolean", short: "h" },
    checkout: { type: "string" },
    calls: { type: "string" },
    update: { type: "boolean" },
  });
  if (values.help === true) {
    console.log(HELP);
    return 0;
  }
  const work = await countWork(resolve(values.checkout ?? `${import.meta.dirname}/../../..`));
  for (const [role, calls] of Object.entries(work.get(values.calls ?? "")?.calls ?? {}))
    for (const name of [...calls.keys()].toSorted())
      if (calls.get(name) !== 0) console.log(`${role} ${name} ${calls.get(name)}`);
  const table = Object.fromEntries([...work].map(([name, { counts }]) => [name, counts]));
  console.table(table);
  if (values.update === true) writeBaseline(table);
  return 0;
});
