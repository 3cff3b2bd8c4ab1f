/** Where an API server is, and what Slipway shows it: from a kubeconfig, or from the service account of Slipway's own pod. */

import { execFile } from "node:child_process";
import { readFile } from "node:fs/promises";
import { isIPv6 } from "node:net";
import { delimiter, dirname, join, resolve } from "node:path";

import { parse } from "yaml";
import { z } from "zod";

import type { ClusterSettings } from "./cluster-settings.ts";

const SERVICE_ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount";
const PLUGIN_MS_MAX = 30_000;
/** A plugin is asked again this long before its credentials end. */
const EARLY_MS = 30_000;
/** A plugin that has failed is not asked again for this long. */
const PLUGIN_PAUSE_MS = 5_000;
const ONE_FILE = 'Slipway reads one file, which "kubectl config view --flatten" makes of several';

type Environment = Readonly<Record<string, string | undefined>>;

export interface Access {
  readonly server: URL;
  readonly token: string | undefined;
  /** As `node:tls` takes them. */
  readonly tls: {
    readonly ca?: string;
    readonly cert?: string;
    readonly key?: string;
    readonly servername?: string;
    readonly rejectUnauthorized?: boolean;
  };
}

const text = z.string().nullish();
const plugin = z.object({
  apiVersion: z.string(),
  command: z.string(),
  args: z.array(z.string()).nullish(),
  env: z.array(z.object({ name: z.string(), value: z.string() })).nullish(),
  provideClusterInfo: z.boolean().nullish(),
});
const fields = z.record(z.string(), z.unknown());
const kubeconfig = z.object({
  contexts: z.array(z.object({ name: z.string(), context: z.object({ cluster: z.string(), user: text }) })),
  clusters: z.array(z.object({ name: z.string(), cluster: fields })),
  users: z
    .array(z.object({ name: z.string(), user: z.looseObject({ exec: plugin.nullish() }).nullish() }))
    .nullish(),
});
const credential = z.object({
  status: z.object({
    token: text,
    clientCertificateData: text,
    clientKeyData: text,
    expirationTimestamp: text,
  }),
});
type Credential = z.infer<typeof credential>["status"];
type Fields = Readonly<Record<string, unknown>>;

/** Reads its files for each request, so a token that is replaced counts at once. No error has anything of their content. */
export class AccessSource {
  readonly #settings: Pick<ClusterSettings, "kubeconfig" | "context">;
  readonly #environment: Environment;
  #parsed: { readonly content: string; readonly config: z.infer<typeof kubeconfig> } | undefined;
  #given: { readonly by: string; readonly credential: Promise<Credential>; until: number } | undefined;

  constructor(settings: Pick<ClusterSettings, "kubeconfig" | "context">, environment: Environment) {
    this.#settings = settings;
    this.#environment = environment;
  }

  async get(): Promise<Access> {
    const { kubeconfig: path } = this.#settings;
    if (path === undefined) return this.#inCluster();
    const { cluster, user } = await this.#contextIn(path);
    const all: Fields = { ...cluster, ...user };
    const unknown = ["proxy-url", "auth-provider", "username", "as"].find((name) => all[name]);
    if (unknown !== undefined) throw new Error(`Slipway does not support "${unknown}", which ${path} has`);
    const server = URL.parse(String(cluster["server"]));
    if (server === null || !/^https?:$/.test(server.protocol))
      throw new Error(`the cluster in ${path} has no URL as its "server"`);
    const pem = async (name: string): Promise<string | undefined> => {
      const [data, file] = [textIn(all, `${name}-data`), textIn(all, name)];
      if (data !== undefined) return Buffer.from(data, "base64").toString();
      return file && read(resolve(dirname(path), file), `the file of "${name}" in ${path}`);
    };
    const ca = await pem("certificate-authority");
    const info = {
      server: server.href,
      "certificate-authority-data": ca && Buffer.from(ca).toString("base64"),
    };
    const given = user.exec ? await this.#ask(user.exec, dirname(path), info) : {};
    const token = given.token || ((await pem("tokenFile")) || textIn(user, "token"))?.trim();
    const cert = given.clientCertificateData || (await pem("client-certificate"));
    const key = given.clientKeyData || (await pem("client-key"));
    if (!cert !== !key)
      throw new Error(`${path} needs both "client-certificate" and "client-key", or neither`);
    const servername = textIn(cluster, "tls-server-name");
    const tls = {
      ...(ca && { ca }),
      ...(cert && key && { cert, key }),
      ...(servername && { servername }),
      ...(cluster["insecure-skip-tls-verify"] === true && { rejectUnauthorized: false }),
    };
    return { server, token, tls };
  }

  /** The API server has refused what a plugin gave. */
  refused(): void {
    if (this.#given !== undefined)
      this.#given.until = Math.min(this.#given.until, Date.now() + PLUGIN_PAUSE_MS);
  }

  async #inCluster(): Promise<Access> {
    const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port = "443" } = this.#environment;
    if (host === undefined) throw new Error('Slipway runs in no cluster, so the region needs a "kubeconfig"');
    const own = (name: string): Promise<string> => read(join(SERVICE_ACCOUNT, name));
    return {
      server: new URL(`https://${isIPv6(host) ? `[${host}]` : host}:${port}`),
      token: (await own("token")).trim(),
      tls: { ca: await own("ca.crt") },
    };
  }

  /** Ignores the file's `current-context`, or `kubectl config use-context` would move the region to another cluster. */
  async #contextIn(path: string) {
    const content = await read(path).catch((error: Error) => {
      throw path.includes(delimiter) ? new Error(`${error.message}. ${ONE_FILE}`) : error;
    });
    if (this.#parsed?.content !== content) this.#parsed = { content, config: parseKubeconfig(content, path) };
    const { contexts, clusters, users } = this.#parsed.config;
    const { context: wanted } = this.#settings;
    const [found, other] = contexts.filter(({ name }) => wanted === undefined || name === wanted);
    if (found === undefined || other !== undefined) {
      const names = contexts.map(({ name }) => name).join(", ");
      throw new Error(`the region's "context" has to be one of those in ${path}: ${names}`);
    }
    const cluster = clusters.find(({ name }) => name === found.context.cluster)?.cluster;
    if (cluster === undefined)
      throw new Error(`${path} lacks the cluster of its context "${found.name}". ${ONE_FILE}`);
    const named = users?.find(({ name }) => name === found.context.user);
    // kubectl would look in the other files of KUBECONFIG.
    if (found.context.user && named === undefined)
      throw new Error(`${path} lacks the user of its context "${found.name}". ${ONE_FILE}`);
    return { cluster, user: named?.user ?? {} };
  }

  #ask(exec: z.infer<typeof plugin>, folder: string, cluster: object): Promise<Credential> {
    const by = JSON.stringify(exec);
    if (this.#given?.by === by && Date.now() < this.#given.until) return this.#given.credential;
    const spec = { interactive: false, ...(exec.provideClusterInfo === true && { cluster }) };
    const env = {
      ...this.#environment,
      ...Object.fromEntries((exec.env ?? []).map(({ name, value }) => [name, value])),
      KUBERNETES_EXEC_INFO: JSON.stringify({ apiVersion: exec.apiVersion, kind: "ExecCredential", spec }),
    };
    const given = { by, credential: runPlugin(exec, folder, env), until: Number.POSITIVE_INFINITY };
    this.#given = given;
    given.credential.then(
      ({ expirationTimestamp: end }) => {
        if (end) given.until = Math.max(Date.parse(end) - EARLY_MS, Date.now() + PLUGIN_PAUSE_MS);
      },
      () => (given.until = Date.now() + PLUGIN_PAUSE_MS),
    );
    return given.credential;
  }
}

function parseKubeconfig(content: string, path: string): z.infer<typeof kubeconfig> {
  try {
    return kubeconfig.parse(parse(content, { logLevel: "error" }));
  } catch {
    // The parser's message quotes the line, which may have a key.
    throw new Error(`${path} is no kubeconfig with clusters and contexts`);
  }
}

/** What it prints is left out of errors: it may be half a credential. */
function runPlugin({ command, args }: z.infer<typeof plugin>, folder: string, env: Environment) {
  const program = command.includes("/") ? resolve(folder, command) : command;
  return new Promise<Credential>((answer, reject) => {
    const options = { env, timeout: PLUGIN_MS_MAX, killSignal: "SIGKILL" } as const;
    execFile(program, args ?? [], options, (error, stdout) => {
      try {
        if (error !== null) throw new Error("It has failed.");
        answer(credential.parse(JSON.parse(stdout)).status);
      } catch {
        const how = error === null ? "gave no credentials" : `failed (${error.code ?? "no answer"})`;
        reject(
          new Error(`the kubeconfig's command "${command}" ${how}. Run it as Slipway's user to see why`),
        );
      }
    }).stdin?.end();
  });
}

function textIn(given: Fields, name: string): string | undefined {
  const value = given[name];
  return typeof value === "string" && value !== "" ? value : undefined;
}

function read(path: string, name = path): Promise<string> {
  return readFile(path, "utf8").catch(({ code }: NodeJS.ErrnoException) => {
    throw new Error(`${name} cannot be read (${code})`);
  });
}
