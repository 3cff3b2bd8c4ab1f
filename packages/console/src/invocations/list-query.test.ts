import assert from "node:assert/strict";
import { test } from "node:test";

import {
  toListApiPath,
  validateFilter,
  toListCliArgs,
  toListOptions,
  readListQuery,
  writeListQuery,
} from "./list-query.ts";

const NOW = Date.parse("2030-01-02T00:00:00Z");

test("a URL query round-trips, without its unknown parameters", () => {
  const query = { status: "paused,queued", createdAfter: "24h", sort: "duration", order: "asc", cursor: "c" };
  const list = readListQuery({ ...query, unknown: "x" });
  assert.deepEqual(writeListQuery(list), query);
  assert.deepEqual(toListOptions(list, NOW), {
    ...query,
    status: ["paused", "queued"],
    createdAfter: "2030-01-01T00:00:00.000Z",
  });
  const { sort, order } = readListQuery({ sort: "colour", order: "up" });
  assert.deepEqual([sort, order], ["created", "desc"]);
});

test("a filter reports why its value is invalid", () => {
  assert.equal(validateFilter("service", "", NOW), "Enter a value.");
  assert.match(validateFilter("createdAfter", "soon", NOW) ?? "", /"soon" is not a valid time/);
  assert.match(validateFilter("longerThan", "long", NOW) ?? "", /"long" is not a valid duration/);
  for (const [name, value] of [
    ["createdBefore", "2h"],
    ["createdBefore", "2030-01-01"],
    ["longerThan", "5s"],
  ] as const)
    assert.equal(validateFilter(name, value, NOW), undefined, value);
});

test("the equivalent command uses the CLI's option names, and is omitted if the CLI would reject it", () => {
  const words = (query: Readonly<Record<string, string>>) => toListCliArgs(readListQuery(query))?.slice(2);
  assert.deepEqual(words({ createdAfter: "2h", sort: "duration" }), ["--after", "2h", "--sort", "duration"]);
  assert.deepEqual(words({ key: "-x" }), ["--key=-x"]);
  assert.deepEqual(words({ idPrefix: "inv_1a" }), ["inv_1a"]);
  assert.equal(words({ idPrefix: "inv_1a", service: "shop" }), undefined);
});

test("the admin API path has absolute times and percent-encoded strings", () => {
  const list = readListQuery({ key: "a&b", createdAfter: "24h", order: "asc" });
  assert.equal(
    toListApiPath(list, NOW),
    "/invocations?key=a%26b&createdAfter=2030-01-01T00%3A00%3A00.000Z&order=asc",
  );
});
