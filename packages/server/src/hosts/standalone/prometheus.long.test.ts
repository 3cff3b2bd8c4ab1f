/** Uses a real Prometheus to verify the server's metrics, the alert rules and the dashboard queries. */

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { fileURLToPath } from "node:url";

import { service, TerminalError } from "@holdfast/sdk";
import {
  BUSY_MACHINE_SETTINGS,
  Child,
  freePort,
  postgresPrograms,
  PostgresServer,
  temporaryDirectory,
  until,
} from "@holdfast/testkit";
import { KafkaBroker, lacksKafka } from "@holdfast/testkit/kafka";

import { metricFamilies } from "../../base/metrics/metric-families.ts";
import { loadConfig } from "./config.ts";
import { startServer } from "./server.ts";
import { clusterAt } from "./testing/kafka-server.ts";

const DEPLOY = fileURLToPath(new URL("../../../../../deploy/", import.meta.url));
const TOKEN = "secret";
/** By default, Prometheus discovers its targets five seconds after startup. */
const FINDS_AT_ONCE = "--scrape.discovery-reload-interval=100ms";

const isThere = ["promtool", "prometheus"].every((tool) => spawnSync(tool, ["--version"]).status === 0);
const needs = isThere ? false : "needs promtool and prometheus (apt-get install prometheus)";

const shop = service("shop", {
  pay: async (ctx) => ctx.run("charge", () => "paid"),
  refuse: () => Promise.reject(new TerminalError("no")),
});

function promtool(args: readonly string[], input = ""): void {
  const { status, stdout, stderr } = spawnSync("promtool", args, { input, encoding: "utf8" });
  assert.equal(status, 0, stdout + stderr);
}

/** Returns the queries of all panels, as Grafana sends them with "All" selected for every variable. */
function dashboardQueries(): readonly string[] {
  const text = readFileSync(join(DEPLOY, "grafana/holdfast-dashboard.json"), "utf8");
  const { panels } = JSON.parse(text) as {
    readonly panels: ReadonlyArray<{ readonly targets?: ReadonlyArray<{ readonly expr: string }> }>;
  };
  return panels
    .flatMap(({ targets = [] }) => targets.map(({ expr }) => expr))
    .map((expr) => expr.replaceAll(/\$(instance|service)\b/g, ".*").replaceAll("$__rate_interval", "1m"));
}

describe("Prometheus", { skip: needs }, () => {
  it("accepts the alert rules, and the rules fire for their intended conditions", () => {
    promtool(["check", "rules", join(DEPLOY, "prometheus/holdfast-alerts.yml")]);
    promtool(["test", "rules", join(DEPLOY, "prometheus/holdfast-alerts.test.yml")]);
  });

  // Only a server with a shared log has cluster metrics, and only a subscription has Kafka metrics.
  const skip =
    postgresPrograms() === undefined ? "needs PostgreSQL: apt-get install postgresql" : lacksKafka();
  it(
    "scrapes a server, and has data for every metric and every panel of the dashboard",
    { skip },
    async (t) => {
      const directory = temporaryDirectory(t);
      const broker = await KafkaBroker.start();
      t.after(() => broker.stop());
      // This server has one partition. src/admin/merged-routes.slow.test.ts covers the metrics of several.
      const isExpected = (text: string): boolean => !text.includes("holdfast_partition_");
      const database = await PostgresServer.start();
      writeFileSync(join(directory, "shop.db"), "");
      const server = await startServer({
        config: loadConfig({
          arguments: {
            data: join(directory, "data"),
            "outbox.url": `sqlite:${join(directory, "shop.db")}`,
            "ingress.port": 0,
            "admin.port": 0,
            "admin.token": TOKEN,
            // The first backup is taken shortly after startup.
            "backup.to": join(directory, "backups"),
            ...clusterAt(broker),
            ...BUSY_MACHINE_SETTINGS,
            "log.url": database.url(),
          },
        }),
        services: [shop],
        onWarning: () => {},
      });
      t.after(async () => {
        await server.close();
        await database.stop();
      });
      const call = async (handler: string): Promise<string> =>
        (await fetch(`${server.ingressUrl}/shop/${handler}`, { method: "POST" })).text();
      for (const handler of ["pay", "refuse", "nothing"]) await call(handler);
      const headers = { authorization: `Bearer ${TOKEN}` };
      // A pause becomes an incident at the server's next check.
      const pause = JSON.stringify({ handler: "shop/refuse", because: "a test" });
      const posted = {
        method: "POST",
        headers: { ...headers, "content-type": "application/json" },
        body: pause,
      };
      assert.equal((await fetch(`${server.adminUrl}/limits/rules/pause`, posted)).status, 200);
      const body = JSON.stringify({
        source: `kafka://main/${await broker.createTopic()}`,
        sink: "service://shop/pay",
      });
      assert.equal((await fetch(`${server.adminUrl}/subscriptions`, { ...posted, body })).status, 201);
      await (await fetch(`${server.adminUrl}/incidents`, { headers })).text();
      promtool(["check", "metrics"], await (await fetch(`${server.adminUrl}/metrics`, { headers })).text());

      const config = join(directory, "prometheus.yml");
      const job = {
        job_name: "holdfast",
        scrape_interval: "1s",
        authorization: { credentials: TOKEN },
        static_configs: [{ targets: [new URL(server.adminUrl).host] }],
      };
      // JSON is valid YAML.
      const rules = [join(DEPLOY, "prometheus/holdfast-alerts.yml")];
      writeFileSync(config, JSON.stringify({ scrape_configs: [job], rule_files: rules }));
      const address = `127.0.0.1:${await freePort()}`;
      const storage = `--storage.tsdb.path=${join(directory, "prometheus")}`;
      const prometheus = new Child({
        command: "prometheus",
        args: [`--config.file=${config}`, storage, `--web.listen-address=${address}`, FINDS_AT_ONCE],
        logFile: join(directory, "prometheus.log"),
      });
      t.after(() => prometheus.stop());
      const ask = async (path: string): Promise<unknown> => {
        const response = await fetch(`http://${address}/api/v1/${path}`).catch(() => undefined);
        // Prometheus responds with 503 while it is starting.
        if (response === undefined || response.status === 503) return undefined;
        const answer = (await response.json()) as { readonly data?: unknown; readonly error?: string };
        assert.equal(answer.error, undefined, path);
        return answer.data;
      };
      const resultOf = async (query: string): Promise<readonly unknown[]> => {
        const data = await ask(`query?query=${encodeURIComponent(query)}`);
        return (data as { readonly result?: readonly unknown[] } | undefined)?.result ?? [];
      };

      await until(
        async () => (await resultOf('up{job="holdfast"} == 1')).length === 1,
        "a scrape that succeeds",
      );
      for (const [name, { kind }] of Object.entries(metricFamilies)) {
        if (!isExpected(name)) continue;
        const shown = kind === "histogram" ? `${name}_bucket` : name;
        await until(
          async () => ((await ask("label/__name__/values")) as readonly string[]).includes(shown),
          shown,
        );
      }
      for (const query of dashboardQueries().filter(isExpected))
        await until(async () => (await resultOf(query)).length > 0, `data for ${query}`);
    },
  );
});
