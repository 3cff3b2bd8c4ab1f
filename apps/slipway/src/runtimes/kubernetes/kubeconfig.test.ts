import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { describe, it } from "node:test";

import { needsPosix } from "@holdfast/testkit";

import { K8sApiClient } from "./cluster-api.ts";
import { K8sConfigLoader } from "./connection-config.ts";
import { selectKubeContext } from "./kubeconfig.ts";
import { KUBECONFIG_CASES, prepareCase } from "./testing/kubeconfig-cases.ts";

describe("Slipway uses a kubeconfig with", { skip: needsPosix("shell scripts") }, () => {
  for (const [name, input] of Object.entries(KUBECONFIG_CASES))
    it(name, async (t) => {
      const { kubeconfig, environment, expected } = await prepareCase(t, input);
      const api = new K8sApiClient(new K8sConfigLoader({ kubeconfig }, environment), t.signal);
      if (expected === undefined) return assert.rejects(api.call("/version"), /CERT|UNABLE_TO/);
      assert.deepEqual(await api.call("/version"), expected);
      assert.deepEqual(await api.call("/version", { method: "POST", body: {} }), expected);
    });
});

it("names a proxy that rejects its password, and omits the password", async (t) => {
  for (const scheme of ["http", "socks5"] as const) {
    const { kubeconfig } = await prepareCase(t, { proxy: [scheme, "proxy-url"], seen: undefined });
    writeFileSync(kubeconfig, readFileSync(kubeconfig, "utf8").replace("p%40ss", "hunter2"));
    await assert.rejects(
      new K8sApiClient(new K8sConfigLoader({ kubeconfig }, {}), t.signal).call("/version"),
      /\(the proxy 127\.0\.0\.1:\d+ failed: it (responded with 407|rejected the user name or password)\)$/,
    );
  }
});

it("shows the installation hint of a missing plugin", async (t) => {
  const exec = { apiVersion: "v1", command: "./missing", installHint: "Install\nit first" };
  const { kubeconfig } = await prepareCase(t, { user: { exec }, seen: undefined });
  await assert.rejects(new K8sConfigLoader({ kubeconfig }, {}).get(), /\(ENOENT\)\. Install it first$/);
});

it("accepts YAML 1.1, and warns about fields that have no effect", () => {
  const { cluster, warnings } = selectKubeContext(
    `contexts: [{ name: one, context: { cluster: c, user: u } }]
clusters:
- { name: base, cluster: &base { server: "https://a.test" } }
- { name: c, cluster: { <<: *base, insecure-skip-tls-verify: no, insecure-skip-tls-verify: yes, proxy: x } }
users:
- { name: unused, user: { exec: {} } }
- { name: u, user: { token: t, as-groups: [a], exec: { apiVersion: v1, command: c, interactiveMode: Always } } }
---
`,
    "file",
    undefined,
  );
  assert.partialDeepStrictEqual(cluster, { server: "https://a.test", "insecure-skip-tls-verify": true });
  assert.deepEqual(
    warnings.map((warning) => /"(.*?)"/.exec(warning)?.[1]),
    ["proxy", "as-groups", "exec", "interactiveMode"],
  );
});
