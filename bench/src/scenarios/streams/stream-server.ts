/** A new server with default settings, and the handler process of the `streams` and `chat` scenarios. */
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import type { RunningContender } from "../../contenders/contender.ts";
import { holdfastProcesses } from "../../contenders/holdfast.ts";
import { startHandlers } from "../../contenders/processes.ts";
import type { CellContext } from "../cell.ts";

const HANDLERS = fileURLToPath(new URL("../../handlers/holdfast-streams.ts", import.meta.url));

export interface StreamServer extends AsyncDisposable {
  readonly running: RunningContender;
  readonly serverPid: number;
  readonly handlersPid: number;
  /** Returns the sum of all series of a metric. */
  metric(name: string): Promise<number>;
}

export async function startStreamServer(stage: CellContext): Promise<StreamServer> {
  const running = await stage.fresh();
  const { ingress, admin } = running;
  const [serverPid] = running.pids("server");
  if (admin === undefined || serverPid === undefined)
    throw new Error("the scenario requires a Holdfast server");
  const { child } = await startHandlers(
    { ...holdfastProcesses, handlers: HANDLERS },
    { ingressPort: ingress.port, adminPort: admin.port },
    join(stage.directory, "stream-handlers.log"),
  );
  return {
    running,
    serverPid,
    handlersPid: child.pid,
    metric: async (name) => {
      const text = await (await fetch(`http://${admin.host}:${admin.port}/metrics`)).text();
      const series = [...text.matchAll(new RegExp(`^${name}(?:\\{.*\\})? (\\S+)$`, "gm"))];
      if (series.length === 0) throw new Error(`the server does not report the metric ${name}`);
      return series.reduce((sum, [, value]) => sum + Number(value), 0);
    },
    [Symbol.asyncDispose]: async () => void (await child.stop()),
  };
}
