/** Counts the work of one operation on one connection. Unlike timings, these counts repeat on a busy machine. */
import { HttpConnection } from "../http/connection.ts";
import { requestTemplate } from "../http/request-template.ts";
import { readMetrics } from "../machine/metrics.ts";
import { workloadOf } from "../scenarios/load-cells.ts";
import type { ProbeReport } from "./probe.ts";
import { startProbed, totalCalls, type ProbedProcesses } from "./probed-processes.ts";

/** Each count is the minimum of this many operations, because occasional work, such as growing a buffer, only adds to it. */
const SAMPLES = 8;
const WARM_UP_OPERATIONS = 12;
const KEY_LENGTH = 20;

const SCENARIOS = ["empty", "steps-10", "payload"];

export type Counts = Readonly<Record<string, number>>;

export interface OperationWork {
  readonly counts: Counts;
  /** The function calls of the cheapest sample, in both processes. */
  readonly calls: Readonly<Record<"server" | "handler", ProbeReport["calls"]>>;
}

export async function countWork(checkout: string): Promise<Map<string, OperationWork>> {
  await using stack = new AsyncDisposableStack();
  const processes = stack.use(await startProbed(checkout));
  const { ingress } = processes;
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
    while (samples.length < SAMPLES) samples.push(await sample(processes, () => run(name)));
    work.set(name, cheapestOf(samples));
  }
  return work;
}

function send(connection: HttpConnection, request: string): Promise<string> {
  return new Promise((resolve, onError) => {
    connection.send(request, { onResponse: ({ body }) => resolve(body.toString()), onError });
  });
}

async function sample(processes: ProbedProcesses, run: () => Promise<void>): Promise<OperationWork> {
  const { adminUrl } = processes;
  const before = await readMetrics(adminUrl);
  await processes.probe();
  await run();
  const [server, handler] = await processes.probe();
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

function cheapestOf(samples: readonly OperationWork[]): OperationWork {
  const callsOf = ({ counts }: OperationWork): number =>
    (counts["serverCalls"] ?? 0) + (counts["handlerCalls"] ?? 0);
  const { counts, calls } = samples.reduce((best, each) => (callsOf(each) < callsOf(best) ? each : best));
  const minimumOf = (name: string): number => Math.min(...samples.map((each) => each.counts[name] ?? NaN));
  return { counts: Object.fromEntries(Object.keys(counts).map((name) => [name, minimumOf(name)])), calls };
}
