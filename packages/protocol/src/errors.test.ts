import assert from "node:assert/strict";
import { test } from "node:test";

import { assertGenerated } from "@holdfast/testkit";

import { errorCatalogue, type ErrorCatalogueEntry } from "./error-catalogue.ts";
import { HoldfastError, isErrorCode, toErrorBody } from "./errors.ts";
import { errorDocumentation } from "./testing/error-documentation.ts";

const entries: ReadonlyArray<readonly [string, ErrorCatalogueEntry]> = Object.entries(errorCatalogue);

test("docs/errors.md matches the catalog", () => {
  assertGenerated("docs/errors.md", errorDocumentation());
});

test("every entry follows the style rules", () => {
  for (const [code, { hint, message, source, status }] of entries) {
    assert.match(code, /^[a-z]+(-[a-z]+)*$/, code);
    assert.ok(status >= 400 && status <= 599, code);
    assert.match(message, /^["{A-Z]/, code);
    assert.doesNotMatch(message, /\.$/, code);
    assert.match(hint, /^[A-Za-z].*[.>]$/, code);
    // An error that the caller can fix must not have a 5xx status.
    const serverFaults = [
      "not-ready",
      "paused",
      "passive",
      "shutting-down",
      "outcome-unknown",
      "partition-unavailable",
      "partitions-unsupported",
      "disk-full",
      "internal-error",
      "document-unreadable",
      "authentication-unavailable",
      "verification-unavailable",
      "query-failed",
      "query-unavailable",
      "backup-unavailable",
      "membership-unavailable",
    ];
    if (source !== "invocation" && status >= 500) assert.ok(serverFaults.includes(code), code);
  }
});

test("an error substitutes its details into the message and keeps them", () => {
  const cause = new Error("socket");
  const error = new HoldfastError("handler-not-found", { service: "Greeter", handler: "greet" }, { cause });
  assert.equal(error.message, 'Service "Greeter" has no handler "greet"');
  assert.equal(error.code, "handler-not-found");
  assert.equal(error.status, 404);
  assert.equal(error.cause, cause);
  assert.deepEqual(error.details, { service: "Greeter", handler: "greet" });
});

test("a missing detail is shown as ?, and a detail that looks like a placeholder is not expanded", () => {
  assert.equal(new HoldfastError("service-not-found").message, 'Service "?" is not registered');
  const error = new HoldfastError("handler-not-found", { service: "{handler}", handler: "$&" });
  assert.equal(error.message, 'Service "{handler}" has no handler "$&"');
});

test("a problem document has everything a caller needs", () => {
  const problem = toErrorBody(new HoldfastError("service-not-found", { service: "Greeter" }));
  assert.equal(problem.message, 'Service "Greeter" is not registered');
  assert.deepEqual(problem.details, { service: "Greeter" });
  assert.equal(problem.source, "ingress");
  assert.match(JSON.stringify(problem), /docs\/errors\.md#service-not-found/);
  assert.ok(!("details" in toErrorBody(new HoldfastError("shutting-down"))));
});

test("isErrorCode() accepts only the codes in the catalog", () => {
  assert.ok(isErrorCode("service-not-found"));
  assert.ok(!isErrorCode("toString"));
  assert.ok(!isErrorCode("__proto__"));
});
