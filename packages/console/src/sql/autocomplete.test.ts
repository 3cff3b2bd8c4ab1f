import assert from "node:assert/strict";
import { test } from "node:test";

import { completeSql, type AutocompleteSchema } from "./autocomplete.ts";

const column = (name: string) => ({ name, meaning: "" });
const SCHEMA: AutocompleteSchema = [
  { name: "sys_invocation", columns: ["id", "status", "target", "target_service_name"].map(column) },
  { name: "sys_inbox", columns: ["service_name", "sequence_number"].map(column) },
];

/** `|` is the caret. */
function words(text: string): readonly string[] {
  const caret = text.indexOf("|");
  return completeSql(text.replace("|", ""), caret, SCHEMA).words;
}

test("suggests views after FROM, and columns of the referenced views elsewhere", () => {
  assert.deepEqual(words("SELECT * FROM sys_in|"), ["sys_invocation", "sys_inbox"]);
  assert.deepEqual(words("SELECT se| FROM sys_inbox"), ["service_name", "sequence_number"]);
  assert.deepEqual(words("SELECT name| FROM sys_invocation"), ["target_service_name"]);
  assert.deepEqual(words("SELECT i.| FROM sys_inbox i"), ["service_name", "sequence_number"]);
});

test("suggests nothing in strings or comments, for single letters, or for complete names", () => {
  for (const text of ["WHERE target = 'sta|", "-- sta|", "s|", "SELECT status| FROM sys_invocation"])
    assert.deepEqual(words(text), [], text);
  assert.deepEqual(words("WHERE target = 'a' AND sta|"), ["status"]);
});
