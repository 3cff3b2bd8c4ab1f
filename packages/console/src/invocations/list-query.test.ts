import assert from "node:assert/strict";
import { test } from "node:test";

import {
  toInvocationListApiPath,
  validateCallFilter,
  callListCliArgs,
  toCallListOptions,
  readInvocationListQuery,
  callListUrlQuery,
} from "./list-query.ts";

const NOW = Date.parse("2030-01-02T00:00:00Z");

test("a URL query round-trips, without its unknown parameters", () => {
  const query = { status: "paused,queued", createdAfter: "24h", sort: "duration", order: "asc", cursor: "c" };
  const list = readInvocationListQuery({ ...query, unknown: "x" });
  assert.deepEqual(callListUrlQuery(list), query);
  assert.deepEqual(toCallListOptions(list, NOW), {
    ...query,
    status: ["paused", "queued"],
    createdAfter: "2030-01-01T00:00:00.000Z",
  });
  const { sort, order } = readInvocationListQuery({ sort: "colour", order: "up" });
  assert.deepEqual([sort, order], ["created", "desc"]);
});

test("a filter reports why its value is invalid", () => {
  assert.equal(validateCallFilter("service", "", NOW), "Enter a value.");
  assert.match(validateCallFilter("createdAfter", "soon", NOW) ?? "", /"soon" is not a valid time/);
  assert.match(validateCallFilter("longerThan", "long", NOW) ?? "", /"long" is not a valid duration/);
  for (const [name, value] of [
    ["createdBefore", "2h"],
    ["createdBefore", "2030-01-01"],
    ["longerThan", "5s"],
  ] as const)
    assert.equal(validateCallFilter(name, value, NOW), undefined, value);
});

test("the equivalent command uses the CLI's option names, and is omitted if the CLI would reject it", () => {
  const words = (query: Readonly<Record<string, string>>) =>
    callListCliArgs(readInvocationListQuery(query))?.slice(2);
  assert.deepEqual(words({ createdAfter: "2h", sort: "duration" }), ["--after", "2h", "--sort", "duration"]);
  assert.deepEqual(words({ key: "-x" }), ["--key=-x"]);
  assert.deepEqual(words({ idPrefix: "inv_1a" }), ["inv_1a"]);
  assert.equal(words({ idPrefix: "inv_1a", service: "shop" }), undefined);
});

test("the admin API path has absolute times and percent-encoded strings", () => {
  const list = readInvocationListQuery({ key: "a&b", createdAfter: "24h", order: "asc" });
  assert.equal(
    toInvocationListApiPath(list, NOW),
    "/invocations?key=a%26b&createdAfter=2030-01-01T00%3A00%3A00.000Z&order=asc",
  );
});
