import assert from "node:assert/strict";
import { it } from "node:test";

import { closestKnownName } from "./closest-name.ts";

it("suggests the closest name for a typo, and nothing for an unrelated word", () => {
  const known = ["port", "status", "start", "rollback"];
  const typed = ["prot", "STATUS", "stat", "rolbak", "statu", "deploy", ""];
  assert.deepEqual(
    typed.map((word) => closestKnownName(word, known)),
    ["port", "status", "start", "rollback", "status", undefined, undefined],
  );
});
