import assert from "node:assert/strict";
import { test } from "node:test";

import { detectMysqlProxyRoute } from "./proxy-detection.ts";

test("ProxySQL is reported by name", async () => {
  const proxy = async (sql: string) => [
    [sql === "select @@version_comment limit 1" ? "(ProxySQL)" : "MySQL"],
  ];
  assert.match((await detectMysqlProxyRoute(proxy, "log")).warning, /^ProxySQL is not supported/);
});

test("a session through Vitess ends when the primary is replaced, restarted or demoted", async () => {
  for (const change of [{ server: "b" }, { uptime: 1 }, { demotions: 1 }]) {
    const primary = { server: "a", now: 1_000, uptime: 100, demotions: 0 };
    const vitess = async (sql: string) =>
      sql === "SHOW VITESS_SHARDS"
        ? [["log/-"], ["logs/-80"], ["logs/80-"]]
        : [
            ["Uptime", primary.uptime, primary.server, primary.now],
            ["Rpl_semi_sync_source_no_times", primary.demotions, primary.server, primary.now],
          ];
    const route = await detectMysqlProxyRoute(vitess, "log");
    await route.readStatus();
    Object.assign(primary, { now: 1_005, uptime: 105 });
    await route.readStatus();
    Object.assign(primary, change);
    await assert.rejects(route.readStatus(), { name: "LogUnavailableError" });
  }
});
