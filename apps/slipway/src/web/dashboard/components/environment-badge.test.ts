import assert from "node:assert/strict";
import { it } from "node:test";

import { environmentBadge } from "./environment-badge.ts";

it("an environment without instances is sleeping, unless it has stopped unexpectedly", () => {
  const idle = { live: {}, instances: { all: 0, healthy: 0 } };
  assert.equal(environmentBadge(idle).word, "Sleeping");
  assert.equal(environmentBadge({ ...idle, isStoppedUnexpectedly: true }).word, "Stopped unexpectedly");
});
