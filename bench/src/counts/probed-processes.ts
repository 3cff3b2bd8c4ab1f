/** Starts a server and the benchmark's handlers, each with the probe that counts its work. */
import { join } from "node:path";

import { Child, freePort, TemporaryDirectory } from "@holdfast/testkit";

import { portArguments } from "../contenders/holdfast.ts";
import { HOST, startHandlers, untilHealthy } from "../contenders/processes.ts";
import type { Address } from "../http/connection.ts";
import type { ProbeReport } from "./probe.ts";

const INTERPRETER_ONLY = ["--no-opt", "--no-maglev", "--no-sparkplug", "--no-flush-bytecode"];

export interface ProbedProcesses extends AsyncDisposable {
  readonly ingress: Address;
  readonly adminUrl: string;
  /** The port of the handlers' control server. */
  readonly controlPort: number;
  /** Returns the work of both processes since the previous call. */
  probe(): Promise<[server: ProbeReport, handler: ProbeReport]>;
}

/**
 * Runs the sources of `checkout`, so that no build is needed and each call has a file name. A workload that sleeps needs
 * `keepsTimers`, and its counts then include housekeeping.
 */
export async function startProbed(checkout: string, { keepsTimers = false } = {}): Promise<ProbedProcesses> {
  await using stack = new AsyncDisposableStack();
  const directory = new TemporaryDirectory();
  const probeUrl = new URL(keepsTimers ? "probe.ts?keep-timers" : "probe.ts", import.meta.url);
  const nodeOptions = [...INTERPRETER_ONLY, "--import", probeUrl.href];
  const ports = { ingressPort: await freePort(), adminPort: await freePort() };
  const ingress = { host: HOST, port: ports.ingressPort };
  const server = stack.use(
    new Child({
      command: process.execPath,
      args: [
        ...nodeOptions,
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
    nodeOptions,
    registration: (url: string) => ({ url }),
  } as const;
  const { child, controlPort } = await startHandlers(program, ports, directory.file("handlers.log"));
  const handler = stack.use(child);
  const processes = stack.move();
  return {
    ingress,
    adminUrl: `http://${HOST}:${ports.adminPort}`,
    controlPort,
    probe: () => Promise.all([probe(server), probe(handler)]),
    [Symbol.asyncDispose]: () => processes.disposeAsync(),
  };
}

export function totalCalls({ calls }: ProbeReport): number {
  return [...calls.values()].reduce((sum, count) => sum + count, 0);
}

function probe(child: Child): Promise<ProbeReport> {
  child.send({});
  return child.message();
}
