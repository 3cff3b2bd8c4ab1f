import assert from "node:assert/strict";
import { test } from "node:test";

import { oldServerRejection } from "../endpoint/manifest.ts";
import { event, handler, inProcessEndpoint, object, service, workflow } from "../index.ts";

const idle = async () => {};
const paid = event("paid");
const manifestOf = (...services) => inProcessEndpoint(services).manifest;

test("former names are served without the subscriptions and schedules", () => {
  const deliver = handler({ on: paid, schedule: { every: "1h" }, renamedFrom: "send" }, idle);
  const { services } = manifestOf(service("notify", { renamedFrom: "mail" }, { deliver }));
  assert.deepEqual(
    services.flatMap(({ name, handlers }) =>
      handlers.map((each) => [`${name}/${each.name}`, "on" in each, "schedules" in each]),
    ),
    [
      ["notify/deliver", true, true],
      ["notify/send", false, false],
      ["mail/deliver", false, false],
      ["mail/send", false, false],
    ],
  );
});

test("a former name must be valid and unused, and must not hold state", () => {
  for (const [services, message] of [
    [[service("a", { renamedFrom: "b/c" }, { idle })], /must be the former name of the service/],
    [[service("a", { renamedFrom: "a" }, { idle })], /already uses the name "a\/idle"/],
    [
      [service("a", { renamedFrom: "b" }, { idle }), service("b", { other: idle })],
      /already uses the name "b"/,
    ],
    [
      [service("a", { idle, other: handler({ renamedFrom: "idle" }, idle) })],
      /already uses the name "a\/idle"/,
    ],
    [[object("a", { renamedFrom: "b" }, { idle })], /its state is stored under its name/],
    [[workflow("a", { renamedFrom: "b" }, idle)], /its state is stored under its name/],
  ] as const)
    assert.throws(() => manifestOf(...services), message);
});

test("an older server is rejected for renamedFrom, and causes a warning for options that it may ignore", (t) => {
  const warn = t.mock.method(console, "warn", () => {});
  const manifest = manifestOf(service("a", { b: handler({ on: paid, idempotencyHeader: "x-id" }, idle) }));
  assert.equal(oldServerRejection(manifest, "timeoutMs"), undefined);
  assert.equal(warn.mock.callCount(), 0);
  assert.equal(oldServerRejection(manifest, ""), undefined);
  assert.match(warn.mock.calls[0].arguments[0], /may ignore these handler options: on, idempotencyHeader/);
  const renamed = manifestOf(service("a", { renamedFrom: "b" }, { idle }));
  assert.match(oldServerRejection(renamed, "timeoutMs").message, /options: renamedFrom/);
});
