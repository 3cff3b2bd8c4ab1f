/** Checks every `holdfast …` command that appears in a package's source against the command table and the command's options. */
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { cliCommandTable, type CliCommandInfo } from "./command-table.ts";
import { optionAlias, globalCliFlags } from "./command.ts";

const PACKAGES = join(import.meta.dirname, "../..");
/** A command runs to the end of its string, sentence or clause, or to the next command. */
const COMMAND = /(?<![\w@/.:-])holdfast ((?:(?!holdfast |[.,;:] |[`"\n|)]).)+)/g;
/** The console specifies a command as an array of arguments. */
const WORD_LIST = /\bcli[:=] ?\{?\[([^\]]+)\]/g;

/** Matches text that is not a command: labels of keys and signatures, and sentences about the "holdfast" package. */
const NOT_A_COMMAND = /^(?:value X|signed request|channel v1|needs Node|requires Node|there$)/;

/**
 * Extracts the commands from source code. Joins strings that are concatenated across lines, and replaces interpolations with
 * X.
 */
function commandsIn(source: string): string[] {
  const text = source.replaceAll(/["`] \+\n\s*["`]/g, "").replaceAll(/\$\{(?:[^{}]|\{[^{}]*\})*\}/g, "X");
  const wordsOf = (list: string) => list.split(",").map((part) => /^\s*"([^"]*)"\s*$/.exec(part)?.[1] ?? "X");
  return [
    ...Array.from(text.matchAll(COMMAND), ([, line]) => line),
    ...Array.from(text.matchAll(WORD_LIST), ([, list]) => wordsOf(list).join(" ")),
  ];
}

async function mistakeIn(line: string): Promise<string | undefined> {
  const words = line.split(/\s+/).map((word) => word.replace(/['.,;:\\]+n?$/, ""));
  let entries: readonly CliCommandInfo[] = cliCommandTable;
  for (const [place, word] of words.entries()) {
    // A placeholder, or an option of the program itself.
    if (!/^[a-z]/.test(word) && place === 0) return undefined;
    const entry = entries.find(({ name }) => name === word) ?? entries.find(({ isDefault }) => isDefault);
    if (entry === undefined) return /^[a-z]/.test(word) ? `there is no command "${word}"` : undefined;
    if ("subcommands" in entry) {
      entries = entry.subcommands;
      continue;
    }
    const known = { ...globalCliFlags, ...(await entry.load()).options };
    const named = words.flatMap((each) => /^--([a-z][a-z-]*)(?:=|$)/.exec(each)?.[1] ?? []);
    const aliases = Object.values(known).map((spec) => optionAlias(spec, known));
    const unknown = named.find((name) => !Object.hasOwn(known, name) && !aliases.includes(name));
    return unknown === undefined ? undefined : `there is no option --${unknown}`;
  }
  return undefined;
}

test("the check detects a wrong command and a wrong option", async () => {
  const source =
    'f("See holdfast invocations failures " +\n  `--service ${name}. Or holdfast invocations retry`); cli: ["rule", x]';
  assert.deepEqual(await Promise.all(commandsIn(source).map(mistakeIn)), [
    "there is no option --service",
    'there is no command "retry"',
    'there is no command "rule"',
  ]);
});

test("every command and option mentioned in the packages' source exists", async () => {
  const files = globSync("*/src/**/*.{ts,tsx}", { cwd: PACKAGES }).filter(
    (file) => !/\.test\.|\/testing\/|^testkit/.test(file),
  );
  const mistakes = [];
  let checked = 0;
  for (const file of files) {
    for (const line of commandsIn(readFileSync(join(PACKAGES, file), "utf8"))) {
      if (NOT_A_COMMAND.test(line)) continue;
      checked += 1;
      const mistake = await mistakeIn(line);
      if (mistake !== undefined) mistakes.push(`${file}: holdfast ${line}: ${mistake}`);
    }
  }
  assert.deepEqual(mistakes, []);
  assert.ok(checked > 200, `only ${checked} commands were found`);
});
