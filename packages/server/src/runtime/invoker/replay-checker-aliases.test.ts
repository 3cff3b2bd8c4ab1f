import assert from "node:assert/strict";
import { it } from "node:test";

import { ReplayChecker } from "./replay-checker.ts";

it("keeps the released methods of the result of Engine.trialsOn", async () => {
  const checker = new ReplayChecker(undefined, { after: () => () => {}, soon: setImmediate });
  await checker.room();
  assert.deepEqual(await checker.judge({}, []), await checker.check({}, []));
  checker.close();
});
