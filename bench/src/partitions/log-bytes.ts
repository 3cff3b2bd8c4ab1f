/** Measures how the log bytes of an operation depend on the number of partitions. docs/operations/partitions.md has the results. */
import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";

import {
  type Context,
  event,
  handler,
  object,
  type ObjectContext,
  serve,
  service,
  workflow,
} from "@holdfast/sdk";
import {
  EngineProcess,
  parseOptions,
  readInteger,
  runCommand,
  TemporaryDirectory,
  until,
} from "@holdfast/testkit";

import { buildCheckout } from "../contenders/packed-program.ts";
import { readMetrics } from "../machine/metrics.ts";

const PARTITION_COUNTS = [1, 2, 6, 12];
const [CALLERS, OPERATIONS, WARM_UP] = [40, 400, 40];
/** The logs count as idle if they have not grown for this long, in ms. */
const IDLE_MS = 1_500;
const HELP = `Measures the bytes that all partitions together log for one operation, with ${CALLERS} callers and a local log.

  node bench/src/partitions/log-bytes.ts [options]

  --partitions N   measure only this number of partitions; default ${PARTITION_COUNTS.join(", ")}
  --operations N   number of operations of each kind; default ${OPERATIONS}
  --help`;

type Payment = { readonly order: string; readonly text: string };

let deliveries = 0;
const paid = event<Payment>("paid", { key: ({ order }) => order });
const counter = object("counter", {
  add: async (ctx: ObjectContext): Promise<void> => {
    ctx.state.set("total", ((await ctx.state.get<number>("total")) ?? 0) + 1);
  },
});
const steps = workflow("steps", async (ctx): Promise<void> => {
  for (let step = 0; step < 10; step++) await ctx.run("step", () => step);
});
const calls = workflow("calls", async (ctx): Promise<void> => {
  for (const suffix of ["a", "b", "c"]) await ctx.call(counter.add, `${ctx.key}-${suffix}`);
});
const payments = service("payments", {
  emit: async (ctx: Context, order: string): Promise<void> => {
    ctx.emit(paid, { order, text: randomBytes(750).toString("base64") });
  },
});
const receipts = object("receipts", { send: handler({ on: paid }, async () => void deliveries++) });

type Workload = {
  readonly name: string;
  readonly path: (key: string) => string;
  readonly deliveries: number;
};

const WORKLOADS: readonly Workload[] = [
  { name: "A workflow with ten steps", path: (key) => `/steps/${key}/run`, deliveries: 0 },
  { name: "A workflow with three object calls", path: (key) => `/calls/${key}/run`, deliveries: 0 },
  { name: "A handler that emits an event of 1 kB", path: () => "/payments/emit", deliveries: 1 },
];

await runCommand(HELP, main);

async function main(): Promise<number> {
  const values = parseOptions(process.argv.slice(2), {
    help: { type: "boolean", short: "h" },
    partitions: { type: "string" },
    operations: { type: "string" },
  });
  if (values.help === true) {
    console.log(HELP);
    return 0;
  }
  const selected = readInteger("--partitions", values.partitions, 1);
  const counts = selected === undefined ? PARTITION_COUNTS : [selected];
  const operations = readInteger("--operations", values.operations, CALLERS) ?? OPERATIONS;
  buildCheckout();
  const columns: Array<readonly number[]> = [];
  for (const count of counts) columns.push(await measure(count, operations));
  console.log(`| Partitions | ${counts.join(" | ")} |\n|---|${"--:|".repeat(counts.length)}`);
  for (const [index, { name }] of WORKLOADS.entries())
    console.log(`| ${name} | ${columns.map((bytes) => bytes[index]?.toLocaleString("en-US")).join(" | ")} |`);
  return 0;
}

/** Returns the bytes per operation of each workload. */
async function measure(partitions: number, operations: number): Promise<readonly number[]> {
  await using opened = new AsyncDisposableStack();
  const data = opened.use(new TemporaryDirectory()).file("data");
  const services = [counter, steps, calls, payments, receipts];
  const endpoint = opened.adopt(await serve({ services, port: 0 }), (each) => each.close());
  const server = opened.use(
    await EngineProcess.start({ data, settings: { "partitions.count": partitions } }),
  );
  await server.register(endpoint.url);
  const results: number[] = [];
  for (const workload of WORKLOADS) {
    const before = await run(server, workload, "w", WARM_UP);
    const bytes = Math.round(((await run(server, workload, "k", operations)) - before) / operations);
    console.error(`${workload.name}, partitions: ${partitions}, bytes: ${bytes}`);
    results.push(bytes);
  }
  return results;
}

/** Runs operations with distinct keys. Returns the total of the logged bytes once their effects have ended. */
async function run(
  server: EngineProcess,
  workload: Workload,
  prefix: string,
  count: number,
): Promise<number> {
  const expected = deliveries + count * workload.deliveries;
  let next = 0;
  const caller = async (): Promise<void> => {
    while (next < count) {
      const key = `${prefix}${next++}`;
      const request = {
        method: "POST",
        headers: { "content-type": "application/json" },
        body: JSON.stringify(key),
      };
      const response = await fetch(server.ingressUrl + workload.path(key), request);
      const text = await response.text();
      if (!response.ok) throw new Error(`${workload.name} failed with status ${response.status}: ${text}`);
    }
  };
  await Promise.all(Array.from({ length: CALLERS }, caller));
  await until(() => deliveries >= expected, "the subscriber to receive every event");
  for (let previous = -1; ; await sleep(IDLE_MS)) {
    const bytes = (await readMetrics(server.adminUrl))("holdfast_log_appended_bytes_total");
    if (bytes === previous) return bytes;
    previous = bytes;
  }
}
