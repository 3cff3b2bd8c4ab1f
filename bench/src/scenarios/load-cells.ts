/** The scenarios that consist only of HTTP requests. */
import type { Cell } from "./cell.ts";
import { measureLoad, type LoadOptions } from "./measure-load.ts";
import { ordersJson } from "./orders.ts";

interface LoadScenario extends Omit<LoadOptions, "connections"> {
  readonly name: string;
  readonly title: string;
  readonly connections: readonly number[];
  readonly unit?: string;
}

const PAYLOAD_BYTES = 64 * 1024;
/** The payloads total 4 MiB and are all different, so compression across several calls cannot deduplicate them. */
const PAYLOADS = 64;

const SCENARIOS: readonly LoadScenario[] = [
  {
    name: "empty",
    title: "empty handler",
    connections: [1, 50, 200],
    request: { method: "POST", path: "/bench/empty" },
    expect: '"ok"',
  },
  {
    name: "steps-10",
    title: "workflow of 10 durable steps",
    connections: [1, 50, 200],
    unit: "workflows/s",
    request: { method: "POST", path: "/flow/{key}/run", body: "10" },
    expect: "55",
  },
  {
    name: "call",
    title: "call from one service to another",
    connections: [50],
    request: { method: "POST", path: "/bench/relay" },
    expect: '"ok"',
  },
  {
    name: "object-hot",
    title: "increments of one object",
    connections: [50],
    request: { method: "POST", path: "/counter/hot/add" },
  },
  {
    name: "object-many",
    title: "increments of 10,000 objects",
    connections: [50],
    request: { method: "POST", path: "/counter/{key}/add" },
    keysMax: 10_000,
  },
  {
    name: "fan-out",
    title: "100 calls joined by Promise.all",
    connections: [1, 10],
    unit: "fan-outs/s",
    request: { method: "POST", path: "/bench/fan" },
    expect: "100",
  },
  {
    name: "sleep",
    title: "sleep of 1 ms",
    connections: [50],
    request: { method: "POST", path: "/bench/nap" },
    expect: '"ok"',
  },
  {
    name: "awakeable",
    title: "awakeable resolved over HTTP",
    connections: [50],
    request: { method: "POST", path: "/bench/wait" },
    expect: '"ok"',
  },
  {
    name: "payload",
    title: "64 KiB of JSON echoed",
    connections: [50],
    request: { method: "POST", path: "/bench/echo" },
    echoed: Array.from({ length: PAYLOADS }, (_, seed) => ordersJson(PAYLOAD_BYTES, seed)),
  },
];

/** Returns the request of a scenario, and its expected response. */
export function workloadOf(scenario: string): Pick<LoadOptions, "request" | "expect" | "echoed"> {
  const found = SCENARIOS.find(({ name }) => name === scenario);
  if (found === undefined) throw new Error(`unknown scenario ${scenario}`);
  const { request, expect, echoed } = found;
  return { request, ...(expect !== undefined && { expect }), ...(echoed !== undefined && { echoed }) };
}

export const loadCells: readonly Cell[] = SCENARIOS.flatMap(({ name, title, unit = "calls/s", ...load }) =>
  load.connections.map((connections) => ({
    scenario: name,
    title,
    connections,
    unit,
    better: "higher" as const,
    measure: async (stage) => (await measureLoad(stage, { ...load, connections })).measurement,
  })),
);
