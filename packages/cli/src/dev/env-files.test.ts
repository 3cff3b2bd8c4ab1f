import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";

import { TemporaryDirectory } from "@holdfast/testkit";

import { withEnvFiles } from "./env-files.ts";

test("a later file overrides an earlier one, the environment overrides both, and a missing file is skipped", () => {
  using directory = new TemporaryDirectory();
  writeFileSync(directory.file("first"), "A=first\nB=first\nC=first");
  writeFileSync(directory.file("second"), "B=second\nC=second");
  const files = ["first", "missing", "second"].map((name) => directory.file(name));
  assert.deepEqual(withEnvFiles({ C: "" }, files, assert.fail), { A: "first", B: "second", C: "" });
});

for (const encoding of ["utf8", "utf16le"] as const)
  test(`a ${encoding} file can have a byte order mark, CRLF, quotes, comments and export`, () => {
    using directory = new TemporaryDirectory();
    const file = directory.file(".env");
    writeFileSync(file, `\uFEFFA=é\r\n# B=1\r\nexport C="x # y" # z\r\nD='1\r\n2'\r\n`, encoding);
    assert.deepEqual(withEnvFiles({}, [file], assert.fail), { A: "é", C: "x # y", D: "1\n2" });
  });

test("a directory and a binary file are ignored with a warning", () => {
  using directory = new TemporaryDirectory();
  writeFileSync(directory.file("encrypted"), "A=\0");
  const warnings: string[] = [];
  const files = [directory.path, directory.file("encrypted")];
  assert.deepEqual(
    withEnvFiles({}, files, (message) => warnings.push(message)),
    {},
  );
  assert.match(warnings.join("\n"), /EISDIR.*\n.*encrypted is ignored.*not a text file/);
});

function read(content: string | Buffer) {
  using directory = new TemporaryDirectory();
  writeFileSync(directory.file(".env"), content);
  const warnings: string[] = [];
  const variables = withEnvFiles({}, [directory.file(".env")], (message) => warnings.push(message));
  return { variables, warnings };
}

test("trailing spaces, CR line endings and big-endian UTF-16 do not change the variables", () => {
  for (const content of ["A= \nB=a$b", "A=\rB=a$b", Buffer.from("\uFEFFA=\nB=a$b", "utf16le").swap16()])
    assert.deepEqual(read(content), { variables: { A: "", B: "a$b" }, warnings: [] });
});

test("references, invalid lines and invalid characters cause a warning that omits the value", () => {
  for (const [content, expected] of [
    [`B=secret\${A:-1}`, /^B .*not expanded/],
    ["B=secret$A\nA=1", /^B .*not expanded/],
    ["B=secret\\$", /^B .*not expanded/],
    ["A=1\nB: secret", /\.env:2: .*NAME=value/],
    ["set B=secret", /\.env:1: .*NAME=value/],
    [Buffer.from("B=secreté", "latin1"), /^B .*UTF-8/],
  ] as const) {
    const text = read(content).warnings.join("\n");
    assert.match(text, expected);
    assert.doesNotMatch(text, /secret/);
  }
});
