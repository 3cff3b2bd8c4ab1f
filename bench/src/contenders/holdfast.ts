/**
 * Holdfast as users run it: `holdfast serve` with default settings, and the handlers in a separate process. One variant uses
 * Holdfast's own SDK. The other uses the same handler program as the Restate contender.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { until } from "@holdfast/testkit";

import { readMetrics } from "../machine/metrics.ts";
import type { Contender } from "./contender.ts";
import { holdfastLauncher } from "./packed-program.ts";
import { installPeers, PEERS, peerVersion } from "./peers.ts";
import { RunningTwoProcesses, type TwoProcesses } from "./two-processes.ts";

export const HOLDFAST_PROGRAM = fileURLToPath(
  new URL("../../../packages/cli/bin/holdfast.mjs", import.meta.url),
);
const EMBEDDED = fileURLToPath(new URL("../handlers/holdfast-embedded.ts", import.meta.url));
const MANIFEST = new URL("../../../package.json", import.meta.url);

export const holdfastProcesses: TwoProcesses = {
  name: "holdfast",
  handlers: fileURLToPath(new URL("../handlers/holdfast.ts", import.meta.url)),
  server: ({ dataDirectory, ingressPort, adminPort }) => ({
    command: process.execPath,
    args: [holdfastLauncher(), "serve", "--data", dataDirectory, ...portArguments(ingressPort, adminPort)],
  }),
  registration: (url) => ({ url }),
  settle: untilCheckpointed,
};

export const holdfast: Contender = {
  name: "holdfast",
  version: ownVersion,
  settings: [],
  lacks: new Map(),
  absence: async () => undefined,
  embedded: async (directory) => ({
    command: process.execPath,
    args: [EMBEDDED, directory],
    stop: async () => {},
  }),
  start: (directory) => RunningTwoProcesses.start(holdfastProcesses, directory),
};

const restateSdkProcesses: TwoProcesses = {
  ...holdfastProcesses,
  name: "holdfast-restate-sdk",
  handlers: join(PEERS, "restate-handlers.mjs"),
};

export const holdfastRestateSdk: Contender = {
  ...holdfast,
  name: "holdfast-restate-sdk",
  version: () => `${ownVersion()}, Restate's SDK ${peerVersion("@restatedev/restate-sdk")}`,
  lacks: new Map([["embedded", "handlers that use Restate's SDK run in a separate process"]]),
  absence: async () => installPeers(),
  embedded: undefined,
  start: (directory) => RunningTwoProcesses.start(restateSdkProcesses, directory),
};

/** Resolves when the server has no change that a checkpoint has yet to store. */
export async function untilCheckpointed(adminUrl: string): Promise<void> {
  const isDone = async (): Promise<boolean> =>
    (await readMetrics(adminUrl))("holdfast_checkpoint_age_seconds") === 0;
  await until(isDone, "the last checkpoint", { pauseMs: 500 });
}

function ownVersion(): string {
  return (JSON.parse(readFileSync(MANIFEST, "utf8")) as { readonly version: string }).version;
}

export function portArguments(ingressPort: number, adminPort: number): readonly string[] {
  return ["--ingress-port", String(ingressPort), "--admin-port", String(adminPort)];
}
