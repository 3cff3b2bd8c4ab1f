/** Test cases for every supported form of kubeconfig. The mock API server responds with what it observed about the client. */

import { writeFileSync } from "node:fs";
import { createServer } from "node:https";
import { join } from "node:path";
import type { TestContext } from "node:test";
import type { TLSSocket } from "node:tls";

import { makeCertificate, TemporaryDirectory } from "@holdfast/testkit";

import { listenDuringTest, startProxy } from "../../../network/testing/proxies.ts";

export interface KubeconfigCase {
  readonly cluster?: object;
  readonly user?: object;
  /** Connects through a proxy of this kind, configured by `proxy-url` or by an environment variable. */
  readonly proxy?: readonly ["http" | "https" | "socks5", "proxy-url" | "HTTPS_PROXY"];
  /** What the server should observe, in addition to the defaults of `prepareCase`. Undefined if the connection should fail. */
  readonly seen: object | undefined;
}

const root = makeCertificate({ names: ["root"] });
const authority = makeCertificate({ names: ["authority"], issuer: root, isAuthority: true });
const own = makeCertificate({ names: ["127.0.0.1", "api.test", "192.0.2.1"], issuer: authority });
const client = makeCertificate({ names: ["ada"], issuer: authority });
const chain = client.cert + authority.cert;
const PLUGIN = `const { apiVersion, kind, spec } = JSON.parse(process.env.KUBERNETES_EXEC_INFO);
const { "tls-server-name": name, config } = spec.cluster ?? {};
const token = [process.argv[2], spec.interactive, name, config?.audience].join("/");
console.log(JSON.stringify({ apiVersion, kind, status: JSON.parse(process.env.STATUS ?? "null") ?? { token } }));`;

const exec = (more: object = {}) => ({
  apiVersion: "client.authentication.k8s.io/v1",
  command: "./plugin",
  args: ["first"],
  interactiveMode: "IfAvailable",
  ...more,
});
const trusting = (pem: string) => ({
  "certificate-authority": undefined,
  "certificate-authority-data": btoa(pem),
});
const BEARER = { authorization: "Bearer rye" };

export const KUBECONFIG_CASES: Readonly<Record<string, KubeconfigCase>> = {
  "a root authority in a relative file": { seen: BEARER },
  "an intermediate authority": { cluster: trusting(authority.cert), seen: BEARER },
  "the server's own certificate": { cluster: trusting(own.cert), seen: BEARER },
  "a foreign authority": { cluster: trusting(makeCertificate({ names: ["other"] }).cert), seen: undefined },
  "no authority": { cluster: trusting(""), seen: undefined },
  "insecure-skip-tls-verify": {
    cluster: { ...trusting(""), "insecure-skip-tls-verify": true },
    seen: BEARER,
  },
  "tls-server-name": {
    cluster: { "tls-server-name": "api.test" },
    seen: { ...BEARER, servername: "api.test" },
  },
  "an address as tls-server-name": { cluster: { "tls-server-name": "192.0.2.1" }, seen: BEARER },
  "a wrong tls-server-name": { cluster: { "tls-server-name": "other.test" }, seen: undefined },
  "a token and a token file": { user: { token: "old", tokenFile: "token" }, seen: BEARER },
  "a token and a plugin": { user: { token: "rye", exec: exec() }, seen: BEARER },
  "basic authentication": {
    user: { username: "ada", password: "a:b" },
    seen: { authorization: `Basic ${btoa("ada:a:b")}` },
  },
  "a client certificate chain": {
    user: { "client-certificate-data": btoa(chain), "client-key": "client.key" },
    seen: { client: "ada" },
  },
  impersonation: {
    user: {
      token: "rye",
      as: "zoë",
      "as-uid": "7",
      "as-groups": ["a", "b"],
      "as-user-extra": { "x.test/scope": ["c", "d"] },
    },
    seen: {
      ...BEARER,
      "impersonate-user": "zoë",
      "impersonate-uid": "7",
      "impersonate-group": "a|b",
      "impersonate-extra-x.test%2fscope": "c|d",
    },
  },
  "a v1beta1 plugin": {
    user: { exec: exec({ apiVersion: "client.authentication.k8s.io/v1beta1", interactiveMode: undefined }) },
    seen: { authorization: "Bearer first/false//" },
  },
  "a plugin with cluster information": {
    cluster: {
      "tls-server-name": "api.test",
      extensions: [{ name: "client.authentication.k8s.io/exec", extension: { audience: "eu" } }],
    },
    user: { exec: exec({ provideClusterInfo: true }) },
    seen: { authorization: "Bearer first/false/api.test/eu", servername: "api.test" },
  },
  "a plugin that returns a certificate": {
    user: {
      exec: exec({
        env: [
          {
            name: "STATUS",
            value: JSON.stringify({ clientCertificateData: chain, clientKeyData: client.key }),
          },
        ],
      }),
    },
    seen: { client: "ada" },
  },
  "an HTTP proxy": { proxy: ["http", "proxy-url"], seen: { ...BEARER, servername: "api.test" } },
  "an HTTPS proxy": { proxy: ["https", "proxy-url"], seen: { ...BEARER, servername: "api.test" } },
  "a SOCKS5 proxy": { proxy: ["socks5", "proxy-url"], seen: { ...BEARER, servername: "api.test" } },
  HTTPS_PROXY: { proxy: ["http", "HTTPS_PROXY"], seen: { ...BEARER, servername: "api.test" } },
  "a foreign authority behind a proxy": {
    proxy: ["http", "proxy-url"],
    cluster: trusting(client.cert),
    seen: undefined,
  },
};

/** Starts the servers and writes the files. `expected` is the response to `/version`. */
export async function prepareCase(
  t: TestContext,
  { cluster, user = { token: "rye" }, proxy, seen }: KubeconfigCase,
) {
  const tls = { cert: own.cert + authority.cert, key: own.key };
  const server = createServer(
    { ...tls, ca: root.cert, requestCert: true, rejectUnauthorized: false },
    (request, response) => {
      const socket = request.socket as TLSSocket;
      const headers = Object.entries(request.headersDistinct)
        .filter(([name]) => /^(authorization|impersonate-)/.test(name))
        .map(([name, values = []]) => [name, Buffer.from(values.join("|"), "latin1").toString()]);
      const info = {
        path: request.url?.split("?")[0],
        servername: socket.servername || undefined,
        client: socket.authorized ? socket.getPeerCertificate().subject.CN : undefined,
      };
      response.end(JSON.stringify({ ...info, ...Object.fromEntries(headers) }));
    },
  );
  const port = await listenDuringTest(t, server);
  const via = proxy && { [proxy[1]]: (await startProxy(t, proxy[0], port, tls)).url };
  const address = `https://${proxy ? "api.test" : "127.0.0.1"}:${port}/k8s/7/`;
  const fields = {
    server: address,
    "certificate-authority": "root.pem",
    "proxy-url": via?.["proxy-url"],
    ...cluster,
  };
  const folder = new TemporaryDirectory().path;
  const files = {
    "root.pem": root.cert,
    "client.key": client.key,
    token: "rye\n",
    // The first line of a script cannot name a program whose path has a space.
    plugin: `#!/bin/sh\nexec "${process.execPath}" "$0.cjs" "$@"\n`,
    "plugin.cjs": PLUGIN,
    kubeconfig: JSON.stringify({
      "current-context": "one",
      contexts: [{ name: "one", context: { cluster: "c", user: "u" } }],
      clusters: [{ name: "c", cluster: fields }],
      users: [{ name: "u", user }],
    }),
  };
  for (const [name, content] of Object.entries(files))
    writeFileSync(join(folder, name), content, { mode: 0o700 });
  const environment = { HOME: folder, HTTPS_PROXY: via?.["HTTPS_PROXY"] };
  return {
    kubeconfig: join(folder, "kubeconfig"),
    environment,
    expected: seen && { path: "/k8s/7/version", ...seen },
  };
}
