import assert from "node:assert/strict";
import { test } from "node:test";

import { tracedCalls } from "./traced-calls.ts";

test("a call that is interrupted by another thread's call is reassembled with its result", () => {
  const calls = tracedCalls(
    [
      "17 1797710000.100000 fdatasync(35</data/log/1.segment>) = 0",
      "17 1797710000.200000 fdatasync(35</data/log/1.segment> <unfinished ...>",
      '18 1797710000.300000 write(4<socket>, "HTTP/1.1 200", 12) = 12',
      "17 1797710000.400000 <... fdatasync resumed>) = -1 EIO (Input/output error) (INJECTED)",
      "17 1797710000.500000 +++ exited with 70 +++",
    ].join("\n"),
  );
  assert.deepEqual(
    calls.map(({ thread, at, name, ordinal, text }) => [thread, at, name, ordinal, text]),
    [
      ["17", 1797710000.1, "fdatasync", 1, "35</data/log/1.segment>) = 0"],
      [
        "17",
        1797710000.2,
        "fdatasync",
        2,
        "35</data/log/1.segment>) = -1 EIO (Input/output error) (INJECTED)",
      ],
      ["18", 1797710000.3, "write", 1, '4<socket>, "HTTP/1.1 200", 12) = 12'],
    ],
  );
});
