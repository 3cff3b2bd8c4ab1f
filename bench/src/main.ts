/** The entry point of `npm run bench`. */

import { atExit, runCommand } from "@holdfast/testkit";

import { installContenders, runBenchmark, scenarioNames, scenariosOf, type Absences } from "./benchmark.ts";
import type { ContenderName } from "./contenders/contender.ts";
import { buildCheckout, usePackedProgram } from "./contenders/packed-program.ts";
import { hasOnlyLoopback, restartInNetworkNamespace } from "./machine/network-namespace.ts";
import { HELP, readOptions, type Options } from "./options.ts";
import { headerText, scenarioText } from "./report/table.ts";
import { writeReport, writeResults } from "./report/write-report.ts";

/** Set after the restart in a network namespace, where a failed installation cannot be retried. */
const ABSENCES_VARIABLE = "HOLDFAST_BENCH_ABSENCES";

await runCommand(HELP, main);

async function main(): Promise<number> {
  const options = readOptions(process.argv.slice(2), process.env, scenarioNames());
  if (options.help) {
    console.log(`${HELP}\n\nScenarios: ${scenarioNames().join(", ")}`);
    return 0;
  }
  if (options.report !== undefined) {
    writeReport(options.report);
    return 0;
  }
  return measure(options);
}

/** Installs the contenders, and then restarts the program without network access if possible. */
async function prepare(options: Options): Promise<Absences> {
  const inherited = process.env[ABSENCES_VARIABLE];
  if (inherited !== undefined)
    return installContenders(options, new Map(JSON.parse(inherited) as Array<[ContenderName, string]>));
  // Build first, because users run the compiled program. A checkout with modified sources would run those sources instead,
  // which takes more time and memory.
  buildCheckout();
  const absent = await installContenders(options, new Map());
  if (hasOnlyLoopback()) return absent;
  const reason =
    options.postgres === undefined
      ? restartInNetworkNamespace({ [ABSENCES_VARIABLE]: JSON.stringify([...absent]) })
      : "the run uses an external PostgreSQL server";
  console.error(`The contenders can reach the network, because ${reason}.`);
  return absent;
}

async function measure(options: Options): Promise<number> {
  const absent = await prepare(options);
  usePackedProgram();
  let missing = scenariosOf(options);
  const file = options.json;
  const forget = atExit(() => {
    const kept =
      file === undefined || missing.length === scenariosOf(options).length
        ? ""
        : ` The others are in ${file}.`;
    console.error(`\nThe run ended early. Not measured: ${missing.join(", ")}.${kept}`);
  });
  const results = await runBenchmark(options, absent, {
    onProgress: (text) => {
      if (process.stderr.isTTY) process.stderr.write(`\r\u001B[K${text}`);
    },
    onScenario: (record, soFar) => {
      missing = soFar.missing ?? [];
      if (file !== undefined) writeResults(file, soFar);
      if (process.stderr.isTTY) process.stderr.write("\r\u001B[K");
      console.log(`${scenarioText(record)}\n`);
    },
  });
  forget();
  console.log(headerText(results));
  return 0;
}
