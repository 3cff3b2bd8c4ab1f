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
    "Cluster namespaces act as regions. Traffic survives the loss of one, and deploy, rollback and delete work as usual.",
  startsSlipway: true,
  needsOwnNetwork: true,
  play: async (stage) => {
    const missing = missingPrograms();
    if (missing.length > 0)
      throw new Error(["This demo cannot run on this machine. It", ...missing].join("\n      "));
    stage.tell("Starting a single-node Kubernetes cluster and a registry. Slipway uses this config.json:");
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
      ({ isFine, text }) => isFine && text.includes("with all required permissions"),
    );
    stage.see(
      "slipway doctor confirms the required permissions in both namespaces.",
      allowed.length,
      places.length,
    );
    await stage.start();
    const before = await Promise.all(places.map(objectsIn));

    shopAt(stage, "1");
    await stage.command("deploy", PROJECT);
    const { image = "" } = await stage.client.deployment((await stage.environment(PROJECT)).live ?? "");
    stage.see(
      "The application was built as an image and pushed to the registry.",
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
    stage.see(`None of the ${visitors.visits.length} requests failed.`, visitors.failures, []);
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
    "The edge proxy routes requests to this version's pods, and the pods of other versions have stopped.",
    async () => {
      const pods = await Promise.all(places.map(readyPods));
      const isServed = pods.flat().some(({ name }) => name === visitors.latest?.pod);
      return isServed && visitors.latest?.version === version && pods.every(({ length }) => length === 1);
    },
  );
}

async function takeAway(stage: Stage, visitors: Visitors, places: readonly Place[]): Promise<void> {
  const lost = places.find(({ namespace }) => namespace === visitors.latest?.region);
  if (lost === undefined) throw new Error("No region is serving traffic.");
  const { cluster, namespace } = lost;
  stage.tell(`$ kubectl delete namespace ${namespace}`);
  await cluster.kubectl(["delete", "namespace", namespace]);
  await stage.awaitThat("Traffic moves to the other namespace.", () => visitors.latest?.region !== namespace);
  await stage.awaitThat(
    "Slipway reports no healthy instances in the deleted namespace.",
    async () => !(await isHealthyIn(stage, [lost])),
  );
  stage.tell("The namespace is recreated with only Slipway's permissions.");
  await makeNamespace(lost);
  await stage.awaitThat("Slipway recreates the instances automatically.", () => isHealthyIn(stage, places));
  await stage.awaitThat("Traffic returns to the namespace.", () => visitors.latest?.region === namespace);
}
