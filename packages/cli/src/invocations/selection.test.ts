import assert from "node:assert/strict";
import { test } from "node:test";

import type { ServiceInfo } from "@holdfast/protocol";

import { CliError } from "../cli-error.ts";
import { parseFilterFlags, type CliFilterValues } from "./filter-options.ts";
import { invocationFilterForTarget } from "./selection.ts";

const NOW = Date.parse("2030-01-01T00:00:00Z");

function service(kind: ServiceInfo["kind"], ...handlers: readonly string[]): ServiceInfo {
  return { name: "counter", kind, handlers: handlers.map((name) => ({ name })) } as unknown as ServiceInfo;
}

const none: CliFilterValues = {
  service: undefined,
  handler: undefined,
  key: undefined,
  scope: undefined,
  status: [],
  reason: [],
  deployment: undefined,
  result: undefined,
  before: undefined,
  after: undefined,
  "idempotency-key": undefined,
  failure: undefined,
};

test("an object's address contains a key, a handler or both", () => {
  const object = service("object", "add", "get");
  assert.deepEqual(invocationFilterForTarget(object, ["add"]), { service: "counter", handler: "add" });
  assert.deepEqual(invocationFilterForTarget(object, ["visits"]), { service: "counter", key: "visits" });
  assert.deepEqual(invocationFilterForTarget(object, ["visits", "add"]), {
    service: "counter",
    key: "visits",
    handler: "add",
  });
  assert.deepEqual(invocationFilterForTarget(object, ["a", "b", "add"]), {
    service: "counter",
    key: "a/b",
    handler: "add",
  });
  assert.deepEqual(invocationFilterForTarget(object, ["a", "b"]), { service: "counter", key: "a/b" });
});

test("a plain service's address contains only a handler", () => {
  assert.deepEqual(invocationFilterForTarget(service("service", "greet"), ["greet"]), {
    service: "counter",
    handler: "greet",
  });
  assert.throws(
    () => invocationFilterForTarget(service("service", "greet"), ["gret"]),
    /has no handler "gret"/,
  );
  assert.throws(() => invocationFilterForTarget(service("service", "greet"), ["key", "greet"]), /no handler/);
});

test("statuses can be comma-separated or repeated", () => {
  const { status } = parseFilterFlags({ ...none, status: ["paused,queued", "running"] }, NOW);
  assert.deepEqual(status, ["paused", "queued", "running"]);
  assert.throws(() => parseFilterFlags({ ...none, status: ["pausd"] }, NOW), /not a status/);
  assert.deepEqual(parseFilterFlags({ ...none, reason: ["decision, key"] }, NOW), {
    reason: ["decision", "key"],
  });
  assert.throws(() => parseFilterFlags({ ...none, reason: ["lock"] }, NOW), /"lock" is not a reason/);
});

test("a duration is relative to now, and a timestamp is used as is", () => {
  const filter = parseFilterFlags({ ...none, after: "2h", before: "2029-12-31T23:30:00Z" }, NOW);
  assert.equal(filter.createdAfter, "2029-12-31T22:00:00.000Z");
  assert.equal(filter.createdBefore, "2029-12-31T23:30:00.000Z");
  assert.throws(
    () => parseFilterFlags({ ...none, before: "yesterday" }, NOW),
    /not a valid time or duration/,
  );
  assert.throws(() => parseFilterFlags({ ...none, result: "ok" }, NOW), /not a valid result/);
});

test("a duration beyond the range of Date is rejected as a usage error", () => {
  assert.throws(() => parseFilterFlags({ ...none, before: "14500000w" }, NOW), CliError);
  assert.throws(() => parseFilterFlags({ ...none, after: "9007199254740991ms" }, NOW), CliError);
});
