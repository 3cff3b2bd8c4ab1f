import assert from "node:assert/strict";
import { test } from "node:test";

import { CliError } from "./cli-error.ts";
import { defineCommand, type CliCommand } from "./command.ts";
import { toErrorReport } from "./error-report.ts";
import { parseCliOptions } from "./parse-options.ts";

const sample: CliCommand = defineCommand({
  args: [
    { name: "target", help: "what to call" },
    { name: "input", help: "JSON", optional: true },
  ],
  options: {
    delay: { type: "string", value: "DURATION", help: "start later" },
    header: { type: "string", value: "NAME:VALUE", multiple: true, help: "send this header" },
    force: { type: "boolean", short: "f", help: "replace" },
  },
  examples: [],
  async run() {},
});

function rejection(...words: readonly string[]): {
  readonly message: string;
  readonly hint: string | undefined;
} {
  try {
    parseCliOptions("sample", sample, words);
  } catch (error) {
    assert.ok(error instanceof CliError);
    const { message, hint, exitCode } = toErrorReport(error);
    assert.equal(exitCode, 2);
    return { message, hint };
  }
  assert.fail(`"${words.join(" ")}" was accepted`);
}

test("flags, values, lists and arguments may appear in any order", () => {
  const { options, args } = parseCliOptions("sample", sample, [
    "--header",
    "a: b",
    "svc/handler",
    "-f",
    "--delay=3d",
    "--header=c: d",
    "{}",
  ]);
  assert.deepEqual(args, ["svc/handler", "{}"]);
  assert.deepEqual(options["header"], ["a: b", "c: d"]);
  assert.equal(options["delay"], "3d");
  assert.equal(options["force"], true);
  assert.equal(options["json"], false);
});

test("omitted options are false, empty or undefined", () => {
  const { options } = parseCliOptions("sample", sample, ["x"]);
  assert.deepEqual(
    { ...options },
    {
      json: false,
      help: false,
      "no-color": false,
      delay: undefined,
      header: [],
      force: false,
    },
  );
});

test("everything after -- is an argument, and so is a single hyphen", () => {
  assert.deepEqual(parseCliOptions("sample", sample, ["x", "--", "-5"]).args, ["x", "-5"]);
  assert.deepEqual(parseCliOptions("sample", sample, ["x", "-"]).args, ["x", "-"]);
});

test("an unknown option gets the closest option as a suggestion", () => {
  assert.deepEqual(rejection("x", "--dely", "3d"), {
    message: "Unknown option --dely",
    hint: 'Did you mean "--delay"?',
  });
  assert.match(rejection("x", "--wholly-different").hint ?? "", /--help/);
  assert.match(rejection("x", "-5").hint ?? "", /^Put -- before/);
  assert.match(rejection("x", "--constructor").message, /Unknown option --constructor/);
});

test("the next option is not taken as a missing value", () => {
  assert.match(rejection("x", "--delay").message, /--delay requires a value/);
  assert.match(rejection("x", "--delay", "--force").hint ?? "", /--delay=--force/);
  assert.match(rejection("x", "--delay=").message, /--delay requires a value/);
  assert.match(rejection("x", "--force=yes").message, /--force does not take a value/);
});

test("missing and extra arguments are named", () => {
  assert.match(rejection().message, /requires <target>: what to call/);
  assert.match(rejection("x", '{"a":', "1}").message, /Unexpected argument "1}"/);
  assert.match(rejection("x", "y", "z").hint ?? "", /Quote/);
});

test("with --help nothing else is checked", () => {
  assert.equal(parseCliOptions("sample", sample, ["--nonsense", "--help"]).options["help"], true);
  assert.equal(parseCliOptions("sample", sample, ["-h"]).options["help"], true);
});

test("an alias sets its option, unless the command has another option with that name", () => {
  const parse = (options, ...words) =>
    parseCliOptions("sample", { ...sample, args: [], options }, words).options;
  const because = { type: "string", value: "TEXT", alias: "reason", help: "" };
  assert.equal(parse({ because }, "--reason", "outage").because, "outage");
  assert.equal(parse({ because }, "--because=outage").because, "outage");
  const both = parse({ because, reason: { type: "string", value: "KIND", help: "" } }, "--reason", "timer");
  assert.deepEqual([both.because, both.reason], [undefined, "timer"]);
});
