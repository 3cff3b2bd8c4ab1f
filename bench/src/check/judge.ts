// Measures how long a replay check of many in-flight journals takes, and its effect on call latency. See
// docs/guides/versioning.md for the method.
//
//   node bench/src/check/judge.ts [--journals 10000] [--steps 5]

import { execFile } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";

import { Child, EngineProcess, TemporaryDirectory, until } from "@holdfast/testkit";

import { describeMachine } from "../machine/machine.ts";

const SERVICES = fileURLToPath(new URL("services.ts", import.meta.url));
const HOLDFAST = fileURLToPath(new URL("../../../packages/cli/src/main.ts", import.meta.url));
/** The interval between calls, in milliseconds. A call does not wait for the previous one. */
const CALL_EVERY_MS = 5;
const SENDS_AT_ONCE = 200;
const QUIET_MS = 5_000;

type Report = { readonly total: number; readonly stop: number };

const { values } = parseArgs({
  options: { journals: { type: "string", default: "10000" }, steps: { type: "string", default: "5" } },
});
const journals = Number(values.journals);
if (!(journals >= 1 && Number(values.steps) >= 1)) {
  console.error("Options: --journals NUMBER --steps NUMBER");
  process.exit(2);
}
const CURRENT = { BENCH_STEPS: values.steps };
const NEW = { ...CURRENT, BENCH_VERSION: "new" };
await measure();

async function measure(): Promise<void> {
  using folder = new TemporaryDirectory();
  const { cpu, cores, node, loadBefore } = describeMachine(folder.path);
  await using server = await EngineProcess.start({ data: folder.file("data") });
  await using old = new Child({ command: process.execPath, args: [SERVICES], environment: CURRENT });
  await using next = new Child({ command: process.execPath, args: [SERVICES], environment: NEW });
  const { adminUrl, ingressUrl } = server;
  await post(`${adminUrl}/deployments`, { url: await addressOf(old) });
  for (let first = 0; first < journals; first += SENDS_AT_ONCE) {
    const count = Math.min(SENDS_AT_ONCE, journals - first);
    await Promise.all(
      Array.from({ length: count }, (_, n) => post(`${ingressUrl}/orders/ship/send`, first + n)),
    );
  }
  const isAsleep = async (): Promise<boolean> => {
    const response = await fetch(`${adminUrl}/invocations?status=running&limit=1`);
    const { items, nextCursor } = (await response.json()) as { items: unknown[]; nextCursor?: string };
    return items.length === 0 && nextCursor === undefined;
  };
  await until(isAsleep, "all orders to sleep", { pauseMs: 200 });

  const url = await addressOf(next);
  const cases: Readonly<Record<string, () => Promise<Report | undefined>>> = {
    "warming up": () => sleep(QUIET_MS, undefined),
    "no check": () => sleep(QUIET_MS, undefined),
    "a running version": () => post(`${adminUrl}/check`, { url }) as Promise<Report>,
    "holdfast check": () => command(adminUrl),
  };
  console.log(`${cpu}, ${cores} cores, Node ${node}, initial load ${loadBefore}`);
  for (const [name, work] of Object.entries(cases))
    console.log(`  ${name}: ${await measureCallLatency(`${ingressUrl}/orders/quote`, work)}`);
}

async function measureCallLatency(url: string, work: () => Promise<Report | undefined>): Promise<string> {
  const calls: Array<Promise<number>> = [];
  const call = async (): Promise<number> => {
    const from = performance.now();
    await post(url, null);
    return performance.now() - from;
  };
  const timer = setInterval(() => calls.push(call()), CALL_EVERY_MS);
  const from = performance.now();
  const report = await work().finally(() => clearInterval(timer));
  const seconds = ((performance.now() - from) / 1_000).toFixed(1);
  const waits = (await Promise.all(calls)).toSorted((one, other) => one - other);
  const at = (share: number): string => `${waits[Math.floor((waits.length - 1) * share)]?.toFixed(1)} ms`;
  const judged =
    report === undefined ? "" : `${report.total} checked in ${seconds} s, ${report.stop} incompatible; `;
  return `${judged}${waits.length} calls, median ${at(0.5)}, p99 ${at(0.99)}, longest ${at(1)}`;
}

function command(adminUrl: string): Promise<Report> {
  const args = [HOLDFAST, "check", SERVICES, "--against", adminUrl, "--json"];
  return new Promise((resolve, reject) => {
    // The command exits with 1, because some invocations are incompatible.
    execFile(process.execPath, args, { env: { ...process.env, ...NEW } }, (_error, stdout, stderr) =>
      stdout === "" ? reject(new Error(stderr)) : resolve(JSON.parse(stdout) as Report),
    );
  });
}

async function addressOf(handlers: Child): Promise<string> {
  return (await handlers.says(/serving at (\S+)\n/))[1] ?? "";
}

async function post(url: string, body: unknown): Promise<unknown> {
  const response = await fetch(url, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify(body),
  });
  if (!response.ok) throw new Error(`${url}: ${await response.text()}`);
  return await response.json();
}
