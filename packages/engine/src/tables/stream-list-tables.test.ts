import assert from "node:assert/strict";
import { test } from "node:test";

import { isStreamKey, streamKey } from "./stream-list-tables.ts";

test("a key matches only the name and scope that it was built from", () => {
  const names = ["a", "b", "ab", "a/b", "/b", "b/b", "a/a/b"];
  const streams = ["", "a", "b", "ab"].flatMap((scope) => names.map((name) => ({ name, scope })));
  for (const stream of streams)
    assert.deepEqual(
      streams.filter(({ name, scope }) => isStreamKey(streamKey(stream), name, scope)),
      [stream],
    );
});
