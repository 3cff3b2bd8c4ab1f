import assert from "node:assert/strict";
import { join } from "node:path";
import { it } from "node:test";

import { harnessSuite } from "../harness/suite.contract.ts";
import { TYPESCRIPT_HARNESS as program } from "../languages.ts";

harnessSuite(
  program,
  (directory) => [process.execPath, join(directory, "harness.mjs")],
  (results) => {
    it("reads and writes the state of objects", () => {
      // The values alternate between state that the test read and results that a handler computed from state that the test
      // set.
      assert.deepEqual(results()["state"], [null, 42, 42, 2, { total: 2, note: "changed" }]);
    });

    it("starts a custom container that is configured with Restate's settings", () => {
      assert.equal(results()["attemptOfOwnContainer"], 3);
    });
  },
);
