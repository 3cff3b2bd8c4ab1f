import { Command, CommanderError, Option } from "commander";

import { CONFIG_FILE, withConfigFile } from "../platform/config-file.ts";
import { SETTINGS } from "../platform/config.ts";
import { installedVersion } from "../platform/installation.ts";
import type { Caller } from "./caller.ts";
import { CommandContext, type SharedOptions } from "./command-context.ts";
import { addBackup } from "./commands/backup.ts";
import { addCanary } from "./commands/canary.ts";
import { addDemo } from "./commands/demo.ts";
import { addDeploy } from "./commands/deploy.ts";
import { addDoctor } from "./commands/doctor.ts";
import { addEdge } from "./commands/edge.ts";
import { addLook } from "./commands/look.ts";
import { addMoveRows } from "./commands/move-rows.ts";
import { addProjectCommands } from "./commands/project.ts";
import { addRecords } from "./commands/records.ts";
import { addRun } from "./commands/run.ts";
import { addSettings } from "./commands/settings.ts";
import { addStart } from "./commands/start.ts";
import { addSwitches } from "./commands/switches.ts";
import { addTokens } from "./commands/tokens.ts";
import { ExitCode } from "./exit-code.ts";
import { explainFailure } from "./failure.ts";
import type { Runner, Work } from "./runner.ts";

const KEY_AS_OPTION =
  "error: the argument looks like a key, not an option. To set it as a variable: env set NAME < FILE";

/** Runs a command line and prints any errors. Resolves with the exit code. */
export async function runCommandLine(words: readonly string[], own: Caller): Promise<number> {
  // Handle `--version` here instead of as a global option. Otherwise, `rollback --version 3` would print the version and
  // exit with 0.
  if (words.length === 1 && words[0] === "--version") {
    own.terminal.screen.write(`${installedVersion()}\n`);
    return ExitCode.ok;
  }
  const caller = { ...own, printError: (text: string) => own.printError(withoutPasswords(text, words)) };
  let code: number = ExitCode.ok;
  const run: Runner =
    <Args extends readonly unknown[]>(work: Work<Args>) =>
    async (...given) => {
      const command = given.at(-1) as Command;
      const options = command.optsWithGlobals<SharedOptions>();
      let context = new CommandContext(caller, options, words);
      try {
        if (options.url === undefined) {
          const environment = withConfigFile(options, caller.environment, caller.folder);
          context = new CommandContext({ ...caller, environment }, options, words);
        }
        code = (await work(context, ...(given.slice(0, -1) as unknown as Args))) ?? ExitCode.ok;
      } catch (error) {
        code = await explainFailure(error, context);
      }
    };
  const program = createProgram(run, caller);
  try {
    await program.parseAsync([...words], { from: "user" });
    return code;
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error;
    return error.exitCode === 0 ? ExitCode.ok : ExitCode.usage;
  }
}

/** Redacts passwords, because an error may quote a misplaced argument such as a database URL. */
function withoutPasswords(text: string, words: readonly string[]): string {
  const passwords = words.flatMap((word) => /:\/\/[^:/]*(:.+@)/s.exec(word)?.[1] ?? []);
  return passwords.reduce((rest, password) => rest.replaceAll(password, ":…@"), text);
}

/** Defines all commands with their options and help texts. docs/slipway/commands.md is generated from this definition. */
export function createProgram(
  run: Runner,
  caller: Pick<Caller, "program" | "printError" | "terminal">,
): Command {
  const program = new Command(caller.program)
    .description(
      "Slipway deploys applications. Without a command, it starts the server and deploys the sample or a directory.",
    )
    .helpOption("-h, --help", "show help for a command")
    .helpCommand("help [command]", "show help for a command")
    .configureOutput({
      writeOut: (text) => caller.terminal.screen.write(text),
      writeErr: (text) => caller.printError(text.trimEnd()),
      // A PEM key starts with dashes. If passed as an argument, it would be printed as an unknown option.
      outputError: (text, write) =>
        write(text.startsWith("error: unknown option '-----") ? KEY_AS_OPTION : text),
      getOutHelpWidth: () => Math.min(100, caller.terminal.screen.columns),
    })
    .showHelpAfterError(`See ${caller.program} --help`)
    .exitOverride();
  addSharedOptions(program);
  addStart(program, run);
  addEdge(program, run);
  program.commandsGroup("Deploy:");
  addDeploy(program, run);
  addSwitches(program, run);
  addCanary(program, run);
  addRun(program, run);
  program.commandsGroup("Inspect:");
  addLook(program, run);
  addRecords(program, run);
  addDoctor(program, run);
  addDemo(program, run);
  program.commandsGroup("Configure:");
  addSettings(program, run);
  addTokens(program, run);

  addProjectCommands(program, run);
  addBackup(program, run);
  addMoveRows(program, run);
  return program;
}

/** Adds the global options, which may appear before or after a command. */
function addSharedOptions(program: Command): void {
  program
    .optionsGroup("General options:")
    .option("--data <folder>", "data directory (SLIPWAY_DATA; default: ~/.slipway)")
    .option("--url <address>", "URL of a remote Slipway server (SLIPWAY_URL)")
    .option("--token <token>", "token for --url (prefer SLIPWAY_TOKEN, which other local users cannot see)")
    .option("--json", "print the result as JSON")
    .optionsGroup("Server options:")
    .option(
      "--config <FILE>",
      `JSON file with these settings (SLIPWAY_CONFIG; default: ${CONFIG_FILE} in the data directory)`,
    );
  for (const { flag, variable, help, standard } of Object.values(SETTINGS)) {
    const [name, value] = flag.split(" ");
    const usual = standard === undefined ? "" : `; default: ${String(standard)}`;
    program.addOption(new Option(`${name} <${value}>`, `${help} (${variable}${usual})`));
  }
}
