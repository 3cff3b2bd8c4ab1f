/** Requires a decision about every place that can store data: the erasure search reads it, or it is exempt. */
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { STORE_SCHEMA_SQL } from "@holdfast/storage/internals";

import { findLocation } from "./locations.ts";

const PACKAGES = join(import.meta.dirname, "../../../..");
/** A string that starts with a word and a slash, or the value of a constant that is named like a key. */
const ROW_KEY =
  /["`]([a-z][a-z-]*\/[a-z/-]*)["`$]|const \w*(?:KEY|PREFIX|DOCUMENT|BUCKET|ROOT) = "([a-z][a-z-]+)"/g;
const COMMENT = /\/\*.*?\*\/|^\s*\/\/.*?$/gms;
/** Media types, and the names of documents below `kafka/progress/`. */
const OTHER_STRING = /^(application|text)\/|^(start|newest)$/;

/** Returns the row keys in the product files whose code matches `storesRows`. */
function rowKeysIn(files: string, storesRows: RegExp): string[] {
  return globSync(files, { cwd: PACKAGES })
    .filter((file) => !/\.test\.ts$|\btesting\b/.test(file))
    .map((file) => readFileSync(join(PACKAGES, file), "utf8").replace(COMMENT, ""))
    .filter((code) => storesRows.test(code))
    .flatMap((code) => Array.from(code.matchAll(ROW_KEY), ([, path, name]) => path ?? name ?? ""))
    .filter((key) => !OTHER_STRING.test(key));
}

function assertListed(names: readonly string[], example: string, find: (name: string) => unknown): void {
  assert.ok(names.includes(example), `the scan did not find ${example}`);
  const unlisted = names.filter((name) => find(name) === undefined);
  assert.deepEqual(unlisted, [], `add to sql/retained-data/locations.ts: ${unlisted.join(", ")}`);
}

test("every table of the store is searched or exempt", () => {
  const tables = Array.from(STORE_SCHEMA_SQL.matchAll(/CREATE TABLE (\w+)/g), ([, name = ""]) => name);
  assertListed(
    tables.filter((name) => name !== "meta"),
    "objects",
    (name) => findLocation(name, ""),
  );
});

test("every key prefix of the state machine is searched or exempt", () => {
  const keys = rowKeysIn("engine/src/tables/*.ts", /Table/).filter((key) => key !== "documents/");
  assertListed(keys, "batches/", (key) => findLocation("meta", key));
});

test("every document of the server is searched or exempt", () => {
  const keys = rowKeysIn(
    "server/src/**/*.ts",
    /DocumentCodec|DocumentChange|documentRowKey|(read|list|submit)Documents?\b/,
  );
  assertListed(keys, "job-plans/", (key) => findLocation("meta", `documents/${key}`));
});
