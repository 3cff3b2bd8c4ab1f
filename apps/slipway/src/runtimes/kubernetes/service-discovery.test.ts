import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { toStoredK8sPatch } from "../../model/patch/parse-kubernetes-patch.ts";
import { toK8sServiceName } from "../../model/service-discovery.ts";
import { buildK8sManifests, toK8sWorkload } from "./desired-objects.ts";

const SITE = { region: "eu", identity: "secret", graceMs: 30_000 };
const DISCOVERY = { namespaces: { eu: "apps" }, links: { "http://127.0.0.1:20001": "shop-api" } };
const VARIABLES = {
  SHOP_API_URL: "http://127.0.0.1:20001",
  SIDECAR_URL: "http://127.0.0.1:9000",
  WORD: "constructor",
};

function objects(cluster, worker) {
  const spec = { deployment: "shop-1a", host: "shop", start: "/app", variables: VARIABLES, worker };
  const program = toK8sWorkload(
    SITE,
    { ...spec, cluster: { place: "shop/production", ...cluster } },
    worker ? "worker" : "web",
  );
  return buildK8sManifests(SITE, program, { reference: "shop:1" });
}
const labelsOf = (all) => all.at(-1).spec.template.metadata.labels;

describe("service discovery", () => {
  it("replaces only the links with Service URLs", () => {
    const [{ data }] = objects({ discovery: DISCOVERY });
    const values = Object.keys(VARIABLES).map((name) => atob(data[name]));
    assert.deepEqual(values, ["http://shop-api.apps.svc:80", VARIABLES.SIDECAR_URL, VARIABLES.WORD]);
  });

  it("does not change the objects of a version that was planned without it in this region", () => {
    assert.deepEqual(objects({ discovery: { ...DISCOVERY, namespaces: { us: "apps" } } }), objects({}));
    assert.equal(labelsOf(objects({}))["app.kubernetes.io/name"], undefined);
  });

  it("keeps a label of the patch, and does not add that label to other processes", () => {
    const template = { metadata: { labels: { "app.kubernetes.io/name": "store" } } };
    const patch = toStoredK8sPatch([{ kind: "Deployment", metadata: { name: "web" }, spec: { template } }]);
    const [web, worker] = [undefined, "mail"].map((name) =>
      labelsOf(objects({ discovery: DISCOVERY, patch }, name)),
    );
    assert.deepEqual([web["app.kubernetes.io/name"], worker["app.kubernetes.io/name"]], ["store", undefined]);
    assert.deepEqual(
      [web["app.kubernetes.io/version"], worker["app.kubernetes.io/component"]],
      ["shop-1a", "mail"],
    );
  });

  it("derives a valid Service name from a label that starts with a digit", () => {
    assert.notEqual(toK8sServiceName("3d"), toK8sServiceName("app-3d"));
    assert.equal(toK8sServiceName("3d"), "app--3d");
    assert.match(toK8sServiceName("3".repeat(63)), /^[a-z][a-z0-9-]{0,62}$/);
  });
});

it("puts the application's identity into its Secret without changing the pods, and lets a variable win", () => {
  const build = (identity) => {
    const spec = { deployment: "shop-1a", host: "shop", start: "/app", variables: VARIABLES, identity };
    return buildK8sManifests(SITE, toK8sWorkload(SITE, spec, "web"), { reference: "shop:1" });
  };
  const [secret, ...workload] = build({ current: () => ({ SLIPWAY_APP_COMMIT: "abc", WORD: "other" }) });
  assert.deepEqual([atob(secret.data.SLIPWAY_APP_COMMIT), atob(secret.data.WORD)], ["abc", VARIABLES.WORD]);
  assert.deepEqual(workload, build(undefined).slice(1));
});
