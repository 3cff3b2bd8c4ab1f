import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { parseEnvFile } from "./env-file.ts";
import { decodeText } from "./text-decoding.ts";

const KEY = "-----BEGIN PRIVATE KEY-----\nhush+/\nhush==\n-----END PRIVATE KEY-----";
const ACCOUNT = JSON.stringify({ key: `${KEY}\n`, note: "it's #1 }" }, undefined, 2);
const COMPACT = JSON.stringify(JSON.parse(ACCOUNT));

/** Pairs of the text after "A=" and the expected value. */
const VALUES = [
  ["", ""],
  [" # nothing", ""],
  [" two words # why", "two words"],
  ["pa#ss=word", "pa#ss=word"],
  ["#fff", "#fff"],
  ["{open", "{open"],
  ["[1] and more", "[1] and more"],
  ["it's", "it's"],
  ["Grüße 5 € “so”", "Grüße 5 € “so”"],
  ['" a # b " # why', " a # b "],
  [String.raw`"say \"a\\b\"\nagain\d"`, 'say "a\\b"\nagain\\d'],
  [String.raw`'a\n"b"\'`, String.raw`a\n"b"` + "\\"],
  ["`a'b\"`", "a'b\""],
  ['"C:\\new\\reports\\"', "C:\\new\\reports\\"],
  [String.raw`"C:\\new"`, "C:\\new"],
  [String.raw`"\\server\new"`, String.raw`\\server\new`],
  [KEY, KEY],
  [`${KEY}\n${KEY}`, `${KEY}\n${KEY}`],
  [`"${KEY}\n"`, `${KEY}\n`],
  [JSON.stringify(KEY), KEY],
  [ACCOUNT, ACCOUNT],
  [`'${ACCOUNT}'`, ACCOUNT],
  [`"${ACCOUNT}"`, ACCOUNT],
  [JSON.stringify(ACCOUNT), ACCOUNT],
  [`"${COMPACT.replaceAll('"', '\\"')}"`, COMPACT],
] as const;

const wide = (text: string) => Buffer.from(text, "utf16le");
const WINDOWS = { "€": "\x80", "“": "\x93", "”": "\x94" };
const ENCODINGS = [
  (text: string) => Buffer.from(text),
  (text: string) => Buffer.from(`\uFEFF${text}\x1A`),
  wide,
  (text: string) => wide(`\uFEFF${text}`),
  (text: string) => wide(text).swap16(),
  (text: string) => wide(`\uFEFF${text}`).swap16(),
  (text: string) =>
    Buffer.from(
      text.replaceAll(/[€“”]/g, (sign) => WINDOWS[sign]),
      "latin1",
    ),
];

describe("a .env file", () => {
  it("yields each value intact, with any encoding and line ending", () => {
    for (const [written, value] of VALUES)
      for (const end of ["\n", "\r\n", "\r", "\r\r\n"])
        for (const encode of ENCODINGS) {
          const bytes = encode(`# top\nB=0\n\n export A =${written}\nB="2"`.replaceAll("\n", end));
          assert.deepEqual(Object.fromEntries(parseEnvFile(decodeText(bytes).text)), { A: value, B: "2" });
        }
  });

  it("is decoded line by line if it mixes encodings", () => {
    const bytes = Buffer.concat([Buffer.from("\uFEFFA=ä\n"), Buffer.from("B=ö", "latin1")]);
    assert.deepEqual(decodeText(bytes), { text: "A=ä\nB=ö", guessedLine: 2 });
  });

  it("is read in full if PowerShell has appended lines", () => {
    const parts = [Buffer.from("A=ä"), wide("B=上 €\r\nC=3\r\n"), Buffer.from("D=4\n"), wide("\uFEFFE=5\n")];
    assert.deepEqual(decodeText(Buffer.concat(parts)), { text: "A=ä\nB=上 €\r\nC=3\r\nD=4\nE=5\n" });
  });

  it("is rejected with the line number and cause, without quoting its text", () => {
    for (const [written, cause] of [
      ['A="hush', /never closed/],
      ['A="hush\nB="hush"', /closing quote on line 3/],
      ["A='hush'hush'", /closing quote/],
      ["A=“hush”", /typographic/],
      ['A={\n"hush": 1,\n}', /JSON/],
      ["A=-----BEGIN KEY-----\nhush==\nB=" + KEY, /no -----END line/],
      [KEY, /key without a name/],
      ["hush+/==", /invalid variable name/],
      ["A: hush", /not in the form NAME=value/],
      ["A;hush", /spreadsheet/],
      ['"A=hush,hush"', /spreadsheet/],
      ["A=hush\uFFFD", /corrupted/],
      [wide("A=hush").toString("latin1"), /PowerShell/],
    ] as const) {
      assert.throws(
        () => parseEnvFile(`FIRST=1\n${written}\n`),
        ({ message }) => message.startsWith("Line 2 ") && cause.test(message) && !message.includes("hush"),
        written,
      );
    }
  });
});
