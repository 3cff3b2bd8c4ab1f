/** Tests the validation of the tracing endpoint and headers. */

import assert from "node:assert/strict";
import { test } from "node:test";

import { systemClock } from "../../base/clock.ts";
import { loadConfig } from "./config.ts";
import { createSpanExporter } from "./tracing-settings.ts";

function open(endpoint: string, headers: readonly string[] = []): unknown {
  const input = { "tracing.endpoint": endpoint, "tracing.headers": headers };
  return createSpanExporter(loadConfig({ arguments: input }).values, systemClock, assert.fail);
}

test("without an endpoint there is no exporter", () => {
  assert.equal(open(""), undefined);
});

test("an invalid endpoint, or one that contains credentials, is rejected at startup", () => {
  for (const endpoint of ["collector:4317", "ftp://collector", "otlp+ftp://collector", "not a url"])
    assert.throws(() => open(endpoint), /tracing\.endpoint.*must start with/, endpoint);
  assert.throws(() => open("http://user:secret@collector:4317"), /tracing\.headers/);
});

test("an invalid header is rejected without being quoted", () => {
  for (const header of ["hunter2", "a b=hunter2", "a=hunter2\nb", "=hunter2"]) {
    assert.throws(
      () => open("http://collector:4317", ["x-ok=1", header]),
      (error: Error) =>
        /entry 2 does not have the form NAME=VALUE/.test(error.message) && !/hunter2/.test(error.message),
      header,
    );
  }
});
