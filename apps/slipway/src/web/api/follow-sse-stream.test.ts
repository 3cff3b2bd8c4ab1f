import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as settle } from "node:timers/promises";

import { followSseStream } from "./follow-sse-stream.ts";

test("a stream that is waiting to reconnect ends immediately when it is aborted", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const stop = new AbortController();
  const next = followSseStream(() => Promise.reject(new TypeError("no connection")), stop).next();
  await settle();
  stop.abort();
  assert.deepEqual(await Promise.race([next, settle("it still waits")]), { done: true, value: undefined });
});
