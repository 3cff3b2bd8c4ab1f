import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";

import { CONFIG_FILE } from "../../src/platform/config-file.ts";
import type { Finding } from "../../src/platform/examine-connectors.ts";
import { findAllWithin } from "../../src/processes/leftovers.ts";
import type { Answer } from "../demo-app.ts";
import type { Demo } from "../demo.ts";
import type { Stage } from "../stage.ts";
import { ask, Visitors } from "../visitors.ts";
import { Orders, type PausePoint } from "./orders.ts";
import { missingPrograms, NAME, startServers, tablesWith, type Servers } from "./servers.ts";

const PROJECT = "orders";
const DOMAIN = "orders.example";
/** The connector names that `doctor` reports. */
const CONNECTORS = ["database", "store", "registry", "containers"];
const VISITS_PER_SECOND = 20;
/** Tables that outlive a project. */
const KEPT = ["audit", "deletion"];

interface Scene extends Servers {
  readonly stage: Stage;
  readonly orders: Orders;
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
  promise: "One file deploys through MariaDB, S3, a registry and containers, and any of them may be killed.",
  startsSlipway: true,
  play: async (stage) => {
    const missing = missingPrograms();
    if (missing.length > 0) throw new Error(["It cannot be shown here. It", ...missing].join("\n      "));
    stage.tell("MariaDB, an S3 server, a registry and podman are started. Slipway gets this config.json:");
    const scene = {
      stage,
      ...(await startServers(stage)),
      orders: await stage.own(() => Orders.open(stage)),
    };
    for (const line of readFileSync(join(stage.data, CONFIG_FILE), "utf8").split("\n"))
      stage.tell(`  ${line}`);
    stage.see("slipway doctor reaches all four.", await connectorsWith(stage, true), CONNECTORS);
    await stage.start();
    const deployments = [await deployFirst(scene)];
    const visitors = new Visitors({ port: stage.edgePort, host: DOMAIN, perSecond: VISITS_PER_SECOND });
    try {
      for (const crash of crashesOf(scene)) deployments.push(await deployThrough(scene, crash));
      const switches = await stage.client.history({ project: PROJECT });
      stage.see("Visitors were switched once for each deployment.", switches.length, deployments.length);
      await rollBack(scene);
    } finally {
      await visitors.leave();
    }
    stage.see(`None of ${visitors.visits.length} visits has failed.`, visitors.failures, []);
    await deleteAll(scene, deployments);
    await deployWithoutFile(scene);
  },
};

async function deployFirst(scene: Scene): Promise<string> {
  const { stage, orders, database, store, registry } = scene;
  await stage.command("env", "set", `PAUSE_URL=${orders.pauseUrl}`, "--plain", "--project", PROJECT);
  await orders.add("item");
  await stage.command("deploy", PROJECT);
  await stage.command("domain", "add", DOMAIN);
  const { id, image = "" } = await stage.client.deployment((await stage.environment(PROJECT)).live ?? "");
  stage.see("MariaDB has its rows.", (await tablesWith(database, [id])).includes("deployment"));
  stage.see("The bucket has its source.", store.objectsIn(NAME).length > 0);
  stage.see("The registry has its image.", image.startsWith(`${registry.host}/team/${PROJECT}@sha256:`));
  stage.see("It runs in a container.", (await containersOf(scene)).includes(id));
  await seeServed(scene, `${DOMAIN} leads to it, and it has been migrated.`);
  return id;
}

function crashesOf({ stage, database, store, registry, engine }: Scene): readonly Crash[] {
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
      isNoticed: says(/cannot be reached/, "logs"),
      start: () => registry.restart(),
    },
    {
      program: "The S3 server",
      column: "customer",
      at: "check",
      kill: () => store.kill(),
      isNoticed: says(/The store .* cannot be reached/, "status"),
      start: () => store.start(),
    },
    {
      program: "MariaDB",
      column: "address",
      at: "migrate",
      kill: () => database.kill(),
      isNoticed: says(/The database is away/, "status"),
      start: async () => {
        await database.restart();
        await stage.until("Slipway has its rows again.", () =>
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
      isNoticed: says(/the container engine at .* does not answer/, "logs"),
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

async function deployThrough(scene: Scene, crash: Crash): Promise<string> {
  const { stage, orders } = scene;
  const { program, at, isNoticed } = crash;
  await orders.add(crash.column);
  const id = await orders.deployUntil(at);
  const when = at === "check" ? "is being built" : "migrates";
  stage.tell(`${program} is killed with kill -9 while version ${orders.columns.length} ${when}.`);
  await crash.kill();
  orders.goOn();
  if (isNoticed !== undefined)
    await stage.awaitThat("The deployment waits, and says why.", () => isNoticed(id));
  await crash.start();
  const { isLive, failure, steps } = await stage.ended(id);
  stage.see(`${program} is back, and the deployment is live.`, failure?.message ?? isLive);
  const done = steps.filter((step) => step.status === "done").map(({ name }) => name);
  stage.see("Every step was done once.", done, [...new Set(done)]);
  await seeServed(scene, "The domain leads to it, and its table has the new column once.");
  return id;
}

async function rollBack(scene: Scene): Promise<void> {
  await scene.stage.command("rollback");
  const version = scene.orders.columns.length - 1;
  await seeServed(scene, `The domain leads to version ${version} again. The table stays as it is.`, version);
}

async function deleteAll(scene: Scene, deployments: readonly string[]): Promise<void> {
  const { stage, database, store } = scene;
  await stage.command("delete", PROJECT, "--after", "1s", "--yes");
  await stage.awaitThat("The project is gone.", async () => (await stage.client.projects()).length === 0);
  const tables = await tablesWith(database, [PROJECT, ...deployments]);
  stage.see(
    "MariaDB has nothing of it but the record of who did what.",
    tables.filter((name) => !KEPT.includes(name)),
    [],
  );
  await stage.awaitThat("The bucket is empty.", () => store.objectsIn(NAME).length === 0);
  await stage.awaitThat("The engine has no container.", async () => (await containersOf(scene)) === "");
  stage.tell("Its images stay in the registry and in the engine's cache: Slipway deletes nothing there.");
}

async function deployWithoutFile(scene: Scene): Promise<void> {
  const { stage, database, store, registry, engine } = scene;
  stage.tell("Slipway is stopped.");
  await stage.stop();
  await stage.command("move-rows", "sqlite");
  await Promise.all([database, store, registry, engine].map((server) => server.kill()));
  stage.see(
    "The four programs are ended, and doctor misses each.",
    await connectorsWith(stage, false),
    CONNECTORS,
  );
  stage.tell("config.json is taken away, and Slipway is started.");
  rmSync(join(stage.data, CONFIG_FILE));
  await stage.start();
  await stage.command("deploy", PROJECT);
  await stage.command("domain", "add", DOMAIN);
  const { pid } = await seeServed(scene, "The same folder is built with Go, migrated, and live.");
  stage.see("It runs as a process of this machine.", findAllWithin(stage.data).includes(pid));
}

/**
 * Waits until the domain serves a version (default: the newest). Checks that its table has each migration's column exactly
 * once.
 */
async function seeServed({ stage, orders }: Scene, sentence: string, version = orders.columns.length) {
  const answer = await stage.until(sentence, async () => {
    const visit = await ask({ port: stage.edgePort, host: DOMAIN });
    return (
      visit.answer?.version === String(version) && (visit.answer as Answer & { readonly columns: unknown })
    );
  });
  stage.see(sentence, answer.columns, orders.columns);
  return answer;
}

async function connectorsWith(stage: Stage, isFine: boolean): Promise<readonly string[]> {
  const findings = JSON.parse((await stage.slipway("doctor", "--json")).text) as readonly Finding[];
  return CONNECTORS.filter((name) =>
    findings.some((each) => each.subject === name && each.isFine === isFine),
  );
}

function containersOf({ engine }: Scene): Promise<string> {
  return engine.run("ps", "--all", "--format={{.Names}}");
}
