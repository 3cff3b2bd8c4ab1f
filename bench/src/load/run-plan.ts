/** Opens the connections for a plan, runs the plan and returns the measurements. */
import { HttpConnection } from "../http/connection.ts";
import { requestTemplate } from "../http/request-template.ts";
import { runClosedLoop, type Loop, type PlannedRequest } from "./closed-loop.ts";
import { runOpenLoop } from "./open-loop.ts";
import type { LoadPlan, LoadResult } from "./plan.ts";
import { Recorder } from "./recorder.ts";

const COUNTER_DIGITS = 8;
const COUNTER_RADIX = 16;
/** An odd factor maps 32-bit counters one to one. Ascending keys would touch far fewer index pages than real ones. */
const SCATTER_FACTOR = 0x9e3779b1;

export interface PlanListener {
  onMeasuring(): void;
  onMeasured(): void;
}

export async function runPlan(plan: LoadPlan, listener: PlanListener): Promise<LoadResult> {
  const connections = await openConnections(plan);
  try {
    const recorder = new Recorder();
    const loop: Loop = {
      connections,
      nextRequest: requestsOf(plan),
      recorder,
      onMeasuring: () => listener.onMeasuring(),
      onMeasured: () => listener.onMeasured(),
    };
    await (plan.pace.kind === "closed" ? runClosedLoop(loop, plan.pace) : runOpenLoop(loop, plan.pace));
    return recorder.result();
  } finally {
    for (const connection of connections) connection.close();
  }
}

async function openConnections(plan: LoadPlan): Promise<HttpConnection[]> {
  const connections: HttpConnection[] = [];
  for (let i = 0; i < plan.connections; i++) connections.push(await HttpConnection.open(plan.target));
  return connections;
}

function requestsOf(plan: LoadPlan): () => PlannedRequest {
  if (plan.echoed !== undefined) return echoesOf(plan, plan.echoed);
  const expected = plan.expect === undefined ? undefined : Buffer.from(plan.expect);
  const keyLength = plan.keySuffix.length + COUNTER_DIGITS;
  const render = requestTemplate(plan.request, plan.target, keyLength);
  const keysMax = plan.keysMax ?? Infinity;
  let counter = 0;
  return () => {
    if (counter >= keysMax) counter = 0;
    const scattered = Math.imul(counter, SCATTER_FACTOR) >>> 0;
    const key = scattered.toString(COUNTER_RADIX).padStart(COUNTER_DIGITS, "0") + plan.keySuffix;
    counter += 1;
    return { text: render(key), expected };
  };
}

function echoesOf({ request, target }: LoadPlan, bodies: readonly string[]): () => PlannedRequest {
  const requests = bodies.map((body) => ({
    text: requestTemplate({ ...request, body }, target, 0)(""),
    expected: Buffer.from(body),
  }));
  let sent = 0;
  return () => {
    const next = requests[sent % requests.length];
    if (next === undefined) throw new Error("there are no bodies to send");
    sent += 1;
    return next;
  };
}
