/** Runs a mixed application with short retentions, and checks that its resources level off. */
import { fileURLToPath } from "node:url";

import { parseOptions, readInteger, runCommand, TemporaryDirectory, until } from "@holdfast/testkit";

import { holdfastProcesses } from "../contenders/holdfast.ts";
import { buildCheckout, usePackedProgram } from "../contenders/packed-program.ts";
import { RunningTwoProcesses } from "../contenders/two-processes.ts";
import { LoadGenerator } from "../load/load-generator.ts";
import { directoryBytes } from "../machine/directory-bytes.ts";
import { openDescriptors, usageOf } from "../machine/usage.ts";
import { shortNumber } from "../report/number-text.ts";
import { retentionVariables } from "../steady-state/setup.ts";
import { levelOf } from "./levels.ts";

const HANDLERS = fileURLToPath(new URL("../handlers/holdfast-soak.ts", import.meta.url));
const [SECONDS, ORDERS_PER_SECOND] = [45 * 60, 20];
const RETENTION_MS = 60_000;
/** Each period opens new connections, and ends with a sample. */
const PERIOD_SECONDS = 5;
const CONNECTIONS = 20;
const MIB = 1024 * 1024;
const HELP = `Runs a mixed application with a retention of one minute. Exits with 1 unless memory, descriptors and disk level off.

  node bench/src/soak/main.ts [options]

  --seconds N   duration; default ${SECONDS}
  --rate N      orders per second; default ${ORDERS_PER_SECOND}
  --help`;

await runCommand(HELP, main);

async function main(): Promise<number> {
  const values = parseOptions(process.argv.slice(2), {
    help: { type: "boolean", short: "h" },
    seconds: { type: "string" },
    rate: { type: "string" },
  });
  if (values.help === true) {
    console.log(HELP);
    return 0;
  }
  const seconds = readInteger("--seconds", values.seconds, 3 * PERIOD_SECONDS) ?? SECONDS;
  const perSecond = readInteger("--rate", values.rate, 1) ?? ORDERS_PER_SECOND;
  buildCheckout();
  usePackedProgram();
  using directory = new TemporaryDirectory();
  await using stack = new AsyncDisposableStack();
  const generator = stack.adopt(new LoadGenerator(directory.path), (each) => each.stop());
  const running = stack.adopt(await startShop(directory.path), (each) => each.stop());

  const samples: Array<Readonly<Record<string, number>>> = [];
  let orders = 0;
  for (let period = 0; period < seconds / PERIOD_SECONDS; period++) {
    const { operationsInAll } = await generator.run({
      target: running.ingress,
      request: { method: "POST", path: "/orders/{key}/run/send" },
      connections: CONNECTIONS,
      keySuffix: `-${period}`,
      pace: { kind: "open", perSecond, warmupMs: 0, durationMs: PERIOD_SECONDS * 1_000 },
    });
    orders += operationsInAll;
    samples.push(sampleOf(running));
  }
  await requireEveryOrder(running, orders);

  const levels = Object.keys(samples[0] ?? {}).map((name) => ({
    name,
    ...levelOf(samples.map((sample) => sample[name] ?? Number.NaN)),
  }));
  console.log(`${orders} orders in ${seconds} seconds\n`);
  console.log("| Peak | First third | Second third | Last third | |\n|---|--:|--:|--:|---|");
  for (const { name, peaks, isLevel } of levels)
    console.log(`| ${name} | ${peaks.map(shortNumber).join(" | ")} | ${isLevel ? "Level" : "Growing"} |`);
  return levels.every(({ isLevel }) => isLevel) ? 0 : 1;
}

function startShop(directory: string): Promise<RunningTwoProcesses> {
  return RunningTwoProcesses.start(
    {
      ...holdfastProcesses,
      handlers: HANDLERS,
      server: (location) => ({
        ...holdfastProcesses.server(location),
        environment: retentionVariables(RETENTION_MS),
      }),
    },
    directory,
  );
}

function sampleOf(running: RunningTwoProcesses): Readonly<Record<string, number>> {
  const [server = 0, handlers = 0] = [...running.pids("server"), ...running.pids("handlers")];
  return {
    "Server: resident MiB": usageOf([server]).residentBytes / MIB,
    "Server: descriptors": openDescriptors(server),
    "Handlers: resident MiB": usageOf([handlers]).residentBytes / MIB,
    "Handlers: descriptors": openDescriptors(handlers),
    "Data directory: MiB": directoryBytes(running.dataDirectory) / MIB,
  };
}

/** Resources also stay level if the application has stopped working. */
async function requireEveryOrder(running: RunningTwoProcesses, orders: number): Promise<void> {
  let counts: Readonly<Record<string, number>> = {};
  await until(
    async () => ({ counts } = await running.control()).counts["orders"] === orders,
    () => `${orders} completed orders, but the counts are ${JSON.stringify(counts)}`,
    { pauseMs: 1_000 },
  );
}
