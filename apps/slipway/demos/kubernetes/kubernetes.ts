import { join } from "node:path";

import type { Finding } from "../../src/platform/examine-connectors.ts";
import { RegistryServer } from "../../test-servers/registry-server.ts";
import type { Demo } from "../demo.ts";
import type { Stage } from "../stage.ts";
import type { Visitors } from "../visitors.ts";
import {
  configure,
  deleteShop,
  isHealthyIn,
  makeNamespace,
  makeShop,
  missingPrograms,
  objectsIn,
  PROJECT,
  readyPods,
  shopAt,
  startCluster,
  type Place,
} from "./scene.ts";

const REGIONS = ["east", "west"];
const VISITS_PER_SECOND = 50;

export const kubernetes: Demo = {
  number: 23,
  name: "kubernetes",
  promise:
    "Namespaces of a cluster are regions: one may be taken away, and switch, roll back and delete work as ever.",
  startsSlipway: true,
  needsOwnNetwork: true,
  play: async (stage) => {
    const missing = missingPrograms();
    if (missing.length > 0) throw new Error(["It cannot be shown here. It", ...missing].join("\n      "));
    stage.tell("Kubernetes with one node, and a registry are started. Slipway gets this config.json:");
    const [{ cluster }, registry] = await Promise.all([
      startCluster(stage, "demo"),
      stage.own(() => RegistryServer.start(join(stage.folder, "registry"))),
      makeShop(stage, { regions: REGIONS }),
    ]);
    const places = REGIONS.map((namespace) => ({ cluster, namespace }));
    for (const place of places) await makeNamespace(place);
    for (const line of (await configure(stage, places, registry)).split("\n")) stage.tell(`  ${line}`);
    const findings = JSON.parse((await stage.slipway("doctor", "--json")).text) as readonly Finding[];
    const allowed = findings.filter(
      ({ isFine, text }) => isFine && text.includes("gives Slipway what it needs"),
    );
    stage.see("slipway doctor finds the rights that it needs in both.", allowed.length, places.length);
    await stage.start();
    const before = await Promise.all(places.map(objectsIn));

    shopAt(stage, "1");
    await stage.command("deploy", PROJECT);
    const { image = "" } = await stage.client.deployment((await stage.environment(PROJECT)).live ?? "");
    stage.see(
      "It was built as an image, which the registry has.",
      image.startsWith(`${registry.host}/team/${PROJECT}@sha256:`),
    );
    const visitors = stage.visit(PROJECT, VISITS_PER_SECOND);
    await seeServed(stage, visitors, places, "1");
    await takeAway(stage, visitors, places);

    shopAt(stage, "2");
    await stage.command("deploy", PROJECT);
    await seeServed(stage, visitors, places, "2");
    await stage.command("rollback");
    await seeServed(stage, visitors, places, "1");
    await visitors.leave();
    stage.see(`None of ${visitors.visits.length} visits has failed.`, visitors.failures, []);
    await deleteShop(stage, places, before[0] ?? []);
  },
};

async function seeServed(
  stage: Stage,
  visitors: Visitors,
  places: readonly Place[],
  version: string,
): Promise<void> {
  await stage.awaitThat(`Version ${version} is healthy in both namespaces.`, () =>
    isHealthyIn(stage, places),
  );
  await stage.awaitThat(
    "Visitors come through the edge to one of its pods, and the pods of other versions have ended.",
    async () => {
      const pods = await Promise.all(places.map(readyPods));
      const isServed = pods.flat().some(({ name }) => name === visitors.latest?.pod);
      return isServed && visitors.latest?.version === version && pods.every(({ length }) => length === 1);
    },
  );
}

async function takeAway(stage: Stage, visitors: Visitors, places: readonly Place[]): Promise<void> {
  const lost = places.find(({ namespace }) => namespace === visitors.latest?.region);
  if (lost === undefined) throw new Error("No region serves the visitors.");
  const { cluster, namespace } = lost;
  stage.tell(`$ kubectl delete namespace ${namespace}`);
  await cluster.kubectl(["delete", "namespace", namespace]);
  await stage.awaitThat("Its visitors go to the other one.", () => visitors.latest?.region !== namespace);
  await stage.awaitThat(
    "Slipway counts no healthy instance there.",
    async () => !(await isHealthyIn(stage, [lost])),
  );
  stage.tell("The namespace is made again, empty but for Slipway's rights.");
  await makeNamespace(lost);
  await stage.awaitThat("Slipway fills it by itself.", () => isHealthyIn(stage, places));
  await stage.awaitThat("Its visitors come back.", () => visitors.latest?.region === namespace);
}
