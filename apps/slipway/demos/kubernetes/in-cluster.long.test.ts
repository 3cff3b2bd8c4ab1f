// Tests deploy/kubernetes/slipway.yaml and apps/slipway/Dockerfile in a real two-node cluster, with MariaDB, an S3 server
// and a registry.

import { execFile, execFileSync } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdirSync, readFileSync, realpathSync, writeFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { basename, join } from "node:path";
import { pipeline } from "node:stream";
import { test } from "node:test";
import { createServer as createTlsServer } from "node:tls";
import { promisify } from "node:util";

import { lacksMariadb, MariadbServer } from "@holdfast/testkit/mariadb";

import { KubernetesCluster } from "../../test-servers/kubernetes-cluster.ts";
import { KubernetesNode, startKubeProxy } from "../../test-servers/kubernetes-node.ts";
import { enterOwnNetwork, OWN_ADDRESS } from "../../test-servers/own-network.ts";
import { RegistryServer } from "../../test-servers/registry-server.ts";
import { S3_MISSING, s3Program, S3Server } from "../../test-servers/s3-server.ts";
import { Stage } from "../stage.ts";
import { ask } from "../visitors.ts";
import { makeShop, MANIFEST, missingPrograms, readyPods, shopAt } from "./scene.ts";

const ROOT = join(MANIFEST, "../../..");
const DOMAIN = "shop.apps.example";
const skip = missingPrograms()[0] ?? lacksMariadb() ?? (s3Program() === undefined && S3_MISSING);
if (!skip) await enterOwnNetwork();

/** Exposes a loopback server to pods, over TLS if `tls` is given. Returns the address and port that pods connect to. */
async function relay(port, tls) {
  const pass = (socket) => pipeline(socket, connect(Number(port), "127.0.0.1"), socket, () => undefined);
  const server = tls === undefined ? createServer(pass) : createTlsServer(tls, pass);
  await once(server.listen(0, OWN_ADDRESS).unref(), "listening");
  return `${OWN_ADDRESS}:${server.address().port}`;
}

/**
 * Returns a function that builds a directory and pushes it as team/NAME. This process's Node binary stands in for Docker's
 * `node` image.
 */
async function builderFor(stage, registry) {
  const storage = [
    "--storage-driver=overlay",
    `--root=${stage.folder}/images`,
    `--runroot=${stage.folder}/run`,
  ];
  // Run buildah in its own mount namespace, so that its mounts disappear when it exits.
  const buildah = (...words) => promisify(execFile)("unshare", ["--mount", "buildah", ...storage, ...words]);
  const base = join(stage.folder, "base");
  for (const program of [process.execPath, "/bin/sh", "/bin/chmod"]) {
    cpSync(realpathSync(program), join(base, "bin", basename(program)));
    for (const library of execFileSync("ldd", [program], { encoding: "utf8" }).match(/\/\S+/g))
      cpSync(realpathSync(library), join(base, library));
  }
  mkdirSync(join(base, "usr/local/bin"), { recursive: true });
  writeFileSync(join(base, "Dockerfile"), "FROM scratch\nCOPY . /\nENV PATH=/usr/local/bin:/bin");
  await buildah("build", "--tag=node:24-bookworm", base);
  return async (name, ...words) => {
    const image = `${registry.host}/team/${name}`;
    await buildah("build", "--isolation=chroot", "--pull-never", `--tag=${image}`, ...words);
    await buildah("push", "--tls-verify=false", image);
  };
}

/** Starts the three servers and applies the manifest with their addresses. */
async function install(stage, cluster, registry) {
  const database = await stage.own(() => MariadbServer.start(join(stage.folder, "mariadb")));
  await database.createDatabase("secret", "slipway");
  const store = await stage.own(() => S3Server.prepare(join(stage.folder, "s3")));
  store.addBucket("slipway");
  await store.start();
  const tls = {
    cert: readFileSync(cluster.certificateFile),
    key: readFileSync(join(cluster.folder, "apiserver.key")),
  };
  const registryHost = await relay(registry.host.split(":")[1], tls);
  const authority =
    "{ name: NODE_EXTRA_CA_CERTS, value: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt }";
  const manifest = readFileSync(MANIFEST, "utf8")
    .replace("mysql.example/slipway?", `${await relay(database.port)}/slipway?tls=off&`)
    .replace("s3.example", await relay(new URL(store.endpoint).port, tls))
    .replaceAll("registry.example", registryHost)
    .replace(/^( +)- \{ name: SLIPWAY_CONFIG.*$/m, `$&\n$1- ${authority}`);
  // A directory shared by both nodes stands in for a disk that follows the pod.
  const path = join(stage.folder, "volume");
  mkdirSync(path);
  const everywhere = {
    nodeSelectorTerms: [{ matchExpressions: [{ key: "kubernetes.io/os", operator: "Exists" }] }],
  };
  const spec = {
    capacity: { storage: "20Gi" },
    accessModes: ["ReadWriteOnce"],
    local: { path },
    nodeAffinity: { required: everywhere },
  };
  const volume = { apiVersion: "v1", kind: "PersistentVolume", metadata: { name: "disk" }, spec };
  await cluster.kubectl(["apply", "--filename=-"], JSON.stringify(volume));
  await cluster.kubectl(["apply", "--filename=-"], manifest);
  const files = {
    "mysql-password": "secret",
    "s3-credentials": store.credentialsText,
    "registry-logins.json": "{}",
  };
  const literals = Object.entries(files).map(([name, text]) => `--from-literal=${name}=${text}`);
  await cluster.kubectl(["-n", "slipway", "create", "secret", "generic", "slipway", ...literals]);
  return { registryHost, database };
}

test("Slipway runs in a cluster from its manifest and resumes in the next pod", { skip }, async (t) => {
  await using stage = new Stage((line) => t.diagnostic(`${Math.round(performance.now() / 1_000)} s${line}`));
  const registry = await stage.own(() => RegistryServer.start(join(stage.folder, "registry"), {}));
  const build = await builderFor(stage, registry);
  const dockerfile = join(ROOT, "apps/slipway/Dockerfile");
  await build("slipway", `--file=${dockerfile}`, `--ignorefile=${dockerfile}.dockerignore`, ROOT);
  await makeShop(stage, {});
  for (const version of ["1", "2"]) await build(`shop:${version}`, shopAt(stage, version));
  const cluster = await stage.own(() =>
    KubernetesCluster.start(join(stage.folder, "cluster"), { address: OWN_ADDRESS }),
  );
  const first = await stage.own(() => KubernetesNode.start(cluster, "first"));
  await startKubeProxy(cluster, first);
  const { registryHost, database } = await install(stage, cluster, registry);
  const kubectl = (...words) => cluster.kubectl(["-n", "slipway", ...words]);
  const slipway = (...words) => kubectl("exec", "slipway-0", "--", "slipway", ...words);
  const pods = (namespace) => readyPods({ cluster, namespace });
  const deploy = (version) => slipway("deploy", "--image", `${registryHost}/team/shop:${version}`);
  await stage.awaitThat("Slipway's pod accepts commands.", () => slipway("status").catch(() => false));
  await deploy(1);
  await slipway("domain", "add", DOMAIN);
  stage.see("MariaDB has the rows.", (await database.query("SELECT id FROM slipway.deployment")).length, 1);
  // The cluster has no Ingress controller, so requests go to a node port.
  const exposed = ['--patch={"spec":{"type":"NodePort"}}', "--output=jsonpath={.spec.ports[0].nodePort}"];
  const door = { port: Number(await kubectl("patch", "service", "slipway", ...exposed)), host: DOMAIN };
  const served = await stage.awaitThat(
    "The service routes through the edge proxy to a pod.",
    async () => (await ask(door)).answer,
  );
  const shop = await pods("apps");
  stage.see(
    "The pod is in the namespace apps.",
    [served.pod],
    shop.map(({ name }) => name),
  );

  stage.tell("Slipway's node is drained.");
  const second = await stage.own(() => KubernetesNode.start(cluster, "second"));
  await kubectl("drain", first.name, "--pod-selector=app=slipway", "--delete-emptydir-data");
  await stage.awaitThat(
    "Its next pod is on the other node.",
    async () => (await pods("slipway"))[0]?.node === second.name,
  );
  await stage.awaitThat("Requests are served again.", async () => (await ask(door)).answer);
  stage.see("The application's pod kept running.", await pods("apps"), shop);

  stage.tell("Slipway's node loses power while a deployment waits for a node.");
  await kubectl("cordon", second.name);
  const waiting = deploy(2).catch(() => undefined);
  await stage.until("The release command has a pod.", async () =>
    (await cluster.read("/api/v1/namespaces/apps/pods?fieldSelector=status.phase=Pending")).includes(
      '"name"',
    ),
  );
  await second.kill();
  await waiting;
  await kubectl("uncordon", first.name);
  // This taint is the only way to tell Kubernetes that the pod will never write to its volume again.
  await kubectl("taint", "node", second.name, "node.kubernetes.io/out-of-service=nodeshutdown:NoExecute");
  await stage.awaitThat(
    "The next pod completes the deployment, and traffic reaches it.",
    async () => (await pods("slipway"))[0]?.node === first.name && (await ask(door)).answer?.version === "2",
  );
});
