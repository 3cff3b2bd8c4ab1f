/** Loads the API server's address and credentials from a kubeconfig, or from the service account of Slipway's own pod. */

import { readFile } from "node:fs/promises";
import { isIPv6 } from "node:net";
import { delimiter, dirname, join, resolve } from "node:path";

import { decodeText } from "../../model/text-decoding.ts";
import type { OutboundTlsAndProxy } from "../../network/outbound-request.ts";
import { parseProxy, selectProxy, type ProxyEnv } from "../../network/proxy-choice.ts";
import { basicAuthorization } from "../../network/proxy-tunnel.ts";
import type { K8sClusterSettings } from "./cluster-settings.ts";
import { K8sCredentialPlugin, type ExecCredential } from "./credential-plugin.ts";
import {
  hasStaticCredentials,
  ONE_KUBECONFIG_HINT,
  selectKubeContext,
  type KubeContext,
} from "./kubeconfig.ts";

const SERVICE_ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount";

type Settings = Pick<K8sClusterSettings, "kubeconfig" | "context">;

export interface K8sConnectionConfig extends OutboundTlsAndProxy {
  readonly server: URL;
  readonly token: string | undefined;
  /** Headers for basic authentication and impersonation. A token overrides the `authorization` header. */
  readonly headers: Readonly<Record<string, string | string[]>>;
}

/**
 * Rereads the credential files for each request, so a rotated token takes effect immediately. Errors never quote file
 * contents.
 */
export class K8sConfigLoader {
  readonly #settings: Settings;
  readonly #environment: ProxyEnv;
  readonly #onWarning: ((warning: string) => void) | undefined;
  readonly #plugin: K8sCredentialPlugin;
  #parsed: { readonly content: string; readonly context: KubeContext } | undefined;

  /** `onWarning` is called for fields that have no effect, each time the kubeconfig changes. */
  constructor(settings: Settings, environment: ProxyEnv, onWarning?: (warning: string) => void) {
    this.#settings = settings;
    this.#environment = environment;
    this.#onWarning = onWarning;
    this.#plugin = new K8sCredentialPlugin(dirname(settings.kubeconfig ?? ""), environment);
  }

  async get(): Promise<K8sConnectionConfig> {
    const { kubeconfig: path } = this.#settings;
    if (path === undefined) return this.#inCluster();
    const { cluster, user } = await this.#readContext(path);
    const server = URL.parse(cluster.server ?? "");
    if (server === null || !/^https?:$/.test(server.protocol))
      throw new Error(`the "server" in ${path} must be a URL that starts with https:// or http://`);
    const load = async (
      name: string,
      file: string | undefined,
      data?: string,
    ): Promise<string | undefined> => {
      if (data !== undefined) return Buffer.from(data, "base64").toString();
      return file && read(resolve(dirname(path), file), `the "${name}" file in ${path}`);
    };
    const ca = await load(
      "certificate-authority",
      cluster["certificate-authority"],
      cluster["certificate-authority-data"],
    );
    const provided: Partial<ExecCredential> =
      user.exec && !hasStaticCredentials(user) ? await this.#plugin.get(user.exec, cluster, ca) : {};
    const fromFile = await load("tokenFile", user.tokenFile).catch((error: unknown) => {
      if (user.token === undefined) throw error;
    });
    const token = (provided.token || fromFile || user.token)?.trim();
    const cert =
      provided.clientCertificateData ||
      (await load("client-certificate", user["client-certificate"], user["client-certificate-data"]));
    const key =
      provided.clientKeyData || (await load("client-key", user["client-key"], user["client-key-data"]));
    if (!cert !== !key)
      throw new Error(`${path} needs both "client-certificate" and "client-key", or neither`);
    const { "tls-server-name": servername, "proxy-url": proxyUrl } = cluster;
    const tls = {
      ...(ca && { ca }),
      ...(cert && key && { cert, key }),
      ...(servername && { servername }),
      ...(cluster["insecure-skip-tls-verify"] && { rejectUnauthorized: false }),
    };
    const proxy = proxyUrl
      ? parseProxy(proxyUrl, `"proxy-url" in ${path}`)
      : selectProxy(server, this.#environment);
    return { server, token, tls, proxy, headers: toHeaders(user, server) };
  }

  /** Call when the API server has rejected the credentials. */
  refused(): void {
    this.#plugin.expire();
  }

  async #inCluster(): Promise<K8sConnectionConfig> {
    const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port = "443" } = this.#environment;
    if (host === undefined)
      throw new Error('Slipway is not running in a cluster, so the region requires a "kubeconfig"');
    const own = (name: string): Promise<string> => read(join(SERVICE_ACCOUNT, name));
    return {
      server: new URL(`https://${isIPv6(host) ? `[${host}]` : host}:${port}`),
      token: (await own("token")).trim(),
      tls: { ca: await own("ca.crt") },
      proxy: undefined,
      headers: {},
    };
  }

  async #readContext(path: string): Promise<KubeContext> {
    const content = await read(path).catch((error: Error) => {
      throw path.includes(delimiter) ? new Error(`${error.message}. ${ONE_KUBECONFIG_HINT}`) : error;
    });
    if (this.#parsed?.content !== content) {
      this.#parsed = { content, context: selectKubeContext(content, path, this.#settings.context) };
      for (const warning of this.#parsed.context.warnings) this.#onWarning?.(warning);
    }
    return this.#parsed.context;
  }
}

function toHeaders(user: KubeContext["user"], server: URL): K8sConnectionConfig["headers"] {
  const { username, password = "", as } = user;
  const authorization =
    username === undefined
      ? basicAuthorization(server)
      : `Basic ${Buffer.from(`${username}:${password}`).toString("base64")}`;
  const headers: Record<string, string | string[]> = authorization === undefined ? {} : { authorization };
  if (as === undefined) return headers;
  const impersonate = (name: string, values: readonly string[] | null | undefined): void => {
    // Node writes one byte per character of a header, and the API server expects UTF-8.
    if (values?.length)
      headers[`impersonate-${name}`] = values.map((value) => Buffer.from(value).toString("latin1"));
  };
  impersonate("user", [as]);
  impersonate("uid", user["as-uid"] === undefined ? [] : [user["as-uid"]]);
  impersonate("group", user["as-groups"]);
  for (const [name, values] of Object.entries(user["as-user-extra"] ?? {}))
    impersonate(`extra-${encodeURIComponent(name)}`, values);
  return headers;
}

function read(path: string, name = path): Promise<string> {
  return readFile(path).then(
    (bytes) => decodeText(bytes).text,
    ({ code }: NodeJS.ErrnoException) => {
      throw new Error(`${name} cannot be read (${code})`);
    },
  );
}
