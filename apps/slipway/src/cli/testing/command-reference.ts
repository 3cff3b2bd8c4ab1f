import type { Command, Option } from "commander";

/** Renders all commands as Markdown for docs/slipway/commands.md. */
export function commandReference(program: Command): string {
  const shared = ["## Global options", "", ...optionTable(program.options)];
  const parts = program.commands.flatMap((command) =>
    command.commands.length === 0 ? [command] : command.commands,
  );
  return [...parts.filter((command) => command.name() !== "help").flatMap(section), ...shared].join("\n");
}

function section(command: Command): readonly string[] {
  const options = command.options.length === 0 ? [] : ["", ...optionTable(command.options)];
  const args = command.registeredArguments.filter(({ description }) => description !== "");
  const about = args.map((argument) => `\`${argument.name()}\`: ${cell(argument.description)}.`);
  return [
    `## ${commandPath(command)}`,
    "",
    `\`${[commandPath(command), ...command.registeredArguments.map(argumentText)].join(" ")}\``,
    "",
    [command.description(), ...about].join(" "),
    ...options,
    "",
  ];
}

function argumentText(argument: { name(): string; required: boolean; variadic: boolean }): string {
  const name = `${argument.name()}${argument.variadic ? "..." : ""}`;
  return argument.required ? `<${name}>` : `[${name}]`;
}

function commandPath(command: Command): string {
  const { parent } = command;
  const isBelowAnother = parent !== null && parent.parent !== null;
  return isBelowAnother ? `${commandPath(parent)} ${command.name()}` : command.name();
}

function optionTable(options: readonly Option[]): readonly string[] {
  const rows = options.map(({ flags, description }) => `| \`${cell(flags)}\` | ${cell(description)} |`);
  return ["| Option | Description |", "|---|---|", ...rows];
}

function cell(text: string): string {
  return text.replaceAll("|", "\\|");
}
