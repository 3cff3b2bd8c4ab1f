/**
 * A manual benchmark of how a backup affects call latency: `node packages/cli/src/testing/backup-latency.ts [GiB] [calls/s]
 * [turns]`. It first fills the store. It then sends single-step calls at a fixed rate, alternately with and without a backup
 * to the same disk.
 */
import { randomBytes } from "node:crypto";
import { rmSync } from "node:fs";

import { serve, service } from "@holdfast/sdk";
import { holdfast, HoldfastProcess, TemporaryDirectory } from "@holdfast/testkit";

const [gibibytes = 2, rate = 200, turns = 3] = process.argv.slice(2).map(Number);
const VALUE_BYTES = 1024 * 1024;
const FILLERS = 8;

const services = [
  service("filler", { keep: async (_ctx, text: string) => text.length }),
  service("stepper", { step: async (ctx) => ctx.run("step", () => 1) }),
];

using directory = new TemporaryDirectory();
const handlers = await serve({ services, port: 0, log: () => {} });
const ports = ["--ingress-port", "0", "--admin-port", "0", "--service-url", handlers.url];
await using server = new HoldfastProcess(["serve", "--data", directory.file("data"), ...ports, "--json"]);
const { ingressUrl, adminUrl } = await server.event("ready");
await server.event("registered");

async function call(path: string, body?: string): Promise<void> {
  const headers = { "content-type": "application/json" };
  const response = await fetch(`${ingressUrl}/${path}`, {
    method: "POST",
    headers,
    ...(body === undefined ? {} : { body }),
  });
  if (!response.ok) throw new Error(await response.text());
  await response.arrayBuffer();
}

let left = (gibibytes * 1024 ** 3) / (VALUE_BYTES * 0.75);
const fill = async (): Promise<void> => {
  while (left-- > 0)
    await call("filler/keep", JSON.stringify(randomBytes(VALUE_BYTES * 0.75).toString("base64")));
};
await Promise.all(Array.from({ length: FILLERS }, fill));

/** Sends calls at a fixed rate until `end` resolves, and returns their sorted latencies in milliseconds. */
async function load(end: Promise<unknown>): Promise<number[]> {
  let isOver = false;
  void end.then(() => (isOver = true));
  const latencies: number[] = [];
  const calls: Array<Promise<void>> = [];
  const begin = performance.now();
  for (let count = 0; !isOver; count++) {
    const due = begin + (count * 1_000) / rate;
    const wait = due - performance.now();
    if (wait > 0) await new Promise((resolve) => setTimeout(resolve, wait));
    calls.push(call("stepper/step").then(() => void latencies.push(performance.now() - due)));
  }
  await Promise.all(calls);
  return latencies.toSorted((a, b) => a - b);
}

function show(what: string, latencies: readonly number[], seconds: number): void {
  const at = (share: number): string =>
    (latencies[Math.floor((latencies.length - 1) * share)] ?? 0).toFixed(1);
  console.log(
    `${what}  ${seconds.toFixed(0)} s  p50 ${at(0.5)}  p90 ${at(0.9)}  p99 ${at(0.99)}  p99.9 ${at(0.999)}  max ${at(1)} ms`,
  );
}

await load(new Promise((resolve) => setTimeout(resolve, 5_000)));
for (let turn = 0; turn < turns; turn++) {
  const target = directory.file("backup.tar");
  const begin = performance.now();
  const backup = holdfast(["backup", target], { environment: { HOLDFAST_ADMIN_URL: String(adminUrl) } });
  const during = await load(backup);
  const seconds = (performance.now() - begin) / 1_000;
  const { code, stdout, stderr } = await backup;
  if (code !== 0) throw new Error(stderr);
  if (turn === 0) console.log(stdout.trim());
  show("backup ", during, seconds);
  rmSync(target);
  show("without", await load(new Promise((resolve) => setTimeout(resolve, seconds * 1_000))), seconds);
}
await handlers.close();
