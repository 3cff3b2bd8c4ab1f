/** Counts the work of one operation on one connection. Unlike timings, these counts repeat on a busy machine. */
import { join } from "node:path";

import { Child, freePort, TemporaryDirectory } from "@holdfast/testkit";

import { portArguments } from "../contenders/holdfast.ts";
import { HOST, startHandlers, untilHealthy } from "../contenders/processes.ts";
import { HttpConnection } from "../http/connection.ts";
import { requestTemplate } from "../http/request-template.ts";
import { readMetrics } from "../machine/metrics.ts";
import { workloadOf } from "../scenarios/load-cells.ts";
import type { ProbeReport } from "./probe.ts";

/** Each count is the minimum of this many operations, because occasional work, such as growing a buffer, only adds to it. */
const SAMPLES = 8;
const WARM_UP_OPERATIONS = 12;
const KEY_LENGTH = 20;
const INTERPRETER_ONLY = ["--no-opt", "--no-maglev", "--no-sparkplug", "--no-flush-bytecode"];
const NODE_OPTIONS = [...INTERPRETER_ONLY, "--import", new URL("probe.ts", import.meta.url).href];

const SCENARIOS = ["empty", "steps-10", "payload"];

export type Counts = Readonly<Record<string, number>>;

export interface OperationWork {
  readonly counts: Counts;
  /** The function calls of the cheapest sample, in both processes. */
  readonly calls: Readonly<Record<"server" | "handler", ProbeReport["calls"]>>;
}

/** Runs the sources of `checkout`, so that no build is needed and each call has a file name. */
export async function countWork(checkout: string): Promise<Map<string, OperationWork>> {
  await using stack = new AsyncDisposableStack();
  const directory = new TemporaryDirectory();
  const ports = { ingressPort: await freePort(), adminPort: await freePort() };
  const ingress = { host: HOST, port: ports.ingressPort };
  const server = stack.use(
    new Child({
      command: process.execPath,
      args: [
        ...NODE_OPTIONS,
        join(checkout, "packages/cli/src/main.ts"),
        "serve",
        "--data",
        directory.file("data"),
        ...portArguments(ports.ingressPort, ports.adminPort),
      ],
      environment: { HOLDFAST_CHECKPOINT_INTERVAL: "1h" },
      hasChannel: true,
    }),
  );
  await untilHealthy("holdfast", server, ingress);
  const program = {
    name: "holdfast",
    handlers: join(checkout, "bench/src/handlers/holdfast.ts"),
    nodeOptions: NODE_OPTIONS,
    registration: (url: string) => ({ url }),
  } as const;
  const handler = stack.use((await startHandlers(program, ports, directory.file("handlers.log"))).child);
  const connection = stack.adopt(await HttpConnection.open(ingress), (each) => each.close());

  let keys = 0;
  const run = async (scenario: string): Promise<void> => {
    const { request, echoed: [echo] = [], expect = echo } = workloadOf(scenario);
    const render = requestTemplate(
      echo === undefined ? request : { ...request, body: echo },
      ingress,
      KEY_LENGTH,
    );
    const body = await send(connection, render(String(keys++).padStart(KEY_LENGTH, "0")));
    if (body !== expect) throw new Error(`${request.path} returned ${body.slice(0, 200)}`);
  };
  // The first call opens the connection to the handlers, which needs timers.
  await run("empty");
  const work = new Map<string, OperationWork>();
  for (const name of SCENARIOS) {
    for (let count = 0; count < WARM_UP_OPERATIONS; count++) await run(name);
    const samples: OperationWork[] = [];
    while (samples.length < SAMPLES)
      samples.push(await sample(server, handler, `http://${HOST}:${ports.adminPort}`, () => run(name)));
    work.set(name, cheapestOf(samples));
  }
  return work;
}

function send(connection: HttpConnection, request: string): Promise<string> {
  return new Promise((resolve, onError) => {
    connection.send(request, { onResponse: ({ body }) => resolve(body.toString()), onError });
  });
}

async function sample(
  serverProcess: Child,
  handlerProcess: Child,
  adminUrl: string,
  run: () => Promise<void>,
): Promise<OperationWork> {
  const probeBoth = (): Promise<[ProbeReport, ProbeReport]> =>
    Promise.all([probe(serverProcess), probe(handlerProcess)]);
  const before = await readMetrics(adminUrl);
  await probeBoth();
  await run();
  const [server, handler] = await probeBoth();
  const after = await readMetrics(adminUrl);
  const growth = (metric: string): number => after(metric) - before(metric);
  const counts = {
    appends: growth("holdfast_log_append_seconds_count"),
    logBytes: growth("holdfast_log_appended_bytes_total"),
    serverCalls: totalCalls(server),
    serverPromises: server.promises,
    serverHeapBytes: server.heapBytes,
    handlerCalls: totalCalls(handler),
    handlerPromises: handler.promises,
    handlerHeapBytes: handler.heapBytes,
  };
  return { counts, calls: { server: server.calls, handler: handler.calls } };
}

function probe(child: Child): Promise<ProbeReport> {
  child.send({});
  return child.message();
}

function totalCalls({ calls }: ProbeReport): number {
  return [...calls.values()].reduce((sum, count) => sum + count, 0);
}

function cheapestOf(samples: readonly OperationWork[]): OperationWork {
  const callsOf = ({ counts }: OperationWork): number =>
    (counts["serverCalls"] ?? 0) + (counts["handlerCalls"] ?? 0);
  const { counts, calls } = samples.reduce((best, each) => (callsOf(each) < callsOf(best) ? each : best));
  const minimumOf = (name: string): number => Math.min(...samples.map((each) => each.counts[name] ?? NaN));
  return { counts: Object.fromEntries(Object.keys(counts).map((name) => [name, minimumOf(name)])), calls };
}
