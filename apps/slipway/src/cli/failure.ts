import { shownLine } from "@holdfast/protocol";

import { BackupError } from "../machine/backup/backup-error.ts";
import { UsageError } from "../platform/config.ts";
import { SlipwayError } from "../web/api/client.ts";
import type { CommandContext } from "./command-context.ts";
import { isNotRunning, namedAddress, NotRunningError } from "./connection.ts";
import { ExitCode } from "./exit-code.ts";

/** Prints why a command could not be carried out, and what helps. */
export function explainFailure(error: unknown, context: CommandContext): ExitCode {
  const { caller, options } = context;
  const { printError } = caller;
  const say = (message: string, code: string, more: readonly string[] = []): void =>
    options.json === true
      ? printError(JSON.stringify({ error: message, code, ...(more.length > 0 ? { more } : {}) }))
      : printError([message, ...more].map(shownLine).join("\n"));
  if (error instanceof UsageError) {
    const [message = "", ...lines] = error.message.split("\n");
    say(message, "usage", [...lines, `See ${caller.program} --help`]);
    return ExitCode.usage;
  }
  if (isNotRunning(error)) {
    const where = namedAddress(options, caller.environment);
    const message = error instanceof NotRunningError ? error.message : `Slipway does not run${at(where)}.`;
    const { program, flags } = context.words;
    const start = flags === "" ? program.replace(/ --$/, "") : `${program}${flags}`;
    say(message, "not_running", where === undefined ? [`Start it in another terminal: ${start}`] : []);
    return ExitCode.notRunning;
  }
  if (error instanceof SlipwayError) {
    const lines = error.lines.map((line) => `  | ${line}`);
    say(error.message, error.code, [...lines, ...(error.hint === undefined ? [] : [error.hint])]);
    return ExitCode.failed;
  }
  if (error instanceof BackupError) {
    const [message = "", ...lines] = error.message.split("\n");
    say(message, error.code, lines);
    return ExitCode.failed;
  }
  throw error;
}

function at(url: string | undefined): string {
  return url === undefined ? "" : ` at ${url}`;
}
