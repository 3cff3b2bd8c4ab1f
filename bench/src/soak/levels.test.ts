import assert from "node:assert/strict";
import { test } from "node:test";

import { levelOf } from "./levels.ts";

test("a resource that rises and falls is level, and one that keeps growing is not", () => {
  assert.deepEqual(levelOf([1, 50, 100, 60, 40, 105]), { peaks: [50, 100, 105], isLevel: true });
  assert.deepEqual(levelOf([100, 110, 120, 130, 140, 150]), { peaks: [110, 130, 150], isLevel: false });
});
