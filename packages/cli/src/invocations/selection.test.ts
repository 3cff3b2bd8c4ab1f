import assert from "node:assert/strict";
import { test } from "node:test";

import type { ServiceInfo } from "@holdfast/protocol";

import { CliError } from "../cli-error.ts";
import { readFilter, type FilterValues } from "./filter-options.ts";
import { targetFilter } from "./selection.ts";

const NOW = Date.parse("2030-01-01T00:00:00Z");

function service(kind: ServiceInfo["kind"], ...handlers: readonly string[]): ServiceInfo {
  return { name: "counter", kind, handlers: handlers.map((name) => ({ name })) } as unknown as ServiceInfo;
}

const none: FilterValues = {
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
  assert.deepEqual(targetFilter(object, ["add"]), { service: "counter", handler: "add" });
  assert.deepEqual(targetFilter(object, ["visits"]), { service: "counter", key: "visits" });
  assert.deepEqual(targetFilter(object, ["visits", "add"]), {
    service: "counter",
    key: "visits",
    handler: "add",
  });
  assert.deepEqual(targetFilter(object, ["a", "b", "add"]), {
    service: "counter",
    key: "a/b",
    handler: "add",
  });
  assert.deepEqual(targetFilter(object, ["a", "b"]), { service: "counter", key: "a/b" });
});

test("a plain service's address contains only a handler", () => {
  assert.deepEqual(targetFilter(service("service", "greet"), ["greet"]), {
    service: "counter",
    handler: "greet",
  });
  assert.throws(() => targetFilter(service("service", "greet"), ["gret"]), /has no handler "gret"/);
  assert.throws(() => targetFilter(service("service", "greet"), ["key", "greet"]), /no handler/);
});

test("statuses can be comma-separated or repeated", () => {
  const { status } = readFilter({ ...none, status: ["paused,queued", "running"] }, NOW);
  assert.deepEqual(status, ["paused", "queued", "running"]);
  assert.throws(() => readFilter({ ...none, status: ["pausd"] }, NOW), /not a status/);
  assert.deepEqual(readFilter({ ...none, reason: ["decision, key"] }, NOW), { reason: ["decision", "key"] });
  assert.throws(() => readFilter({ ...none, reason: ["lock"] }, NOW), /"lock" is not a reason/);
});

test("a duration is relative to now, and a timestamp is used as is", () => {
  const filter = readFilter({ ...none, after: "2h", before: "2029-12-31T23:30:00Z" }, NOW);
  assert.equal(filter.createdAfter, "2029-12-31T22:00:00.000Z");
  assert.equal(filter.createdBefore, "2029-12-31T23:30:00.000Z");
  assert.throws(() => readFilter({ ...none, before: "yesterday" }, NOW), /not a valid time or duration/);
  assert.throws(() => readFilter({ ...none, result: "ok" }, NOW), /not a valid result/);
});

test("a duration beyond the range of Date is rejected as a usage error", () => {
  assert.throws(() => readFilter({ ...none, before: "14500000w" }, NOW), CliError);
  assert.throws(() => readFilter({ ...none, after: "9007199254740991ms" }, NOW), CliError);
});
