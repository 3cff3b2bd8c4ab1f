/** The entry point of `npm run bench`. */
import { execFileSync } from "node:child_process";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { atExit, runCommand } from "@holdfast/testkit";

import { runBenchmark, scenarioNames, scenariosOf } from "./benchmark.ts";
import { HELP, readOptions, type Options } from "./options.ts";
import { headerText, scenarioText } from "./report/table.ts";
import { readResults, resultsName, writeReport, writeResults } from "./report/write-report.ts";

const BUILD = fileURLToPath(new URL("../../tools/package/library.mjs", import.meta.url));

await runCommand(HELP, main);

async function main(): Promise<number> {
  const options = readOptions(process.argv.slice(2), process.env, scenarioNames());
  if (options.help) {
    console.log(`${HELP}\n\nScenarios: ${scenarioNames().join(", ")}`);
    return 0;
  }
  if (options.report !== undefined) {
    report(options.report);
    return 0;
  }
  return measure(options);
}

async function measure(options: Options): Promise<number> {
  // Build first, because users run the compiled program. A checkout with modified sources would run those sources instead,
  // which takes more time and memory.
  execFileSync(process.execPath, [BUILD], { stdio: ["ignore", "ignore", "inherit"] });
  let missing = scenariosOf(options);
  let file = options.json;
  const forget = atExit(() => {
    const kept =
      file === undefined || missing.length === scenariosOf(options).length
        ? ""
        : ` The others are in ${file}.`;
    console.error(`\nThe run ended early. Not measured: ${missing.join(", ")}.${kept}`);
  });
  const results = await runBenchmark(options, {
    onProgress: (text) => {
      if (process.stderr.isTTY) process.stderr.write(`\r\u001B[K${text}`);
    },
    onScenario: (record, soFar) => {
      missing = soFar.missing ?? [];
      if (options.out !== undefined) file = join(options.out, `${resultsName(soFar)}.json`);
      for (const path of new Set([options.json, file])) if (path !== undefined) writeResults(path, soFar);
      if (process.stderr.isTTY) process.stderr.write("\r\u001B[K");
      console.log(`${scenarioText(record)}\n`);
    },
  });
  forget();
  console.log(headerText(results));
  return 0;
}

function report(directory: string): void {
  const names = readdirSync(directory).toSorted();
  writeReport(names.map((name) => readResults(join(directory, name))));
}
