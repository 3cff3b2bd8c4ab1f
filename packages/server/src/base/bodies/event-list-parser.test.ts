import assert from "node:assert/strict";
import { test } from "node:test";

import { parseEventList } from "./event-list-parser.ts";

function parse(text: string) {
  return parseEventList(Buffer.from(text), {
    contentType: "application/json",
    depthMax: 64,
    scope: undefined,
  });
}

test("a list of events is counted before it is parsed", () => {
  const events = Array.from({ length: 100 }, () => ({ name: "a", key: '\\"]},,', payload: [1, 2] }));
  assert.equal(parse(JSON.stringify({ events })).length, 100);
  // The parser would report the missing end.
  assert.throws(() => parse(`{"events":[${"{},".repeat(100)}`), {
    code: "event-invalid",
    message: /limit is 100/,
  });
});
