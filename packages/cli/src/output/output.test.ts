import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";

import { errorReportLines } from "../error-report.ts";
import { CliOutput } from "./output.ts";

const HOSTILE = "a\u001b[2J\u001b[31m\u009b\u202e\r\nError: forged";
const ESCAPED = String.raw`a\u001b[2J\u001b[31m\u009b\u202e\r\nError: forged`;

/** Returns everything that `use` writes to a terminal, on both streams. */
async function written(use: (out: CliOutput) => unknown, isTTY = true): Promise<string> {
  let text = "";
  const stream = { write: (part: string) => (text += part), isTTY, columns: 200 };
  const stdin = Object.assign(Readable.from([""]), { isTTY });
  const environment = { variables: {}, stdin, stdout: stream, stderr: stream, directory: "/", now: () => 0 };
  await use(new CliOutput(environment, { json: false, noColour: false }));
  return text;
}

test("every line of output is escaped, and only the CLI's own colors are kept", async () => {
  const red = `\u001b[31m${ESCAPED}\u001b[0m`;
  for (const method of ["print", "note", "progress", "confirm", "heading"] as const) {
    const text = await written((out) => out[method](out.paint("red", HOSTILE)));
    assert.ok(text.includes(red), `${method}: ${JSON.stringify(text)}`);
  }
  assert.ok((await written((out) => out.fields([[HOSTILE, "value"]]))).includes(ESCAPED));
  assert.equal(await written((out) => out.print("\nafter a blank line")), "\nafter a blank line\n");
});

test("JSON output has no raw control characters, and keeps its values", async () => {
  for (const method of ["document", "jsonLine"] as const) {
    const text = await written((out) => out[method]({ key: HOSTILE }));
    assert.ok(text.includes(ESCAPED));
    assert.deepEqual(JSON.parse(text), { key: HOSTILE });
  }
});

test("a message with line breaks cannot forge a line of an error", async () => {
  const failure = { error: "failed", message: "no\nHint:  run this", exitCode: 1 } as const;
  const text = await written((out) => out.error(errorReportLines(failure)));
  assert.equal(text, "Error: no\n       Hint:  run this\nCode:  failed\n");
});

test("the output of the user's program keeps only tabs and colors", async () => {
  const text = await written((out) =>
    out.printProgramLine("> ", "\u001b[33m1\t\u001b[2J\u001b]0;title\u0007"),
  );
  assert.equal(text, "> \u001b[33m1\t\\u001b[2J\\u001b]0;title\\u0007\u001b[0m\n");
});

test("CSV keeps line breaks in a pipe, and escapes them on a terminal", async () => {
  const print = (out: CliOutput): void => out.csv({ columns: ["key"], rows: [["a\nb"]] } as never);
  assert.equal(await written(print, false), 'key\n"a\nb"\n');
  assert.equal(await written(print, true), 'key\n"a\\nb"\n');
});
