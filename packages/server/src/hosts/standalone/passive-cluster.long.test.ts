/** Tests passive data in servers that share a log in PostgreSQL. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";

import { readRestoreHistory } from "@holdfast/engine";
import {
  BUSY_MACHINE_SETTINGS,
  postgresPrograms,
  PostgresServer,
  TemporaryDirectory,
  until,
} from "@holdfast/testkit";

import {
  copyToDirectory,
  copyToShared,
  loadConfig,
  rehearse,
  restoreBackup,
  startServer,
} from "../../index.ts";
import { adminRequests } from "./testing/admin-requests.ts";

const WINDOW = { "backup.restoreWindow": "8d" };

describe("a passive cluster", { skip: postgresPrograms() === undefined && "needs PostgreSQL" }, () => {
  let folder: TemporaryDirectory;
  let postgres: PostgresServer;
  let count = 0;
  before(async () => {
    folder = new TemporaryDirectory();
    postgres = await PostgresServer.start();
  });
  after(async () => {
    await postgres.stop();
    folder[Symbol.dispose]();
  });
  const configOf = (schema, settings = {}) =>
    loadConfig({
      arguments: {
        data: folder.file(`server-${count++}`),
        "log.url": postgres.url(schema),
        "ingress.port": 0,
        "admin.port": 0,
        ...BUSY_MACHINE_SETTINGS,
        "cluster.takeOverAfter": "1m",
        ...settings,
      },
    });
  const start = async (t, schema, settings) => {
    const server = await startServer({ config: configOf(schema, settings), onLog() {} });
    t.after(() => server.close());
    return server;
  };
  const readiness = async ({ ingressUrl }) => {
    const response = await fetch(`${ingressUrl}/readyz`);
    const text = await response.text();
    return response.ok ? "ready" : text;
  };

  it("stays passive through a failover, and is activated through a follower", async (t) => {
    const original = await start(t, "original", WINDOW);
    const data = folder.file("restored");
    await restoreBackup((await fetch(`${original.adminUrl}/backup`)).body, data);
    await copyToShared({ directory: data, url: postgres.url("restored"), onNotice() {} });
    const [first, second] = [await start(t, "restored"), await start(t, "restored")];
    await until(async () => /holdfast activate/.test(await readiness(second)));
    await first.close();
    await until(() => second.cluster.isLeading);
    const third = await start(t, "restored");
    for (const server of [second, third]) {
      await until(async () => /holdfast activate/.test(await readiness(server)));
      assert.equal((await fetch(`${server.ingressUrl}/livez`)).status, 200);
    }
    assert.deepEqual(await adminRequests(third.adminUrl).ok("POST", "/activate", {}), { wasPassive: true });
    for (const server of [second, third]) await until(async () => (await readiness(server)) === "ready");
    await second.close();
    await until(() => third.cluster.isLeading);
    await until(async () => (await readiness(third)) === "ready");
  });

  it("a log under another name is passive only if it has a restore window", async (t) => {
    for (const [name, settings] of [
      ["plain", {}],
      ["protected", WINDOW],
    ] as const) {
      await (await start(t, name, settings)).close();
      assert.equal((await rehearse(configOf(name))).isPassive, false);
      postgres.query(`ALTER SCHEMA ${name} RENAME TO ${name}_copy`);
    }
    assert.equal(await readiness(await start(t, "plain_copy", WINDOW)), "ready");
    assert.equal((await rehearse(configOf("protected_copy"))).isPassive, true);
    const copy = await start(t, "protected_copy", WINDOW);
    assert.match(await readiness(copy), /holdfast activate/);
    assert.equal(readRestoreHistory(copy.engine.tables).earlier.length, 1);
    await adminRequests(copy.adminUrl).ok("POST", "/activate", {});
    await copy.close();
    assert.equal(await readiness(await start(t, "protected_copy", WINDOW)), "ready");
  });

  it("a directory is passive only if it is copied from a log under another name", async (t) => {
    for (const name of ["kept", "renamed"]) await (await start(t, name, WINDOW)).close();
    postgres.query("ALTER SCHEMA renamed RENAME TO renamed_copy");
    for (const [schema, isPassive] of [
      ["kept", false],
      ["renamed_copy", true],
    ] as const) {
      const data = folder.file(schema);
      await copyToDirectory({ directory: data, url: postgres.url(schema), onNotice() {} });
      const { engine } = await start(t, schema, { ...WINDOW, data, "log.url": "" });
      assert.equal(engine.isPassive, isPassive);
      assert.equal(readRestoreHistory(engine.tables)?.earlier.length, isPassive ? 1 : undefined);
    }
  });
});
