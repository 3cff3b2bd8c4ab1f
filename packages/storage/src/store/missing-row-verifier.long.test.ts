import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { temporaryDirectory } from "@holdfast/testkit";

import { put } from "./checkpoint-store.contract.ts";
import { StoreCorruptError } from "./checkpoint-store.ts";
import { SqliteStore } from "./sqlite-store.ts";

const KEYS = Array.from({ length: 12 }, (_, index) => `key-${10 + index}-${"x".repeat(500)}`);
const NAMES = {
  status: "ready",
  service: "s",
  handler: "h",
  key: "",
  deployment: "",
  result: "",
  reason: "",
};
const COLUMNS = { ...NAMES, createdAt: 1, modifiedAt: 1, size: 1 };

function passesOrReportsDamage(check: () => void): void {
  try {
    check();
  } catch (error) {
    if (!(error instanceof StoreCorruptError)) throw error;
  }
}

for (const table of ["objects", "promises", "invocations"] as const)
  test(`a damaged key in ${table} hides no row from a lookup or a scan`, async (t) => {
    const source = temporaryDirectory(t);
    {
      await using store = await SqliteStore.open({ dir: source });
      await store.commit(
        KEYS.map((key) => ({
          ...put(table, key, "value"),
          ...(table === "invocations" && { columns: COLUMNS }),
        })),
        1,
      );
    }
    const intact = readFileSync(join(source, "checkpoint.db"), "latin1");
    t.mock.timers.enable({ apis: ["setTimeout"] });
    for (const { index } of intact.matchAll(/key-\d\d/g))
      for (const letter of ["a", "z"]) {
        const dir = temporaryDirectory(t);
        writeFileSync(
          join(dir, "checkpoint.db"),
          intact.slice(0, index) + letter + intact.slice(index + 1),
          "latin1",
        );
        await using store = await SqliteStore.open({ dir, checkedBytesMax: 0 });
        // The key filter finishes loading between the rounds, and must not bypass the check.
        for (const _ of [1, 2])
          for (const [position, key] of KEYS.entries()) {
            passesOrReportsDamage(() => assert.ok(store.get(table, key)));
            passesOrReportsDamage(() =>
              assert.equal(store.scan(table, key, "l", 99).length, KEYS.length - position),
            );
            t.mock.timers.tick(10);
          }
      }
  });
