import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { test } from "node:test";

import { CALL_ACTION_NAMES, capitalize } from "@holdfast/protocol";
import { assertGenerated } from "@holdfast/testkit";

import { cliCommandTable, type CliCommandInfo } from "./command-table.ts";
import { mutationFlags, yesFlag, type CliCommand } from "./command.ts";
import { ExitCode } from "./exit-code.ts";
import { findCliCommand, cliCommandName } from "./find-command.ts";
import { commandHelp } from "./help-text.ts";
import { callFilterFlags } from "./invocations/filter-options.ts";
import { noColor } from "./output/colors.ts";
import { parseCliOptions } from "./parse-options.ts";

type Path = readonly CliCommandInfo[];

function paths(entries: readonly CliCommandInfo[] = cliCommandTable, above: Path = []): readonly Path[] {
  return entries.flatMap((entry) => {
    const path = [...above, entry];
    return "subcommands" in entry ? paths(entry.subcommands, path) : [path];
  });
}

const visible = paths().filter((path) => path.every(({ isHidden }) => isHidden !== true));

/** Splits a line into arguments like a shell, with only the quoting rules that the examples need. */
function words(line: string): string[] {
  const found = line.match(/(?:'[^']*'|"[^"]*"|[^\s'"])+/g) ?? [];
  return found.map((word) =>
    word.replaceAll(/'([^']*)'|"([^"]*)"/g, (_all, single, double) => single ?? double),
  );
}

test("every command loads and accepts its own examples", async () => {
  for (const path of visible) {
    const entry = path.at(-1);
    assert.ok(entry !== undefined && "load" in entry);
    const command = await entry.load();
    assert.ok(command.examples.length > 0, `${cliCommandName(path)} has no example`);
    for (const { line } of command.examples) {
      const own = line.split(/ [|&]|; /).find((part) => part.includes(`holdfast ${path[0]?.name}`)) ?? "";
      const [, ...rest] = words(own.slice(own.indexOf("holdfast")).replace(/\)$/, ""));
      const found = findCliCommand(rest);
      assert.equal(cliCommandName(found.path), cliCommandName(path), line);
      parseCliOptions(cliCommandName(path), command, found.rest);
    }
  }
});

test("help fits a terminal's width and describes every option", async () => {
  for (const path of visible) {
    const entry = path.at(-1);
    assert.ok(entry !== undefined && "load" in entry);
    const command = await entry.load();
    for (const spec of Object.values(command.options)) assert.ok(spec.help.length > 0);
    const lines = commandHelp(cliCommandName(path), entry.summary, command, noColor);
    const [long] = lines.filter((line) => line.length > 100 && !line.startsWith("  holdfast"));
    assert.equal(long, undefined, `${cliCommandName(path)}: ${long}`);
  }
});

test("the documentation lists every error code of the CLI", () => {
  const read = (path: string) => readFileSync(new URL(path, import.meta.url), "utf8");
  const [reference, catalog] = [read("../../../docs/reference/cli.md"), read("../../../docs/errors.md")];
  const missing = globSync("**/*.ts", { cwd: import.meta.dirname })
    .filter((path) => !path.endsWith(".test.ts"))
    .flatMap((path) => Array.from(read(path).matchAll(/new CliError\(\s*"([^"]+)"/g), ([, code]) => code))
    .filter((code) => !reference.includes(`\n| \`${code}\` |`) && !catalog.includes(`# ${code}\n`));
  assert.deepEqual(missing, [], 'docs/reference/cli.md has no row for these codes under "Error codes"');
});

/** Returns a command's arguments and options, without the options that the reference describes once for all commands. */
function synopsis({ args, options }: CliCommand): string[] {
  const hasFilters = Object.keys(callFilterFlags).every((name) => name in options);
  const common = { ...mutationFlags, ...yesFlag, ...(hasFilters ? callFilterFlags : {}) };
  return [
    ...args.map(({ name, many, optional }) => {
      const text = name.toUpperCase() + (many === true ? "…" : "");
      return optional === true ? `[${text}]` : text;
    }),
    ...(hasFilters ? ["[FILTERS]"] : []),
    ...Object.keys(options).flatMap((name) => (name in common ? [] : `[--${name}]`)),
  ];
}

test("docs/reference/cli.md matches the command table", async () => {
  const actions = CALL_ACTION_NAMES.map((action) => `invocations ${action}`);
  const rows = ["| Command | Description |", "|---|---|"];
  for (const path of visible) {
    if (actions.includes(cliCommandName(path))) continue;
    const entry = path.at(-1);
    assert.ok(entry !== undefined && "load" in entry);
    const usage = [cliCommandName(path), ...synopsis(await entry.load())].join(" ");
    rows.push(`| \`${usage}\` | ${capitalize(entry.summary)}. |`);
  }
  assertGenerated("docs/reference/cli.md", rows.join("\n"), "commands");
});

test("the documentation names every command and every exit code", () => {
  const text = readFileSync(new URL("../../../docs/reference/cli.md", import.meta.url), "utf8");
  const missing = visible.map(cliCommandName).filter((name) => !text.includes(`\`${name}`));
  assert.deepEqual(
    missing,
    [],
    "docs/reference/cli.md has no row for these commands, which begins with | `command …` |",
  );
  const options = Object.keys(callFilterFlags).filter((name) => !text.includes(`--${name}`));
  assert.deepEqual(
    options,
    [],
    'docs/reference/cli.md does not name these filters under "Select invocations"',
  );
  for (const [name, code] of Object.entries(ExitCode)) {
    assert.match(text, new RegExp(`^\\| ${code} \\|`, "m"), `exit code ${code}, ${name}`);
  }
});

test("options may come before the command", () => {
  const { path, rest } = findCliCommand(["--json", "--admin-url", "http://x", "deployments", "list", "-y"]);
  assert.equal(cliCommandName(path), "deployments list");
  assert.deepEqual(rest, ["--json", "--admin-url", "http://x", "-y"]);
});

test("arguments after a command belong to it, even if they match a command name", () => {
  const { path, rest } = findCliCommand(["call", "list", "help"]);
  assert.equal(cliCommandName(path), "call");
  assert.deepEqual(rest, ["list", "help"]);
});
