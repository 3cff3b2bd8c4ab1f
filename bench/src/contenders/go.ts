/** The contenders whose handlers are Go programs: Holdfast and tuned Restate, each with its own Go SDK. */
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import type { Contender, ContenderName } from "./contender.ts";
import { holdfast, holdfastProcesses } from "./holdfast.ts";
import { PEERS, peerVersion } from "./peers.ts";
import { restateTuned, restateTunedProcesses } from "./restate.ts";
import { RunningTwoProcesses, type TwoProcesses } from "./two-processes.ts";

const HOLDFAST_MODULE = fileURLToPath(new URL("../handlers/go", import.meta.url));
const RESTATE_MODULE = join(PEERS, "go");
const BUILD_MS_MAX = 600_000;
const SHOWN_CHARACTERS = 300;

export const holdfastGo = withGoHandlers(holdfast, holdfastProcesses, {
  name: "holdfast-go",
  module: HOLDFAST_MODULE,
  version: () => holdfast.version(),
});

export const restateTunedGo = withGoHandlers(restateTuned, restateTunedProcesses, {
  name: "restate-tuned-go",
  module: RESTATE_MODULE,
  version: () => {
    const sdk = /restatedev\/sdk-go v(\S+)/.exec(readFileSync(join(RESTATE_MODULE, "go.mod"), "utf8"));
    return `${peerVersion("@restatedev/restate-server")}, SDK ${sdk?.[1] ?? "unknown"}`;
  },
});

interface GoHandlers {
  readonly name: ContenderName;
  /** The directory of the module, which is also its main package. */
  readonly module: string;
  readonly version: () => string;
}

/** Returns a contender with the server and the settings of `base`. */
function withGoHandlers(
  base: Contender,
  processes: TwoProcesses,
  { name, module, version }: GoHandlers,
): Contender {
  const handlers = join(PEERS, ".built", process.platform === "win32" ? `${name}.exe` : name);
  const go = (...args: string[]) =>
    spawnSync("go", args, { cwd: module, encoding: "utf8", timeout: BUILD_MS_MAX });
  let goVersion = "no Go";
  return {
    ...base,
    name,
    version: () => `${version()}, ${goVersion}`,
    scenarios: [],
    embedded: undefined,
    absence: async () => {
      const installed = go("env", "GOVERSION");
      if (installed.error !== undefined) return "Go is not installed, or is not on the PATH";
      goVersion = installed.stdout.trim();
      const { status, stderr } = go("build", "-o", handlers, ".");
      if (status === 0) return base.absence();
      return `Go could not build the handlers: ${stderr.replaceAll(/\s+/g, " ").trim().slice(-SHOWN_CHARACTERS)}`;
    },
    start: (directory) => RunningTwoProcesses.start({ ...processes, name, handlers, isGo: true }, directory),
  };
}
