/** Tests the variables that test harnesses pass to the server, and when the server honors them. */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { describe, it } from "node:test";

import { loadConfig } from "./config.ts";

const HEEDED = { "restate.environment": "on" };

describe("variables of Restate's test harnesses", () => {
  const environment = {
    RESTATE_BASE_DIR: "/restate-data",
    RESTATE_INGRESS__BIND_ADDRESS: "0.0.0.0:18080",
    RESTATE_ADMIN__BIND_ADDRESS: "[::]:19070",
    RESTATE_WORKER__INVOKER__INACTIVITY_TIMEOUT: "0s",
    RESTATE_WORKER__INVOKER__ABORT_TIMEOUT: "PT2M",
    RESTATE_WORKER__CLEANUP_INTERVAL: "1s 500ms",
    RESTATE_DEFAULT_RETRY_POLICY__INITIAL_INTERVAL: "10ms",
    RESTATE_DEFAULT_RETRY_POLICY__EXPONENTIATION_FACTOR: "1.5",
    RESTATE_DEFAULT_RETRY_POLICY__MAX_INTERVAL: "1 sec",
    RESTATE_DEFAULT_RETRY_POLICY__MAX_ATTEMPTS: "1",
    RESTATE_DEFAULT_RETRY_POLICY__ON_MAX_ATTEMPTS: "kill",
    RESTATE_REQUEST_IDENTITY_PRIVATE_KEY_PEM_FILE: "/key.pem",
    RESTATE_TRACING_ENDPOINT: "otlp+http://collector:4318/v1/traces",
    RESTATE_EXPERIMENTAL_ENABLE_PROTOCOL_V7: "true",
  };

  it("are translated to settings from Restate's value formats", () => {
    const { values, sources, warnings } = loadConfig({ environment, arguments: HEEDED });
    const expected = {
      data: "/restate-data",
      "ingress.host": "0.0.0.0",
      "ingress.port": 18_080,
      "admin.host": "::",
      "admin.port": 19_070,
      "session.inactivityTimeout": 0,
      "session.abortTimeout": 120_000,
      "retention.interval": 1_500,
      "retry.initialInterval": 10,
      "retry.factor": 1.5,
      "retry.maxInterval": 1_000,
      "retry.maxAttempts": 1,
      "retry.onMaxAttempts": "kill",
      "identity.keyFile": "/key.pem",
      "tracing.endpoint": "otlp+http://collector:4318/v1/traces",
      "restate.protocolVersionMax": 7,
    };
    assert.deepEqual(values, { ...loadConfig({ arguments: HEEDED }).values, ...expected });
    assert.equal(sources["retry.maxAttempts"], "environment");
    assert.deepEqual(warnings, []);
  });

  it("are exactly those listed in docs/reference/restate-test-harnesses.md", () => {
    const document = readFileSync(
      new URL("../../../../../docs/reference/restate-test-harnesses.md", import.meta.url),
      "utf8",
    );
    const rows = [...document.matchAll(/^\| `(RESTATE_\w+)` \|/gm)].map(([, name]) => name);
    assert.deepEqual(rows, Object.keys(environment));
  });

  it("have no effect unless restate.environment is on", () => {
    assert.deepEqual(loadConfig({ environment }), loadConfig());
    loadConfig({ environment: { RESTATE_ADMIN__BIND_ADDRESS: "nonsense" } });
  });

  it("can disable the newest protocol version", () => {
    const without = { RESTATE_EXPERIMENTAL_ENABLE_PROTOCOL_V7: "false" };
    const { values } = loadConfig({ environment: without, arguments: HEEDED });
    assert.equal(values["restate.protocolVersionMax"], 6);
  });

  it("are overridden by any Holdfast setting", () => {
    const both = {
      RESTATE_BASE_DIR: "/of-restate",
      RESTATE_INGRESS__BIND_ADDRESS: "0.0.0.0:1",
      HOLDFAST_RESTATE_ENVIRONMENT: "on",
      HOLDFAST_DATA: "/of-holdfast",
    };
    const { values } = loadConfig({ environment: both, arguments: { "ingress.port": 2 } });
    assert.deepEqual(
      [values.data, values["ingress.host"], values["ingress.port"]],
      ["/of-holdfast", "0.0.0.0", 2],
    );
  });

  it("are listed in a warning if this server has no equivalent", () => {
    const others = { RESTATE_LOG_FILTER: "info", RESTATE_CLUSTER_NAME: "test", RUST_LOG: "warn" };
    const { warnings } = loadConfig({ environment: others, arguments: HEEDED });
    assert.equal(warnings.length, 1);
    assert.match(
      warnings[0] ?? "",
      /no equivalent in this server: RESTATE_LOG_FILTER, RESTATE_CLUSTER_NAME$/,
    );
  });

  for (const [name, value] of [
    ["RESTATE_ADMIN__BIND_ADDRESS", "unix:/run/admin.sock"],
    ["RESTATE_INGRESS__BIND_ADDRESS", "localhost"],
    ["RESTATE_EXPERIMENTAL_ENABLE_PROTOCOL_V7", "perhaps"],
    ["RESTATE_WORKER__INVOKER__INACTIVITY_TIMEOUT", "soon"],
  ] as const) {
    it(`are rejected by name if they are invalid: ${name}=${value}`, () => {
      assert.throws(() => loadConfig({ environment: { [name]: value }, arguments: HEEDED }), {
        code: "config-invalid",
        message: new RegExp(name),
      });
    });
  }
});
