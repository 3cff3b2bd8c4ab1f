/** Runs the contracts against every kind of host. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

import { connect } from "@holdfast/client";
import { Holdfast, loadConfig, startServer } from "@holdfast/server";
import { createTestEngine } from "@holdfast/server/testing";
import { TemporaryDirectory } from "@holdfast/testkit";

import { DIFFERENCES, operationsContract } from "./operations.contract.ts";
import { connectPartitions } from "./testing/partitions.ts";
import { type OpenHost, SETTING_PATHS, validationContract } from "./validation.contract.ts";

function localOptions(services, settings) {
  const options = { services, log: () => {} };
  for (const [key, value] of Object.entries(settings)) {
    const path = SETTING_PATHS[key].split(".");
    path.slice(0, -1).reduce((parent, name) => (parent[name] ??= {}), options)[path.at(-1)] = value;
  }
  return options;
}

function localHost(client) {
  return {
    client,
    engines: [client.engine],
    schedules: client.schedules,
    setRule: (pattern, rule) => client.setLimitRules({ [pattern]: rule }),
  };
}

function remoteHost(client, servers, config) {
  const { schedules, limitRules } = client.admin;
  return {
    client,
    engines: servers.map(({ engine }) => engine),
    configWarnings: config.warnings,
    schedules,
    setRule: (pattern, rule) => limitRules.set({ pattern, ...rule }),
  };
}

function resources(t) {
  const opened = new AsyncDisposableStack();
  t.after(() => opened.disposeAsync());
  return opened;
}

function runContracts(name: string, open: OpenHost): void {
  validationContract(name, open);
  operationsContract(name, open);
}

runContracts("test engine", async (t, services, settings) =>
  localHost(resources(t).use(await createTestEngine(localOptions(services, settings)))),
);

runContracts("embedded engine", async (t, services, settings) => {
  const opened = resources(t);
  const dir = opened.use(new TemporaryDirectory()).path;
  return localHost(opened.use(await Holdfast.open({ dir, ...localOptions(services, settings) })));
});

runContracts("server", async (t, services, settings) => {
  const opened = resources(t);
  const data = opened.use(new TemporaryDirectory()).path;
  const config = loadConfig({ arguments: { data, "ingress.port": 0, "admin.port": 0, ...settings } });
  const server = await startServer({ config, services, onLog: () => {} });
  opened.defer(() => server.close());
  return remoteHost(connect({ url: server.ingressUrl, adminUrl: server.adminUrl }), [server], config);
});

runContracts("two partitions", async (t, services, settings) => {
  const { clients, servers, config } = await connectPartitions(t, services, {
    "partitions.count": 2,
    ...settings,
  });
  return remoteHost(clients[1], servers, config);
});

test("the manual lists exactly the differences that the contract tests", () => {
  const page = readFileSync(new URL("../../../docs/reference/embedded.md", import.meta.url), "utf8");
  const [, section] = /\n## Differences from a server\n(.*?)\n## /s.exec(page);
  const situations = Array.from(section.matchAll(/^\| (.+?) \|/gm), ([, cell]) => cell);
  assert.deepEqual(situations.slice(1), Object.keys(DIFFERENCES));
});

test("an in-process engine suggests its own name for a server's setting", async (t) => {
  const opened = resources(t);
  const dir = opened.use(new TemporaryDirectory()).path;
  const settings = { retention: { idempotency: "30d" } };
  for (const key of Object.keys(SETTING_PATHS)) settings[key] = 1;
  const { mock } = t.mock.method(console, "warn", () => {});
  opened.use(await createTestEngine({ services: [], settings }));
  opened.use(await Holdfast.open({ dir, services: [], settings }));
  const paths = ["settings.idempotencyRetentionMs", ...Object.values(SETTING_PATHS)];
  assert.equal(mock.callCount(), 2 * paths.length);
  for (const [index, path] of [...paths, ...paths].entries())
    assert.ok(mock.calls[index].arguments[0].endsWith(`Did you mean "${path}"?`), path);
});
