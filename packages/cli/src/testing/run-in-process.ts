/** Runs commands in the test process, in an environment that captures their output. */
import { Readable } from "node:stream";

import type { CliEnv } from "../process-environment.ts";
import { runHoldfastCli } from "../run-command-line.ts";

export type CapturedOutput = { readonly code: number; readonly stdout: string; readonly stderr: string };

export async function runInProcess(
  argv: readonly string[],
  options: {
    readonly variables?: Readonly<Record<string, string>>;
    readonly isTerminal?: boolean;
    /** A list has the lines that the user enters, one at each prompt. */
    readonly stdin?: string | readonly string[];
    readonly directory?: string;
    /** The clock. Defaults to a fixed time. */
    readonly now?: () => number;
  } = {},
): Promise<CapturedOutput> {
  let stdout = "";
  let stderr = "";
  const isTTY = options.isTerminal === true;
  const { stdin: input = "" } = options;
  const lines = typeof input === "string" ? undefined : [...input];
  const stdin = Object.assign(lines === undefined ? Readable.from([input]) : new Readable({ read() {} }), {
    isTTY,
  });
  const writeError = (text: string): void => {
    stderr += text;
    // Only a prompt ends with a space.
    if (lines !== undefined && text.endsWith(" "))
      stdin.push(lines.length === 0 ? null : `${lines.shift()}\n`);
  };
  const environment: CliEnv = {
    variables: options.variables ?? {},
    stdin,
    stdout: { write: (text) => (stdout += text), isTTY, columns: 120 },
    stderr: { write: writeError, isTTY },
    directory: options.directory ?? process.cwd(),
    now: options.now ?? (() => Date.parse("2030-01-01T00:00:00Z")),
  };
  const code = await runHoldfastCli(argv, environment);
  return { code, stdout, stderr };
}
