/** Runs the command line: finds the command, parses its options, runs it, and reports errors. */
import { HOLDFAST_VERSION } from "@holdfast/protocol";

import type { CliCommandInfo } from "./command-table.ts";
import type { CliCommand, CliCommandContext, ConnectionOptionValues } from "./command.ts";
import { ExitCode } from "./exit-code.ts";
import { findCliCommand, cliCommandName, type CliCommandMatch } from "./find-command.ts";
import { CliOutput } from "./output/output.ts";
import { parseCliOptions } from "./parse-options.ts";
import type { CliEnv } from "./process-environment.ts";

/** Runs one command line and returns its exit code. Never throws. */
export async function runHoldfastCli(argv: readonly string[], environment: CliEnv): Promise<ExitCode> {
  const early = argsBeforeDashes(argv);
  const out = new CliOutput(environment, {
    json: early.includes("--json"),
    noColour: early.includes("--no-color"),
  });
  try {
    return await dispatch(argv, environment, out);
  } catch (error) {
    const { errorReportLines, toErrorReport } = await import("./error-report.ts");
    const adminUrl = /(?:^|\n)--(?:admin-url|against)[=\n]([^\n]*)/.exec(early.join("\n"))?.[1];
    const failure = toErrorReport(error, { variables: environment.variables, adminUrl });
    out.error(out.isJson ? [JSON.stringify(failure)] : errorReportLines(failure, out.paintNote));
    return failure.exitCode;
  }
}

async function dispatch(argv: readonly string[], environment: CliEnv, out: CliOutput): Promise<ExitCode> {
  const found = findCliCommand(argv[0] === "--version" || argv[0] === "-v" ? ["version"] : argv);
  const named = found.path.at(-1);
  const entry = isHelpRequest(found) ? named : (defaultSubcommand(named) ?? named);
  if (entry === undefined || "subcommands" in entry) return showGroup(found, entry, out);
  const command = await entry.load();
  const name = cliCommandName(found.path);
  const { options, args } = parseCliOptions(name, command, found.rest);
  if (options["help"] === true) {
    await showCommand(name, entry.summary, command, out);
    return ExitCode.ok;
  }
  const isRemote = "admin-url" in command.options && command.isLocal !== true;
  const connection = isRemote ? await import("./shared/connect-client.ts") : undefined;
  let client: CliCommandContext["client"] | undefined;
  const context: CliCommandContext = {
    get client() {
      if (connection === undefined) throw new Error(`The command ${name} has no client`);
      return (client ??= connection.connectClient(options as ConnectionOptionValues, environment));
    },
    get admin() {
      return this.client.admin;
    },
    options: options as CliCommandContext["options"],
    args,
    out,
    environment,
    help: (path) => showHelp(path, out),
  };
  return (await command.run(context)) ?? ExitCode.ok;
}

function defaultSubcommand(entry: CliCommandInfo | undefined): CliCommandInfo | undefined {
  if (entry === undefined || !("subcommands" in entry)) return undefined;
  return entry.subcommands.find(({ isDefault }) => isDefault === true);
}

function isHelpRequest({ rest }: CliCommandMatch): boolean {
  return rest.some((word) => word === "--help" || word === "-h");
}

/**
 * Shows the help for a command group, which cannot be run itself. It is a usage error to specify a group with neither a
 * subcommand nor --help.
 */
async function showGroup(
  found: CliCommandMatch,
  entry: CliCommandInfo | undefined,
  out: CliOutput,
): Promise<ExitCode> {
  const isRequested = found.path.length === 0 || isHelpRequest(found);
  const unknown = found.rest.find((word) => word.startsWith("-") && !["--help", "-h"].includes(word));
  if (!isRequested && unknown === undefined) {
    const { usageError } = await import("./cli-error.ts");
    const names = entry !== undefined && "subcommands" in entry ? entry.subcommands : [];
    throw usageError(`holdfast ${cliCommandName(found.path)} requires a subcommand`, {
      hint: `Available commands: ${names.map(({ name }) => name).join(", ")}.`,
    });
  }
  await showHelp(
    found.path.map(({ name }) => name),
    out,
  );
  return isRequested ? ExitCode.ok : ExitCode.usage;
}

async function showHelp(argv: readonly string[], out: CliOutput): Promise<void> {
  const { formatCommandGroupHelp, formatCliOverviewHelp } = await import("./help-text.ts");
  const { path } = findCliCommand(argv);
  const entry = path.at(-1);
  if (entry === undefined) {
    const { cliCommandTable } = await import("./command-table.ts");
    out.result({ version: HOLDFAST_VERSION, commands: summaries(cliCommandTable) }, () => {
      for (const line of formatCliOverviewHelp(HOLDFAST_VERSION, out.paint)) out.print(line);
    });
    return;
  }
  const name = cliCommandName(path);
  if (!("subcommands" in entry)) {
    await showCommand(name, entry.summary, await entry.load(), out);
    return;
  }
  out.result({ name, summary: entry.summary, commands: summaries(entry.subcommands) }, () => {
    for (const line of formatCommandGroupHelp(name, entry, out.paint)) out.print(line);
  });
}

async function showCommand(
  name: string,
  summary: string,
  command: CliCommand,
  out: CliOutput,
): Promise<void> {
  const { commandHelpJson, commandHelp } = await import("./help-text.ts");
  out.result(commandHelpJson(name, summary, command), () => {
    for (const line of commandHelp(name, summary, command, out.paint)) out.print(line);
  });
}

function summaries(entries: readonly CliCommandInfo[]): object[] {
  return entries.filter(({ isHidden }) => isHidden !== true).map(({ name, summary }) => ({ name, summary }));
}

/** Returns the arguments before "--", which are the only ones that can be options. */
function argsBeforeDashes(argv: readonly string[]): readonly string[] {
  const end = argv.indexOf("--");
  return end === -1 ? argv : argv.slice(0, end);
}
