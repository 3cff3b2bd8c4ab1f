/** A fan-out whose callees finish one after another, and whose caller receives one HTTP request for each attempt. */
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { readControl, type RunningContender } from "../../contenders/contender.ts";
import { holdfastProcesses } from "../../contenders/holdfast.ts";
import { PEERS } from "../../contenders/peers.ts";
import { startHandlers, type HandlersProgram } from "../../contenders/processes.ts";
import { STAGGER_MS } from "../../handlers/growth-values.ts";
import { post } from "../post.ts";

const CALLERS: readonly HandlersProgram[] = [
  {
    ...holdfastProcesses,
    handlers: fileURLToPath(new URL("../../handlers/holdfast-fetch.ts", import.meta.url)),
  },
  {
    name: "restate",
    handlers: join(PEERS, "restate-fetch.mjs"),
    registration: (url) => ({ uri: url, use_http_11: true }),
  },
];
/** The first fan-out opens connections and loads code. */
const WARM_UP_CALLS = 5;

export type FanOutCosts = {
  /** The bytes that the caller's process received, per call. */
  readonly bytes: number;
  readonly attempts: number;
  /** The duration of the fan-out, minus the time for which its last callee waits. */
  readonly delayMs: number;
};

/** Starts the caller in its own process, so that the bytes of the callees are not counted. Needs a server without a caller. */
export async function measureFanOut(
  running: RunningContender,
  directory: string,
  calls: number,
): Promise<FanOutCosts> {
  const { name, ingress, admin } = running;
  const program = CALLERS.find((each) => each.name === name);
  if (program === undefined || admin === undefined) throw new Error(`${name} has no request-response caller`);
  const ports = { ingressPort: ingress.port, adminPort: admin.port };
  const { child, controlPort } = await startHandlers(program, ports, join(directory, "caller.log"));
  await using _caller = child;
  await fanOut(running, WARM_UP_CALLS);
  const before = await readControl(controlPort);
  const startedAt = performance.now();
  await fanOut(running, calls);
  const elapsedMs = performance.now() - startedAt;
  const after = await readControl(controlPort);
  return {
    bytes: (after.receivedBytes - before.receivedBytes) / calls,
    attempts: (after.counts["attempts"] ?? 0) - (before.counts["attempts"] ?? 0),
    delayMs: elapsedMs - (calls - 1) * STAGGER_MS,
  };
}

async function fanOut(running: RunningContender, calls: number): Promise<void> {
  const correct = await post(running, "/caller/fan", String(calls));
  if (correct !== String(calls)) throw new Error(`${correct} of ${calls} calls had the correct result`);
}
