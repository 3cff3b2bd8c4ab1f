import assert from "node:assert/strict";
import { it } from "node:test";

import { startsWithEntrypoint } from "./entrypoint.ts";

it("takes two absolute paths for the same program only if they are equal", () => {
  const isWrapper = (program) => startsWithEntrypoint([program, "migrate"], ["/usr/local/bin/start"]);
  assert.deepEqual(["/usr/local/bin/start", "start", "/start"].map(isWrapper), [true, true, false]);
});
