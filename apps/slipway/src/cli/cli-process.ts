import type { Writable } from "node:stream";

import { workingDirectory, type EnvVars } from "../platform/config.ts";
import { launchCommand } from "../platform/installation.ts";
import { printable } from "../text/printable.ts";
import { openTerminal, type Terminal } from "./terminal.ts";

/** The context in which a command was invoked, and the process resources that it may use. */
export interface CliProcess {
  readonly environment: EnvVars;
  /** The working directory of the user's shell. */
  readonly folder: string;
  /** The program name as the user typed it, such as "npx slipway". */
  readonly program: string;
  readonly terminal: Terminal;
  readonly input: NodeJS.ReadStream;
  /** The output streams, for passing bytes through unchanged. */
  readonly outputs: Readonly<Record<"stdout" | "stderr", Writable>>;
  readonly printError: (text: string) => void;
}

export function toCliProcess(process: NodeJS.Process): CliProcess {
  const { env: environment, stdin: input, stdout: output, stderr } = process;
  stderr.on("error", () => undefined); // The reader has closed the stream.
  return {
    environment,
    folder: workingDirectory(environment, process.cwd()),
    program: launchCommand(environment),
    terminal: openTerminal({ input, output }, environment),
    input,
    outputs: { stdout: output, stderr },
    printError: (text) => void stderr.write(`${printable(text)}\n`),
  };
}
