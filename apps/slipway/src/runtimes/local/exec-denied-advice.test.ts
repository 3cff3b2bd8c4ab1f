import assert from "node:assert/strict";
import { it } from "node:test";

import { fileCapabilityAdvice } from "./exec-denied-advice.ts";

it("advises removing file capabilities in a container, without mentioning the patch", () => {
  for (const output of [
    "exec /httpd: operation not permitted",
    "sh: exec: line 1: /httpd: Operation not permitted",
  ])
    assert.match(fileCapabilityAdvice(output, "container"), /setcap -r FILE.*without them$/);
  assert.equal(fileCapabilityAdvice("chown /data: operation not permitted", "container"), "");
});
