/** Sets up the clusters, namespaces and sample service for the Kubernetes demo and the tests in this directory. */

import { execFile, spawnSync } from "node:child_process";
import { cpSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";

import { CONFIG_FILE } from "../../src/platform/config-file.ts";
import { conditionOf, type ClusterObject } from "../../src/runtimes/kubernetes/kinds.ts";
import { kubeconfigOf, KubernetesCluster } from "../../test-servers/kubernetes-cluster.ts";
import { KubernetesNode, nodeMissing } from "../../test-servers/kubernetes-node.ts";
import { helm, toolMissing } from "../../test-servers/kubernetes-tools.ts";
import { OWN_ADDRESS } from "../../test-servers/own-network.ts";
import { registryMissing, type RegistryServer } from "../../test-servers/registry-server.ts";
import type { Stage } from "../stage.ts";

export const CHART = join(import.meta.dirname, "../../../../deploy/helm/slipway");
export const PROJECT = "shop";
/** The name of the chart's service account and of its namespace. */
const ACCOUNT = "slipway";
const DAY_SECONDS = 86_400;

/** A namespace in a cluster. The namespace's name is also the region's name. */
export interface Place {
  readonly cluster: KubernetesCluster;
  readonly namespace: string;
}

/** Lists the required programs that are missing on this machine, with installation instructions. */
export function missingPrograms(): readonly string[] {
  const lacks = (program: string, word: string, how: string): string | undefined =>
    spawnSync(program, [word]).status === 0 ? undefined : `needs ${program}: ${how}`;
  return [
    lacks("go", "version", "install Go 1.21 or newer"),
    nodeMissing(),
    toolMissing("helm"),
    registryMissing(),
    lacks("buildah", "--version", "apt-get install buildah"),
  ].filter((reason) => reason !== undefined);
}

/** Starts a cluster with one node. */
export async function startCluster(
  stage: Stage,
  name: string,
): Promise<{ readonly cluster: KubernetesCluster; readonly node: KubernetesNode }> {
  const options = { name, address: OWN_ADDRESS };
  const cluster = await stage.own(() => KubernetesCluster.start(join(stage.folder, name), options));
  return { cluster, node: await stage.own(() => KubernetesNode.start(cluster, `${name}-1`)) };
}

/** Creates a region's namespace with the chart's service account and permissions, but without edge replicas. */
export async function makeNamespace({ cluster, namespace }: Place): Promise<void> {
  // All namespaces of a cluster share one release name, and therefore one record of the region.
  const values = {
    region: { namespace, allowChange: true },
    server: { enabled: false },
    edge: { enabled: false },
  };
  const objects = await helm(["template", ACCOUNT, CHART, `--namespace=${ACCOUNT}`], { values });
  const home = JSON.stringify({ apiVersion: "v1", kind: "Namespace", metadata: { name: ACCOUNT } });
  await cluster.kubectl(["apply", "--filename=-"], `---\n${home}\n${objects}`);
}

/** Configures Slipway with these regions and the registry. Returns the contents of the configuration file. */
export async function configure(
  stage: Stage,
  places: readonly Place[],
  registry: RegistryServer,
): Promise<string> {
  const regions = places.map(({ cluster, namespace }) => [
    namespace,
    { kubeconfig: "kubeconfig", context: cluster.name, namespace },
  ]);
  const file = {
    kubernetes: Object.fromEntries(regions) as unknown,
    registry: `${registry.host}/team`,
    registryAuth: registry.authFile,
  };
  const text = JSON.stringify(file, undefined, 2);
  mkdirSync(stage.data, { recursive: true });
  writeFileSync(join(stage.data, CONFIG_FILE), text);
  await issueTokens(stage, places);
  return text;
}

/** Writes Slipway's kubeconfig with tokens that are valid for `seconds`. */
export async function issueTokens(
  stage: Stage,
  places: readonly Place[],
  seconds = DAY_SECONDS,
): Promise<void> {
  const entries = [...new Set(places.map(({ cluster }) => cluster))].map(async (cluster) => ({
    cluster,
    user: { token: await cluster.tokenOf(ACCOUNT, ACCOUNT, seconds) },
  }));
  writeFileSync(join(stage.data, "kubeconfig"), kubeconfigOf(await Promise.all(entries)));
}

/** Copies the Go service in `shop/` to the stage's directory and compiles it. Writes `settings` as its slipway.json. */
export async function makeShop(stage: Stage, settings: object): Promise<void> {
  const folder = join(stage.folder, PROJECT);
  cpSync(join(import.meta.dirname, PROJECT), folder, { recursive: true });
  writeFileSync(join(folder, "slipway.json"), JSON.stringify(settings));
  const env = { ...process.env, CGO_ENABLED: "0" };
  await promisify(execFile)("go", ["build", "-ldflags=-s", "-o", PROJECT, "main.go"], { cwd: folder, env });
}

/** Sets the service's version and returns its directory. */
export function shopAt(stage: Stage, version: string): string {
  writeFileSync(join(stage.folder, PROJECT, "version"), version);
  return join(stage.folder, PROJECT);
}

/** Returns "kind/name" for every object in the namespace, across all kinds except events. */
export async function objectsIn({ cluster, namespace }: Place): Promise<readonly string[]> {
  const lines = async (...words: readonly string[]) =>
    (await cluster.kubectl([...words, "--output=name"])).split("\n").filter(Boolean);
  const kinds = (await lines("api-resources", "--namespaced", "--verbs=list")).filter(
    (kind) => !kind.startsWith("events"),
  );
  return lines("--namespace", namespace, "get", kinds.join(","));
}

export interface Pod {
  readonly name: string;
  readonly node: string;
  readonly address: string | undefined;
}

/** Returns the pods that are ready and not terminating. */
export async function readyPods({ cluster, namespace }: Place): Promise<readonly Pod[]> {
  const list = (await cluster.read(`/api/v1/namespaces/${namespace}/pods`)) ?? "{}";
  const { items = [] } = JSON.parse(list) as { items?: readonly ClusterObject[] };
  return items
    .filter(
      (pod) => pod.metadata.deletionTimestamp === undefined && conditionOf(pod, "Ready")?.status === "True",
    )
    .map(({ metadata, spec, status }) => ({
      name: metadata.name,
      address: status?.podIP,
      node: String(spec?.["nodeName"]),
    }));
}

/** Returns whether Slipway reports a healthy instance of the live version in each of these regions. */
export async function isHealthyIn(stage: Stage, places: readonly Place[]): Promise<boolean> {
  const { instances } = await stage.client.deployment((await stage.environment(PROJECT)).live ?? "");
  return places.every(({ namespace }) =>
    instances.some(({ region, status }) => region === namespace && status === "healthy"),
  );
}

/** Deletes the project and checks that each namespace contains only the objects in `before`. */
export async function deleteShop(
  stage: Stage,
  places: readonly Place[],
  before: readonly string[],
): Promise<void> {
  await stage.command("delete", PROJECT, "--after", "1s", "--yes");
  await stage.awaitThat("The project is deleted.", async () => (await stage.client.projects()).length === 0);
  for (const place of places)
    stage.see(
      `No objects were left behind in the namespace ${place.namespace}.`,
      await objectsIn(place),
      before,
    );
}
