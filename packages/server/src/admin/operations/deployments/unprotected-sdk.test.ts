import assert from "node:assert/strict";
import { test } from "node:test";

import { inProcessEndpoint, service } from "@holdfast/sdk";
import { freePort } from "@holdfast/testkit";

import { TestEngine } from "../../../hosts/embedded/test-engine.ts";
import { serverProblems } from "../health/server-problems.ts";
import { DeploymentPatcher } from "./deployment-updater.ts";
import { registerEndpoint } from "./registration.ts";

for (const [sdk, restoreWindowMs, isReported] of [
  ["holdfast-sdk-typescript/0.6.0", 86_400_000, true],
  ["holdfast-sdk-go/0.5.1", 86_400_000, true],
  ["holdfast-sdk-typescript/0.6.0", 0, false],
  ["holdfast-sdk-go/0.7.0", 86_400_000, false],
  ["holdfast-sdk-typescript/0.10.0", 86_400_000, false],
  ["restate-sdk-rust/0.6.0", 86_400_000, false],
] as const)
  test(`${sdk} is ${isReported ? "" : "not "}reported with a restore window of ${restoreWindowMs} ms`, async (t) => {
    const endpoint = inProcessEndpoint([service("shop", { pay: async () => {} })], { log: () => {} });
    Object.assign(endpoint.manifest, { sdk });
    await using host = await TestEngine.open(
      { services: [], log: () => {}, settings: { restoreWindowMs } },
      { endpoints: new Map([["embedded", endpoint]]) },
    );
    const { engine } = host;
    assert.deepEqual(
      serverProblems(engine).map(({ code }) => code),
      isReported ? ["sdk-ignores-restore-window"] : [],
    );
    t.mock.method(engine, "discover", async () => endpoint.manifest);
    const url = `http://127.0.0.1:${await freePort()}`;
    for (const dryRun of [true, false, false]) {
      const response = await registerEndpoint(engine, new DeploymentPatcher(), url, { dryRun }, () => {});
      assert.equal(JSON.stringify(response).includes("Upgrade the SDK to 0.7"), isReported);
    }
  });
