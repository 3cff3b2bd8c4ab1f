import { Command, CommanderError, Option } from "commander";

import { CONFIG_FILE, withConfigFile } from "../platform/config-file.ts";
import { SETTINGS } from "../platform/config.ts";
import { installedVersion } from "../platform/installation.ts";
import type { Caller } from "./caller.ts";
import { CommandContext, type SharedOptions } from "./command-context.ts";
import { addBackup } from "./commands/backup.ts";
import { addDemo } from "./commands/demo.ts";
import { addDeploy } from "./commands/deploy.ts";
import { addDoctor } from "./commands/doctor.ts";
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

const KEY_AS_OPTION = "error: a key is no option. To set it as a variable: env set NAME < FILE";

/** Runs a command line and prints any errors. Resolves with the exit code. */
export async function runCommandLine(words: readonly string[], own: Caller): Promise<number> {
  // Not an option of the program: `rollback --version 3` would then print the version and exit with 0.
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
      "Slipway deploys applications. Without a command it starts, and deploys the sample or a folder.",
    )
    .helpOption("-h, --help", "explain a command")
    .helpCommand("help [command]", "explain a command")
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
  program.commandsGroup("Deploy:");
  addDeploy(program, run);
  addSwitches(program, run);
  addRun(program, run);
  program.commandsGroup("Look:");
  addLook(program, run);
  addRecords(program, run);
  addDoctor(program, run);
  addDemo(program, run);
  program.commandsGroup("Set up:");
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
    .optionsGroup("Which Slipway:")
    .option("--data <folder>", "where it keeps everything (SLIPWAY_DATA; default: ~/.slipway)")
    .option("--url <address>", "one on another machine (SLIPWAY_URL)")
    .option("--token <token>", "for that one (SLIPWAY_TOKEN, which other users of this machine cannot see)")
    .option("--json", "print the result for programs")
    .optionsGroup("How it starts:")
    .option(
      "--config <FILE>",
      `has these settings as JSON (SLIPWAY_CONFIG; default: ${CONFIG_FILE} in the data directory)`,
    );
  for (const { flag, variable, help, standard } of Object.values(SETTINGS)) {
    const [name, value] = flag.split(" ");
    const usual = standard === undefined ? "" : `; default: ${String(standard)}`;
    program.addOption(new Option(`${name} <${value}>`, `${help} (${variable}${usual})`));
  }
}
