// The process between Slipway and a one-off command in a container. It has the command's input, outputs and exit code as its own.
//
//   node command-holder.ts GRACE_MS 3<pipe
//
// What to run comes over descriptor 3, because it holds secrets. When that closes, because Slipway lets go or is killed, the container
// is ended.

import { Socket } from "node:net";

import { onJson } from "../../processes/json-lines.ts";
import { ContainerProgram } from "./container-program.ts";
import type { ContainerRun } from "./container-run.ts";

export const COMMAND_HOLDER = import.meta.filename;

/** As shells report a command that they cannot run. */
const NOT_RUN = 126;

if (process.argv[1] === COMMAND_HOLDER) {
  const line = new Socket({ fd: 3 }).on("error", () => undefined); // "close" follows.
  for (const output of [process.stdout, process.stderr]) output.on("error", () => undefined); // Nobody reads any more.
  onJson(line, (run) => void hold(run as ContainerRun, line));
}

async function hold(run: ContainerRun, line: Socket): Promise<void> {
  const write = (kind: "stdout" | "stderr", data: Uint8Array | string): Promise<void> =>
    new Promise((resolve) => process[kind].write(data, () => resolve()));
  const program = new ContainerProgram(run, {
    input: process.stdin,
    onOutput: ({ kind, data }) => write(kind, data),
    onNote: (text) => void write("stderr", `[slipway] ${text}\n`),
  });
  const end = (): void => program.end(Number(process.argv[2]));
  line.once("close", end);
  for (const signal of ["SIGTERM", "SIGINT", "SIGHUP"] as const) process.on(signal, end);
  const { code, reason } = await program.exited;
  if (code === undefined || reason.includes("for memory")) await write("stderr", `[slipway] ${reason}\n`);
  process.exit(code ?? NOT_RUN);
}
