// A helper process that runs a one-off command in a container on Slipway's behalf. It passes through the command's stdin,
// stdout, stderr and exit code.
//
//   node command-holder.ts GRACE_MS 3<pipe
//
// The run definition contains secrets, so it arrives on file descriptor 3. The container is stopped when that descriptor
// closes, either because Slipway closes it or because Slipway is killed.

import { Socket } from "node:net";

import { onJsonLine } from "../../processes/json-lines.ts";
import { ContainerRun } from "../container-engine/container-run.ts";
import type { ContainerSpec } from "../container-engine/container-spec.ts";

export const CONTAINER_COMMAND_HELPER_PATH = import.meta.filename;

/** The exit code that shells use for a command that cannot be executed. */
const NOT_RUN = 126;

if (process.argv[1] === CONTAINER_COMMAND_HELPER_PATH) {
  const line = new Socket({ fd: 3 }).on("error", () => undefined); // "close" follows.
  for (const output of [process.stdout, process.stderr]) output.on("error", () => undefined); // The reader has gone away.
  onJsonLine(line, (run) => void hold(run as ContainerSpec, line));
}

async function hold(run: ContainerSpec, line: Socket): Promise<void> {
  const write = (kind: "stdout" | "stderr", data: Uint8Array | string): Promise<void> =>
    new Promise((resolve) => process[kind].write(data, () => resolve()));
  const program = new ContainerRun(run, {
    input: process.stdin,
    onOutput: ({ kind, data }) => write(kind, data),
    onNote: (text) => void write("stderr", `[slipway] ${text}\n`),
  });
  const end = (): void => program.end(Number(process.argv[2]));
  line.once("close", end);
  for (const signal of ["SIGTERM", "SIGINT", "SIGHUP"] as const) process.on(signal, end);
  const { code, reason, isOutOfMemory = false } = await program.exited;
  if (code === undefined || isOutOfMemory) await write("stderr", `[slipway] ${reason}\n`);
  process.exit(code ?? NOT_RUN);
}
