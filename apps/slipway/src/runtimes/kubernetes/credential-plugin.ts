/** Runs the `exec` plugin of a kubeconfig, and caches its credentials. */

import { execFile } from "node:child_process";
import { basename, resolve } from "node:path";

import { toSingleLine } from "@holdfast/ui/text";
import { z } from "zod";

import type { ProxyEnv } from "../../network/proxy-choice.ts";
import type { KubeContext, K8sExecPlugin } from "./kubeconfig.ts";

const TIMEOUT_MS = 30_000;
/** The plugin runs again this long before its credentials expire. */
const EARLY_MS = 30_000;
/** The minimum time between two runs. */
const PAUSE_MS = 5_000;
const CLUSTER_EXTENSION = "client.authentication.k8s.io/exec";

const text = z.string().nullish();
const credential = z
  .object({ token: text, clientCertificateData: text, clientKeyData: text, expirationTimestamp: text })
  .refine(({ token, clientCertificateData }) => token || clientCertificateData);
export type ExecCredential = z.infer<typeof credential>;

export class K8sCredentialPlugin {
  readonly #folder: string;
  readonly #environment: ProxyEnv;
  #cached: { readonly key: string; readonly credential: Promise<ExecCredential>; until: number } | undefined;

  /** `folder` is the directory that contains the kubeconfig. */
  constructor(folder: string, environment: ProxyEnv) {
    this.#folder = folder;
    this.#environment = environment;
  }

  get(exec: K8sExecPlugin, cluster: KubeContext["cluster"], ca: string | undefined): Promise<ExecCredential> {
    const spec = { interactive: false, ...(exec.provideClusterInfo && { cluster: execInfo(cluster, ca) }) };
    const key = JSON.stringify([exec, cluster.server, spec]);
    if (this.#cached?.key === key && Date.now() < this.#cached.until) return this.#cached.credential;
    const env = {
      ...this.#environment,
      ...Object.fromEntries((exec.env ?? []).map(({ name, value = "" }) => [name, value])),
      KUBERNETES_EXEC_INFO: JSON.stringify({ apiVersion: exec.apiVersion, kind: "ExecCredential", spec }),
    };
    const cached = { key, credential: run(exec, this.#folder, env), until: Number.POSITIVE_INFINITY };
    this.#cached = cached;
    cached.credential.then(
      ({ expirationTimestamp: end }) => {
        if (end) cached.until = Math.max(Date.parse(end) - EARLY_MS, Date.now() + PAUSE_MS);
      },
      () => (cached.until = Date.now() + PAUSE_MS),
    );
    return cached.credential;
  }

  /** Call when the API server has rejected the credentials. */
  expire(): void {
    if (this.#cached !== undefined) this.#cached.until = Math.min(this.#cached.until, Date.now() + PAUSE_MS);
  }
}

function execInfo(cluster: KubeContext["cluster"], ca: string | undefined): object {
  return {
    server: cluster.server,
    "tls-server-name": cluster["tls-server-name"],
    "insecure-skip-tls-verify": cluster["insecure-skip-tls-verify"] || undefined,
    "certificate-authority-data": ca && Buffer.from(ca).toString("base64"),
    "proxy-url": cluster["proxy-url"],
    "disable-compression": cluster["disable-compression"] || undefined,
    config: cluster.extensions?.find(({ name }) => name === CLUSTER_EXTENSION)?.extension ?? null,
  };
}

/** Runs the plugin. Error messages omit the plugin's output, which may contain part of a credential. */
function run(
  { command, args, installHint }: K8sExecPlugin,
  folder: string,
  env: ProxyEnv,
): Promise<ExecCredential> {
  const program = basename(command) === command ? command : resolve(folder, command);
  return new Promise((succeed, reject) => {
    const options = { env, timeout: TIMEOUT_MS, killSignal: "SIGKILL" } as const;
    execFile(program, args ?? [], options, (error, stdout) => {
      const provided = error === null ? parseCredential(stdout) : undefined;
      if (provided !== undefined) return succeed(provided);
      const how = error === null ? "returned no credentials" : `failed (${error.code ?? "no response"})`;
      const hint =
        error?.code === "ENOENT" && installHint
          ? toSingleLine(installHint)
          : "Run it as Slipway's user to see why";
      return reject(new Error(`the kubeconfig's command "${command}" ${how}. ${hint}`));
    }).stdin?.end();
  });
}

function parseCredential(output: string): ExecCredential | undefined {
  try {
    return z.object({ status: credential }).parse(JSON.parse(output)).status;
  } catch {
    return undefined;
  }
}
