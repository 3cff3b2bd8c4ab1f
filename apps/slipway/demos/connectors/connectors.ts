import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";

import type { DoctorFinding } from "../../src/platform/check-connectors.ts";
import { CONFIG_FILE } from "../../src/platform/config-file.ts";
import { findOwnedProcesses } from "../../src/processes/orphans.ts";
import type { DemoResponse } from "../demo-app.ts";
import type { DemoHarness } from "../demo-harness.ts";
import type { Demo } from "../demo.ts";
import { fetchHomePage, LoadGenerator } from "../load-generator.ts";
import { OrdersApp, type PausePoint } from "./orders-app.ts";
import {
  missingPrograms,
  RESOURCE_NAME,
  startServers,
  searchTables,
  type ConnectorServers,
} from "./servers.ts";

const PROJECT = "orders";
const DOMAIN = "orders.example";
/** The connector names that `doctor` reports. */
const CONNECTORS = ["database", "store", "registry", "containers"];
const VISITS_PER_SECOND = 20;
/** Tables that outlive a project. */
const KEPT = ["audit", "deletion"];

interface DemoContext extends ConnectorServers {
  readonly stage: DemoHarness;
  readonly orders: OrdersApp;
}

interface Crash {
  readonly program: string;
  /** The column that the deployment's migration adds. */
  readonly column: string;
  readonly at: PausePoint;
  readonly kill: () => Promise<void>;
  /** Returns whether the deployment has run into the outage and Slipway reports it. */
  readonly isNoticed?: (id: string) => Promise<boolean>;
  readonly start: () => Promise<void>;
}

export const connectors: Demo = {
  number: 22,
  name: "connectors",
  promise:
    "One config file connects MariaDB, S3, a registry and containers. Deployments survive a crash of any of them.",
  startsSlipway: true,
  play: async (harness) => {
    const missing = missingPrograms();
    if (missing.length > 0)
      throw new Error(["This demo cannot run on this machine. It", ...missing].join("\n      "));
    harness.log("Starting MariaDB, an S3 server, a registry and podman. Slipway uses this config.json:");
    const scene = {
      stage: harness,
      ...(await startServers(harness)),
      orders: await harness.own(() => OrdersApp.open(harness)),
    };
    for (const line of readFileSync(join(harness.data, CONFIG_FILE), "utf8").split("\n"))
      harness.log(`  ${line}`);
    harness.see("slipway doctor connects to all four.", await listConnectors(harness, true), CONNECTORS);
    await harness.start();
    const deployments = [await deployFirst(scene)];
    const load = new LoadGenerator({ port: harness.edgePort, host: DOMAIN, perSecond: VISITS_PER_SECOND });
    try {
      for (const crash of listCrashes(scene)) deployments.push(await deployWithCrash(scene, crash));
      const switches = await harness.client.history({ project: PROJECT });
      harness.see("Traffic was switched once for each deployment.", switches.length, deployments.length);
      await rollBack(scene);
    } finally {
      await load.leave();
    }
    harness.see(`None of the ${load.visits.length} requests failed.`, load.failures, []);
    await deleteAll(scene, deployments);
    await deployWithoutFile(scene);
  },
};

async function deployFirst(scene: DemoContext): Promise<string> {
  const { stage, orders, database, store, registry } = scene;
  await stage.command("env", "set", `PAUSE_URL=${orders.pauseUrl}`, "--plain", "--project", PROJECT);
  await orders.add("item");
  await stage.command("deploy", PROJECT);
  await stage.command("domain", "add", DOMAIN);
  const { id, image = "" } = await stage.client.deployment((await stage.environment(PROJECT)).live ?? "");
  stage.see(
    "The deployment's rows are in MariaDB.",
    (await searchTables(database, [id])).includes("deployment"),
  );
  stage.see("The source is in the bucket.", store.objectsIn(RESOURCE_NAME).length > 0);
  stage.see("The image is in the registry.", image.startsWith(`${registry.host}/team/${PROJECT}@sha256:`));
  stage.see("The application runs in a container.", (await listContainers(scene)).includes(id));
  await expectServed(scene, `${DOMAIN} routes to the deployment, and the migration has run.`);
  return id;
}

function listCrashes({ stage, database, store, registry, engine }: DemoContext): readonly Crash[] {
  const says =
    (expected: RegExp, ...words: readonly string[]) =>
    async (id: string) =>
      expected.test((await stage.slipway(...words, id)).text);
  return [
    {
      program: "The registry",
      column: "price",
      at: "check",
      kill: () => registry.kill(),
      isNoticed: says(/is unreachable/, "logs"),
      start: () => registry.restart(),
    },
    {
      program: "The S3 server",
      column: "customer",
      at: "check",
      kill: () => store.kill(),
      isNoticed: says(/The store .* is unreachable/, "status"),
      start: () => store.start(),
    },
    {
      program: "MariaDB",
      column: "address",
      at: "migrate",
      kill: () => database.kill(),
      isNoticed: says(/The database is unavailable/, "status"),
      start: async () => {
        await database.restart();
        await stage.until("Slipway has reconnected to the database.", () =>
          stage.client.projects().catch(() => undefined),
        );
      },
    },
    {
      program: "The container engine",
      column: "paid",
      at: "migrate",
      // `ps` blocks until the engine has recorded the start. If killed earlier, the engine would never learn the exit code.
      kill: () => engine.run("ps", "--all").then(() => engine.kill()),
      isNoticed: says(/the container engine at .* does not respond/, "logs"),
      start: () => engine.start(),
    },
    {
      program: "Slipway",
      column: "sent",
      at: "migrate",
      kill: () => stage.kill(),
      start: () => stage.start(),
    },
  ];
}

async function deployWithCrash(scene: DemoContext, crash: Crash): Promise<string> {
  const { stage, orders } = scene;
  const { program, at, isNoticed } = crash;
  await orders.add(crash.column);
  const id = await orders.deployUntil(at);
  const when = at === "check" ? "is being built" : "is running its migration";
  stage.log(`${program} is killed with kill -9 while version ${orders.columns.length} ${when}.`);
  await crash.kill();
  orders.goOn();
  if (isNoticed !== undefined)
    await stage.waitFor("The deployment waits and reports the reason.", () => isNoticed(id));
  await crash.start();
  const { isLive, failure, steps } = await stage.ended(id);
  stage.see(`${program} is running again, and the deployment is live.`, failure?.message ?? isLive);
  const done = steps.filter((step) => step.status === "done").map(({ name }) => name);
  stage.see("Each step completed exactly once.", done, [...new Set(done)]);
  await expectServed(
    scene,
    "The domain routes to the new version, and the new column was added exactly once.",
  );
  return id;
}

async function rollBack(scene: DemoContext): Promise<void> {
  await scene.stage.command("rollback");
  const version = scene.orders.columns.length - 1;
  await expectServed(
    scene,
    `The domain routes to version ${version} again. The table is unchanged.`,
    version,
  );
}

async function deleteAll(scene: DemoContext, deployments: readonly string[]): Promise<void> {
  const { stage, database, store } = scene;
  await stage.command("delete", PROJECT, "--after", "1s", "--yes");
  await stage.waitFor("The project is deleted.", async () => (await stage.client.projects()).length === 0);
  const tables = await searchTables(database, [PROJECT, ...deployments]);
  stage.see(
    "Only the audit log and the deletion record remain in MariaDB.",
    tables.filter((name) => !KEPT.includes(name)),
    [],
  );
  await stage.waitFor("The bucket is empty.", () => store.objectsIn(RESOURCE_NAME).length === 0);
  await stage.waitFor("No containers remain.", async () => (await listContainers(scene)) === "");
  stage.log(
    "The images remain in the registry and in the container engine's cache. Slipway does not delete them.",
  );
}

async function deployWithoutFile(scene: DemoContext): Promise<void> {
  const { stage, database, store, registry, engine } = scene;
  stage.log("Stopping Slipway.");
  await stage.stop();
  await stage.command("move-rows", "sqlite");
  await Promise.all([database, store, registry, engine].map((server) => server.kill()));
  stage.see(
    "The four servers are stopped, and doctor reports each as unreachable.",
    await listConnectors(stage, false),
    CONNECTORS,
  );
  stage.log("Removing config.json and starting Slipway.");
  rmSync(join(stage.data, CONFIG_FILE));
  await stage.start();
  await stage.command("deploy", PROJECT);
  await stage.command("domain", "add", DOMAIN);
  const { pid } = await expectServed(scene, "The same directory is built with Go, migrated and deployed.");
  stage.see("The application runs as a local process.", findOwnedProcesses(stage.data).includes(pid));
}

/**
 * Waits until the domain serves a version (default: the newest). Checks that its table has each migration's column exactly
 * once.
 */
async function expectServed(
  { stage, orders }: DemoContext,
  sentence: string,
  version = orders.columns.length,
) {
  const response = await stage.until(sentence, async () => {
    const visit = await fetchHomePage({ port: stage.edgePort, host: DOMAIN });
    return (
      visit.answer?.version === String(version) &&
      (visit.answer as DemoResponse & { readonly columns: unknown })
    );
  });
  stage.see(sentence, response.columns, orders.columns);
  return response;
}

async function listConnectors(harness: DemoHarness, isFine: boolean): Promise<readonly string[]> {
  const findings = JSON.parse((await harness.slipway("doctor", "--json")).text) as readonly DoctorFinding[];
  return CONNECTORS.filter((name) =>
    findings.some((each) => each.subject === name && each.isFine === isFine),
  );
}

function listContainers({ engine }: DemoContext): Promise<string> {
  return engine.run("ps", "--all", "--format={{.Names}}");
}
