import type { Writable } from "node:stream";

import type { Command } from "commander";

import { UsageError } from "../../platform/config.ts";
import { SlipwayError } from "../../web/api/client.ts";
import { CliExitCode, type SlipwayCli, type CliActionWrapper } from "../command-context.ts";
import { resolveCliEnvironment } from "../resolve-target.ts";

/** The maximum input chunk size. Encoded as Base64, a chunk fits in one request body. */
const INPUT_BYTES = 512 * 1024;
/** The exit codes that a shell uses for a missing program and for a broken pipe. */
const EXIT_NOT_FOUND = 127;
const EXIT_BROKEN_PIPE = 141;

export function addRunCommand(program: Command, run: CliActionWrapper): void {
  program
    .command("run")
    .usage("[options] [project] -- <command...>")
    .argument("[project]", "project name; optional if there is only one project")
    .argument("[command...]", "program and arguments, after `--`; they are not interpreted by a shell")
    .option("--env <name>", "environment; default: production")
    .summary("run a one-off command: run -- node seed.js")
    .description(
      "Run a one-off command with the directory, variables and files of the live deployment: `run -- node seed.js`. " +
        "Input, output and the exit code are passed through. Ctrl-C stops the command.",
    )
    .action(
      run(async (context, first: string | undefined, rest: string[], { env }: { readonly env?: string }) => {
        const all = first === undefined ? [] : [first, ...rest];
        const mark = context.line.indexOf("--");
        const command = mark === -1 ? [] : context.line.slice(mark + 1);
        const before = all.length - command.length;
        if (command.length === 0 || before < 0 || before > 1)
          throw new UsageError(
            `Specify the command after "--": ${context.words.program} run [project] -- node seed.js`,
          );
        const { place } = await resolveCliEnvironment(context, before === 1 ? first : undefined, env);
        const code = await follow(context, (signal) =>
          context.client.run(place, { command, hasInput: true }, signal),
        );
        if (code === EXIT_NOT_FOUND && /[ =]/.test(command[0] ?? ""))
          context.caller.printError(
            "The command is not interpreted by a shell. To use a shell: run -- sh -c 'COMMAND'",
          );
        return code;
      }),
    );
}

async function follow(
  context: SlipwayCli,
  begin: (signal: AbortSignal) => ReturnType<SlipwayCli["client"]["run"]>,
): Promise<number> {
  const { client, caller } = context;
  const leave = new AbortController();
  let started: { readonly id: string; readonly deployment: string } | undefined;
  let isInterrupted = false;
  // After the first Ctrl-C, keep showing the command's output while it shuts down. A second Ctrl-C exits immediately.
  const interrupt = (): void => {
    if (isInterrupted || started === undefined) leave.abort();
    else client.stopCommand(started.id).catch(() => leave.abort());
    isInterrupted = true;
  };
  process.on("SIGINT", interrupt);
  try {
    for await (const event of begin(leave.signal)) {
      if (event.kind === "begun") {
        started = event;
        const { stdout } = caller.outputs;
        if (event.outputWarning !== undefined && !("isTTY" in stdout && stdout.isTTY === true))
          context.warn(event.outputWarning);
        // Abort if the input cannot be sent, so that the command does not treat truncated input as complete.
        sendInput(context, event.id).catch(() => leave.abort());
      } else if (event.kind === "ended") {
        if (event.isCutOff)
          caller.printError(
            `The command was terminated because ${started?.deployment} was stopped or replaced.`,
          );
        if (isInterrupted) return CliExitCode.interrupted;
        return event.isCutOff && event.code === 0 ? CliExitCode.failed : event.code;
      } else if (!(await write(caller.outputs[event.kind], event.data))) return EXIT_BROKEN_PIPE;
    }
  } catch (error) {
    if (started === undefined && !isInterrupted) throw error;
  } finally {
    process.off("SIGINT", interrupt);
    leave.abort();
    caller.input.destroy();
  }
  if (isInterrupted) return CliExitCode.interrupted;
  caller.printError(
    "The command was terminated because the connection to Slipway was lost. It may have partially completed.",
  );
  return CliExitCode.failed;
}

async function sendInput({ client, caller }: SlipwayCli, id: string): Promise<void> {
  const send = async (data: Buffer, isLast: boolean): Promise<void> => {
    while (!(await client.writeToCommand(id, { data: data.toString("base64"), isLast }))); // The server delays its response, so this is not a busy loop.
  };
  try {
    for await (const chunk of caller.input as AsyncIterable<Buffer>) {
      for (let at = 0; at < chunk.length; at += INPUT_BYTES)
        await send(chunk.subarray(at, at + INPUT_BYTES), false);
    }
    await send(Buffer.alloc(0), true);
  } catch (error) {
    // The command has exited or closed its input.
    if (!(error instanceof SlipwayError && error.code === "not_found")) throw error;
  }
}

/** Resolves with false if the write fails, as when the reader of a pipe has closed it. */
function write(output: Writable, base64: string): Promise<boolean> {
  return new Promise((resolve) => output.write(Buffer.from(base64, "base64"), (error) => resolve(!error)));
}
