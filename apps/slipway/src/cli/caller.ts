import type { Writable } from "node:stream";

import { userFolder, type Environment } from "../platform/config.ts";
import { programOf } from "../platform/installation.ts";
import { printable } from "../text/printable.ts";
import { openTerminal, type Terminal } from "./terminal.ts";

/** Who called a command, and what it may use of the process. */
export interface Caller {
  readonly environment: Environment;
  /** The folder of the user's shell. */
  readonly folder: string;
  /** What the user typed before the command, such as "npx slipway". */
  readonly program: string;
  readonly terminal: Terminal;
  readonly input: NodeJS.ReadStream;
  /** For bytes that are passed on as they are. */
  readonly outputs: Readonly<Record<"stdout" | "stderr", Writable>>;
  readonly printError: (text: string) => void;
}

export function callerOf(process: NodeJS.Process): Caller {
  const { env: environment, stdin: input, stdout: output, stderr } = process;
  stderr.on("error", () => undefined); // Its reader has gone.
  return {
    environment,
    folder: userFolder(environment, process.cwd()),
    program: programOf(environment),
    terminal: openTerminal({ input, output }, environment),
    input,
    outputs: { stdout: output, stderr },
    printError: (text) => void stderr.write(`${printable(text)}\n`),
  };
}
