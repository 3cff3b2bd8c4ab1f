/** Builds the help from the command table and the commands. */

import { capitalize, RELEASE_ADDRESSES } from "@holdfast/protocol";
import { displayWidth } from "@holdfast/ui/text";

import { commandGroups, type CliCommandInfo } from "./command-table.ts";
import {
  optionAlias,
  globalCliFlags,
  type ArgumentSpec,
  type CliCommand,
  type CliOptionSpecs,
} from "./command.ts";
import type { Colorizer } from "./output/colors.ts";

const DESCRIPTION = "Holdfast runs ordinary async functions so that they survive crashes.";

export function formatCliOverviewHelp(version: string, paint: Colorizer): string[] {
  const lines = [`${paint("bold", "holdfast")} ${version}`, DESCRIPTION, "", ...usage(paint, "<command>")];
  for (const { title, entries } of commandGroups)
    lines.push("", paint("bold", title), ...entryLines(entries, paint));
  lines.push(
    "",
    "Run holdfast <command> --help for examples. See docs/reference/cli.md for the full reference.",
  );
  if (RELEASE_ADDRESSES.docs !== undefined)
    lines.push(`The pages in docs/ are at ${RELEASE_ADDRESSES.docs}/`);
  return lines;
}

export function formatCommandGroupHelp(name: string, entry: CliCommandInfo, paint: Colorizer): string[] {
  const subcommands = "subcommands" in entry ? entry.subcommands : [];
  return [
    `${capitalize(entry.summary)}.`,
    "",
    ...usage(paint, `${name} <command>`),
    "",
    paint("bold", "Commands"),
    ...entryLines(subcommands, paint),
    "",
    `Run holdfast ${name} <command> --help for examples.`,
  ];
}

export function commandHelp(name: string, summary: string, command: CliCommand, paint: Colorizer): string[] {
  const lines = [`${capitalize(summary)}.`];
  if (command.description !== undefined) lines.push("", ...wrapText(command.description, WIDTH));
  lines.push("", ...usage(paint, [name, ...command.args.map(argumentText)].join(" ")));
  if (command.args.length > 0) {
    const rows = command.args.map(({ name: title, help }) => [`<${title}>`, help] as const);
    lines.push("", paint("bold", "Arguments"), ...formatPairs(rows, paint));
  }
  const options: CliOptionSpecs = { ...command.options, ...globalCliFlags };
  lines.push("", paint("bold", "Options"), ...formatPairs(optionRows(options), paint));
  lines.push("", paint("bold", "Examples"));
  for (const { line, help } of command.examples) lines.push(`  ${paint("dim", `# ${help}`)}`, `  ${line}`);
  return lines;
}

export function commandHelpJson(name: string, summary: string, command: CliCommand): object {
  const { description, args, options, examples } = command;
  const all: CliOptionSpecs = { ...options, ...globalCliFlags };
  return {
    name,
    summary,
    ...(description === undefined ? {} : { description }),
    arguments: args,
    options: Object.entries(all).map(([option, spec]) => ({
      name: option,
      ...spec,
      alias: optionAlias(spec, all),
    })),
    examples,
  };
}

function usage(paint: Colorizer, text: string): string[] {
  return [`${paint("bold", "Usage")}  holdfast ${text} [options]`];
}

function entryLines(entries: readonly CliCommandInfo[], paint: Colorizer): string[] {
  const visible = entries.filter(({ isHidden }) => isHidden !== true);
  return formatPairs(
    visible.map(({ name, summary }) => [name, summary] as const),
    paint,
  );
}

function optionRows(options: CliOptionSpecs): ReadonlyArray<readonly [string, string]> {
  return Object.entries(options).map(([name, spec]) => {
    const short = spec.short === undefined ? "    " : `-${spec.short}, `;
    const value = spec.type === "string" ? ` ${spec.value}` : "";
    const repeats = spec.type === "string" && spec.multiple === true ? "; can be repeated" : "";
    const alias = optionAlias(spec, options);
    const names = alias === undefined ? `--${name}` : `--${alias}, --${name}`;
    return [`${short}${names}${value}`, spec.help + repeats] as const;
  });
}

function argumentText({ name, optional, many }: ArgumentSpec): string {
  const text = many === true ? `<${name}>...` : `<${name}>`;
  return optional === true ? `[${text}]` : text;
}

/** The maximum line width. Most terminals are at least this wide. */
const WIDTH = 100;
/** The minimum width of the left column. Most entries fit, so the sections of a help page line up. */
const LEFT_MIN = 22;

function formatPairs(
  rows: ReadonlyArray<readonly [left: string, right: string]>,
  paint: Colorizer,
): string[] {
  const width = Math.max(LEFT_MIN, ...rows.map(([left]) => displayWidth(left)));
  const margin = " ".repeat(width + 4);
  return rows.flatMap(([left, right]) => {
    const [first = "", ...rest] = wrapText(right, WIDTH - margin.length);
    const padding = " ".repeat(width - displayWidth(left));
    return [`  ${paint("cyan", left)}${padding}  ${first}`, ...rest.map((line) => margin + line)];
  });
}

/** Wraps text into lines of at most `width` columns, unless a single word is longer. */
function wrapText(text: string, width: number): string[] {
  const lines: string[] = [];
  let line = "";
  for (const word of text.split(/\s+/)) {
    if (line !== "" && displayWidth(line) + 1 + displayWidth(word) > width) {
      lines.push(line);
      line = word;
    } else line = line === "" ? word : `${line} ${word}`;
  }
  return [...lines, line];
}
