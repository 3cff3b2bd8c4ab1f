// Runs one application in two real clusters under constant traffic. Each scenario starts and ends with the application live
// in both.

import { join } from "node:path";
import { test } from "node:test";

import { readServerInfo } from "../../src/platform/data-lock.ts";
import { KubernetesNode } from "../../test-servers/kubernetes-node.ts";
import { enterNetns } from "../../test-servers/network-namespace.ts";
import { RegistryServer } from "../../test-servers/registry-server.ts";
import { sendSignal, DemoHarness } from "../demo-harness.ts";
import {
  configureRegions,
  deleteShop,
  isHealthyIn,
  issueTokens,
  makeNamespace,
  makeShop,
  missingPrograms,
  listObjects,
  PROJECT,
  readyPods,
  setShopVersion,
  startCluster,
} from "./cluster-setup.ts";

const skip = missingPrograms().join("; ") || false;
if (!skip) await enterNetns();

/** Starts a deployment, which must report `reason`. After `mend` runs, the deployment must go live automatically. */
async function deployThrough(scene, reason, mend) {
  const { stage, visitors, places } = scene;
  const version = String(++scene.version);
  const { id } = await stage.client.deploy({ directory: setShopVersion(stage, version) });
  await stage.waitFor(`The deployment reports what it is waiting for: ${reason}`, async () => {
    const { endedAt, failure, notes = [] } = await stage.client.deployment(id);
    if (endedAt !== undefined) throw new Error(`It has not waited. ${failure?.message ?? ""}`);
    return notes.some((note) => reason.test(note));
  });
  const seen = visitors.visits.length;
  await stage.until("Requests continue to arrive.", () => visitors.visits.length > seen + 20);
  stage.see(
    "The previous version keeps serving traffic.",
    visitors.latest.version,
    String(scene.version - 1),
  );
  await mend();
  const { isLive, failure } = await stage.ended(id);
  stage.see("The deployment goes live automatically.", failure?.message ?? isLive);
  await stage.waitFor("Requests reach the new version, and the previous version has stopped.", async () => {
    const pods = await Promise.all(places.map(readyPods));
    return visitors.latest.version === version && pods.every(({ length }) => length === 1);
  });
}

const DAYS = {
  "a node disappears": async ({ stage, places: [east] }) => {
    const spare = await stage.own(() => KubernetesNode.start(east.cluster, "spare"));
    await east.node.kill();
    await stage.waitFor(
      "Slipway reports no healthy instances there.",
      async () => !(await isHealthyIn(stage, [east])),
    );
    await stage.waitFor(
      "Another node gets the pod.",
      async () => (await readyPods(east))[0]?.node === spare.name,
    );
  },

  "a token expires": async (scene) => {
    await issueTokens(scene.stage, scene.places, -1);
    await deployThrough(scene, /rejected Slipway's credentials/, () =>
      issueTokens(scene.stage, scene.places),
    );
  },

  "a namespace is deleted by hand": async (scene) => {
    const west = scene.places[1];
    await west.cluster.kubectl(["delete", "namespace", "west"]);
    await deployThrough(scene, /namespace.*west/, () => makeNamespace(west));
  },

  "the API server restarts": async (scene) => {
    const { cluster } = scene.places[0];
    await cluster.killApiServer();
    await deployThrough(scene, /east.*is unreachable/, () => cluster.restartApiServer());
  },

  "the API server has forgotten a watch": async ({ stage, places: [, west] }) => {
    const { cluster } = west;
    const path = "/api/v1/namespaces/west/pods";
    const { resourceVersion } = JSON.parse(await cluster.read(path)).metadata;
    const { pid } = readServerInfo(stage.data);
    // Suspend Slipway. The first restart breaks its watches before the change, and the second discards the change from the
    // watch history.
    sendSignal(pid, "SIGSTOP");
    await cluster.restartApiServer();
    const [old] = await readyPods(west);
    await cluster.kubectl(["-n", "west", "delete", "pod", old.name]);
    const pod = await stage.until("Another pod is ready.", async () => (await readyPods(west))[0]);
    await cluster.restartApiServer();
    const watched = await cluster.read(`${path}?watch=1&timeoutSeconds=5&resourceVersion=${resourceVersion}`);
    stage.see("A pod was replaced, and no watch can be resumed.", watched.includes('"code":410'));
    sendSignal(pid, "SIGCONT");
    await stage.waitFor("Slipway lists the new pod instead of the old one.", async () => {
      const { instances } = await stage.client.deployment((await stage.environment(PROJECT)).live);
      const hosts = instances.filter(({ region }) => region === "west").map(({ address }) => address?.host);
      return hosts.join() === pod.address;
    });
  },

  "one of two clusters is gone": async (scene) => {
    const { cluster, node } = scene.places[1];
    await Promise.all([cluster.killApiServer(), node.kill()]);
    await deployThrough(scene, /west.*is unreachable/, async () => {
      await cluster.restartApiServer();
      await scene.stage.own(() => KubernetesNode.start(cluster, node.name));
    });
  },
};

test("keeps a live application available during cluster failures", { skip }, async (t) => {
  await using harness = new DemoHarness((line) =>
    t.diagnostic(`${Math.round(performance.now() / 1_000)} s${line}`),
  );
  const regions = ["east", "west"];
  const [registry, , ...places] = await Promise.all([
    harness.own(() => RegistryServer.start(join(harness.folder, "registry"))),
    makeShop(harness, { regions }),
    ...regions.map(async (name) => ({ ...(await startCluster(harness, name)), namespace: name })),
  ]);
  for (const place of places) await makeNamespace(place);
  await configureRegions(harness, places, registry);
  await harness.start();
  const before = await listObjects(places[0]);
  setShopVersion(harness, "1");
  await harness.command("deploy", PROJECT);
  const scene = { stage: harness, places, visitors: harness.visit(PROJECT, 20), version: 1 };
  for (const [name, day] of Object.entries(DAYS)) {
    harness.log(`Scenario: ${name}.`);
    await day(scene);
    await harness.waitFor("The application is healthy in both clusters.", () => isHealthyIn(harness, places));
    harness.see(`None of the ${scene.visitors.visits.length} requests failed.`, scene.visitors.failures, []);
  }
  await scene.visitors.leave();
  await deleteShop(harness, places, before);
});
