/** The control plane of a real Kubernetes on free ports, for tests and demonstrations: etcd, API server, controllers and scheduler. */

import { execFile } from "node:child_process";
import { createSign, generateKeyPairSync, randomBytes } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { get } from "node:https";
import { homedir } from "node:os";
import { delimiter, join } from "node:path";

import { takeFreePort } from "../src/network/free-port.ts";
import { ServerProcess } from "./server-process.ts";

const FOLDER = ".cache/slipway/kubernetes";
const PROGRAMS = [
  "etcd",
  "kube-apiserver",
  "kube-controller-manager",
  "kube-scheduler",
  "kubelet",
  "kubectl",
];
const ISSUER = "https://kubernetes.default.svc";
/** The API server takes a token for so long after its end. */
const LEEWAY_SECONDS = 60;

/** The cluster's programs are looked for where `.ci/run` puts them, and then on the path. */
export const KUBERNETES_PATH = [
  join(homedir(), FOLDER, "bin"),
  process.env["PATH"],
  "/usr/sbin",
  "/sbin",
].join(delimiter);

export function isInstalled(program: string): boolean {
  return KUBERNETES_PATH.split(delimiter).some((folder) => existsSync(join(folder, program)));
}

/** Why no control plane can be started here. Undefined if one can. */
export function kubernetesMissing(): string | undefined {
  const missing = PROGRAMS.find((program) => !isInstalled(program));
  const how = `micromamba create -y -p ~/${FOLDER} -c conda-forge kubernetes-server=1.34.3 kubernetes-client=1.34.3 etcd`;
  return missing === undefined ? undefined : `needs ${missing}: ${how}`;
}

export interface ClusterOptions {
  /** The name of its context. */
  readonly name?: string;
  /** Where pods reach its API server. It then listens on all addresses, so this is for a network namespace of one's own. */
  readonly address?: string;
}

/** It has no node: pods stay pending until `KubernetesNode` brings one. */
export class KubernetesCluster implements AsyncDisposable {
  readonly name: string;
  readonly folder: string;
  /** Of the API server, on loopback: a test's process connects to nothing else. */
  readonly url: string;
  /** A file that gives all rights. */
  readonly kubeconfig: string;
  /** That of `kubeconfig`. */
  readonly token = randomBytes(16).toString("hex");
  readonly certificateFile: string;
  readonly #address: string | undefined;
  readonly #keyFile: string;
  readonly #etcdUrl: string;
  readonly #etcd = new ServerProcess();
  readonly #apiServer = new ServerProcess();
  readonly #scheduler = new ServerProcess();
  readonly #controllers = new ServerProcess();
  readonly #others: ServerProcess[] = [];

  private constructor(
    folder: string,
    { name = "test", address }: ClusterOptions,
    url: string,
    etcdUrl: string,
  ) {
    this.name = name;
    this.#address = address;
    this.folder = folder;
    this.url = url;
    this.kubeconfig = join(folder, "kubeconfig");
    this.certificateFile = join(folder, "apiserver.crt");
    this.#keyFile = join(folder, "accounts.key");
    this.#etcdUrl = etcdUrl;
  }

  /** Makes its files in `folder`, and starts it. */
  static async start(folder: string, options: ClusterOptions = {}): Promise<KubernetesCluster> {
    // As its certificate names it.
    const url = `https://${options.address === undefined ? "127.0.0.1" : "localhost"}:${await takeFreePort()}`;
    const cluster = new KubernetesCluster(folder, options, url, `http://127.0.0.1:${await takeFreePort()}`);
    const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
    mkdirSync(folder, { recursive: true });
    writeFileSync(cluster.#keyFile, privateKey.export({ type: "pkcs1", format: "pem" }));
    writeFileSync(join(folder, "tokens.csv"), `${cluster.token},admin,admin,system:masters\n`);
    writeFileSync(cluster.kubeconfig, kubeconfigOf([{ cluster, user: { token: cluster.token } }]));
    try {
      await cluster.#startEtcd();
      await cluster.restartApiServer();
    } catch (error) {
      await cluster[Symbol.asyncDispose]();
      throw error;
    }
    return cluster;
  }

  async #startEtcd(): Promise<void> {
    const peer = `http://127.0.0.1:${await takeFreePort()}`;
    const flags = {
      "data-dir": join(this.folder, "etcd"),
      "listen-client-urls": this.#etcdUrl,
      "advertise-client-urls": this.#etcdUrl,
      "listen-peer-urls": peer,
      "initial-advertise-peer-urls": peer,
      "initial-cluster": `default=${peer}`,
    };
    await this.#etcd.start({ ...commandOf("etcd", flags), health: `${this.#etcdUrl}/health` });
  }

  /**
   * Starts it on the same objects and port. It refuses to resume a watch that has missed a change: 410 Gone. The controllers are started
   * anew too: they would pause for up to a minute before they look again, and take the nodes for lost meanwhile.
   */
  async restartApiServer(): Promise<void> {
    await this.killApiServer();
    const { hostname, port } = new URL(this.url);
    const flags = {
      "etcd-servers": this.#etcdUrl,
      "bind-address": this.#address === undefined ? hostname : "0.0.0.0",
      "advertise-address": this.#address ?? hostname,
      "secure-port": port,
      "cert-dir": this.folder,
      "endpoint-reconciler-type": this.#address === undefined ? "none" : "lease",
      "service-cluster-ip-range": "10.96.0.0/24",
      "service-account-issuer": ISSUER,
      "service-account-key-file": this.#keyFile,
      "service-account-signing-key-file": this.#keyFile,
      "token-auth-file": join(this.folder, "tokens.csv"),
      "authorization-mode": "RBAC",
      "kubelet-preferred-address-types": "InternalIP",
      // The pods of a node that is gone are given up after seconds, not after five minutes.
      "default-not-ready-toleration-seconds": 1,
      "default-unreachable-toleration-seconds": 1,
    };
    await this.#apiServer.start({ ...commandOf("kube-apiserver", flags), health: () => this.has("/readyz") });
    await this.#startControllers();
  }

  /** As a crash. Pods go on. */
  async killApiServer(): Promise<void> {
    await Promise.all([this.#scheduler, this.#controllers, this.#apiServer].map((server) => server.kill()));
  }

  async #startControllers(): Promise<void> {
    const alone = { kubeconfig: this.kubeconfig, "leader-elect": false, "secure-port": 0 };
    const controllers = {
      ...alone,
      "service-account-private-key-file": this.#keyFile,
      "root-ca-file": this.certificateFile,
      "node-monitor-period": "2s",
      "node-monitor-grace-period": "20s",
      "flex-volume-plugin-dir": join(this.folder, "volume-plugins"),
    };
    const hasAccount = () => this.has("/api/v1/namespaces/default/serviceaccounts/default");
    await Promise.all([
      this.#scheduler.start(commandOf("kube-scheduler", alone)),
      this.#controllers.start({ ...commandOf("kube-controller-manager", controllers), health: hasAccount }),
    ]);
  }

  /** Starts one more of Kubernetes' programs. It ends with the cluster. */
  run(program: string, flags: Flags): Promise<void> {
    const server = new ServerProcess();
    this.#others.push(server);
    return server.start(commandOf(program, flags));
  }

  /** Whether the API server answers this path with 200. */
  async has(path: string): Promise<boolean> {
    return (await this.read(path)) !== undefined;
  }

  /** What the API server answers to this path. Undefined for anything but 200. It takes far less time than `kubectl`. */
  read(path: string): Promise<string | undefined> {
    const headers = { authorization: `Bearer ${this.token}` };
    return new Promise((resolve, reject) => {
      get(`${this.url}${path}`, { ca: readFileSync(this.certificateFile), headers }, (response) => {
        let text = "";
        response.setEncoding("utf8").on("data", (piece: string) => (text += piece));
        response.on("error", reject).on("end", () => resolve(response.statusCode === 200 ? text : undefined));
      }).on("error", reject);
    });
  }

  /** Runs `kubectl` with all rights, and resolves with its output. `input` is for `--filename=-`. */
  kubectl(words: readonly string[], input = ""): Promise<string> {
    const env = { PATH: KUBERNETES_PATH, HOME: this.folder, KUBECONFIG: this.kubeconfig };
    return new Promise((resolve, reject) => {
      execFile("kubectl", words, { env, maxBuffer: Infinity }, (error, output) =>
        error === null ? resolve(output) : reject(new Error(error.message)),
      )
        .stdin?.on("error", () => undefined) // Most commands do not read it.
        .end(input);
    });
  }

  /** A token of a service account that the API server refuses after `seconds`. It would itself issue none for less than ten minutes. */
  async tokenOf(namespace: string, name: string, seconds: number): Promise<string> {
    const account = await this.read(`/api/v1/namespaces/${namespace}/serviceaccounts/${name}`);
    if (account === undefined) throw new Error(`There is no service account ${name} in ${namespace}.`);
    const { uid } = (JSON.parse(account) as { metadata: { uid: string } }).metadata;
    const claims = {
      iss: ISSUER,
      aud: [ISSUER],
      sub: `system:serviceaccount:${namespace}:${name}`,
      exp: Math.floor(Date.now() / 1_000) + seconds - LEEWAY_SECONDS,
      "kubernetes.io": { namespace, serviceaccount: { name, uid } },
    };
    const signed = [{ alg: "RS256" }, claims]
      .map((part) => Buffer.from(JSON.stringify(part)).toString("base64url"))
      .join(".");
    return `${signed}.${createSign("sha256").update(signed).sign(readFileSync(this.#keyFile), "base64url")}`;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.killApiServer();
    await Promise.all([...this.#others, this.#etcd].map((server) => server.kill()));
  }
}

/** The text of a kubeconfig with a context for each cluster, by its name. The first is the current one. */
export function kubeconfigOf(
  entries: readonly { readonly cluster: KubernetesCluster; readonly user: object }[],
): string {
  return JSON.stringify({
    apiVersion: "v1",
    kind: "Config",
    "current-context": entries[0]?.cluster.name,
    contexts: entries.map(({ cluster: { name } }) => ({ name, context: { cluster: name, user: name } })),
    users: entries.map(({ cluster: { name }, user }) => ({ name, user })),
    clusters: entries.map(({ cluster: { name, url, certificateFile } }) => ({
      name,
      cluster: { server: url, "certificate-authority": certificateFile },
    })),
  });
}

type Flags = Readonly<Record<string, string | number | boolean>>;

/** It counts as started at once. */
function commandOf(command: string, flags: Flags) {
  const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
  return { command, args, environment: { PATH: KUBERNETES_PATH }, health: () => Promise.resolve(true) };
}
