import assert from "node:assert/strict";
import { it } from "node:test";

import { versionInfo } from "@holdfast/server";

import { BASE_DATA_FORMAT, sqlMigrations } from "./migrations.ts";

const LAST_WITHOUT_FORMAT = "0017-tree-holders";

it("every migration after release 0.6.0 waits for a data format that the engine has", () => {
  let least = BASE_DATA_FORMAT + 1;
  const names = Object.keys(sqlMigrations).toSorted();
  assert.equal(names.indexOf(LAST_WITHOUT_FORMAT), 16, "A new migration must come last.");
  for (const name of names) {
    const { format } = sqlMigrations[name];
    if (name <= LAST_WITHOUT_FORMAT) assert.equal(format, undefined, name);
    else {
      assert.ok(
        format >= least && format <= versionInfo("").storageFormat,
        `${name} needs a format from ${least} to STORE_VERSION. See "Add a format" in docs/internals/decisions/checkpoint-store.md.`,
      );
      least = format;
    }
  }
});
