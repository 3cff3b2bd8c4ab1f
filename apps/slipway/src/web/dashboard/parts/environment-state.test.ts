import assert from "node:assert/strict";
import { it } from "node:test";

import { lifeOf } from "./environment-state.ts";

it("an environment without instances is sleeping, unless it has stopped unexpectedly", () => {
  const idle = { live: {}, instances: { all: 0, healthy: 0 } };
  assert.equal(lifeOf(idle).word, "Sleeping");
  assert.equal(lifeOf({ ...idle, isStoppedUnexpectedly: true }).word, "Stopped unexpectedly");
});
