import assert from "node:assert/strict";
import { once } from "node:events";
import { it } from "node:test";

import { until } from "@holdfast/testkit";

import { ApiError } from "../cluster-api.ts";
import { ReplicatedEdge } from "./replicated-edge.ts";
import { decodeRoutesConfigMap } from "./routes-document.ts";

const POD = {
  metadata: { name: "a", uid: "a" },
  status: {
    podIP: "127.0.0.1",
    conditions: ["ContainersReady", "Ready"].map((type) => ({ type, status: "True" })),
    containerStatuses: [{ state: { running: {} } }],
  },
};

/** Runs Slipway's side of a region with ready replicas, which always have the stored routes. */
function openRegion(t, pods = [POD]) {
  const closing = new AbortController();
  const region = { isReachable: true, lost: undefined, resets: 0, configMap: undefined, programs: [] };
  const api = {
    list: async (path) => ({ items: path.endsWith("/pods") ? pods : [], metadata: {} }),
    stream: () => once(closing.signal, "abort").then(() => []),
    async call(path, { body, signal } = {}) {
      const isLost = path.includes(`/pods/${region.lost}:`);
      if (path.endsWith("/visit") && region.resets-- > 0)
        throw Object.assign(new Error("aborted"), { code: "ECONNRESET" });
      if (path.endsWith("/visit")) return isLost ? once(signal, "abort") : { status: 200 };
      if (path.endsWith("/sync")) {
        if (!region.isReachable || isLost) throw new ApiError(503, "no route to the pod");
        const { version = 0, programs = [] } = decodeRoutesConfigMap(region.configMap ?? {}) ?? {};
        const deployments = programs.map(({ deployment }) => deployment);
        const drained = body.drains.map(({ id }) => id);
        return { version, isCurrent: true, deployments, health: {}, drained, wanted: [], traffic: [] };
      }
      region.configMap = body ?? region.configMap;
      return region.configMap ?? Promise.reject(new ApiError(404, "not found"));
    },
  };
  const edge = new ReplicatedEdge({
    namespace: { api, name: "apps", pathOf: (kind) => kind },
    site: { region: "eu", identity: "identity" },
    isExclusive: true,
    programs: () => region.programs,
    onChange: () => undefined,
  });
  const running = edge.run(closing.signal);
  t.after(() => {
    closing.abort();
    return running;
  });
  /** Resolves when the ConfigMap contains exactly these deployments. */
  const publish = async (...deployments) => {
    region.programs = deployments.map((name) => ({ name, role: "web", spec: { deployment: name } }));
    edge.publish({ hosts: new Map([["shop", { deployment: deployments.at(-1) }]]), services: new Map() });
    await until(() => decodeRoutesConfigMap(region.configMap ?? {})?.programs.length === deployments.length);
  };
  return { region, edge, publish };
}

it("keeps a deployment that a replica may have received after its last report", async (t) => {
  const { region, edge, publish } = openRegion(t);
  await publish("v1");
  await edge.whenRouted(t.signal);
  region.isReachable = false;
  await until(() => !edge.isResponsive);
  await publish("v1", "v2");
  await publish("v1");
  assert.equal(edge.isInUse("v2"), true);
  region.isReachable = true;
  await until(() => !edge.isInUse("v2"));
  assert.equal(edge.isInUse("v1"), true);
});

it("repeats a smoke test whose response the API server cut off", async (t) => {
  const { region, edge } = openRegion(t);
  region.resets = 3;
  assert.deepEqual(await edge.visit("shop", t.signal), { status: 200 });
});

it("completes a smoke test, a switch and a drain after a replica's node is lost", async (t) => {
  const pods = ["a", "b"].map((name) => ({
    ...POD,
    metadata: { name, uid: name },
    spec: { nodeName: name },
  }));
  const { region, edge, publish } = openRegion(t, pods);
  await publish("v1");
  await edge.whenRouted(t.signal);
  region.lost = "a";
  assert.deepEqual(await edge.visit("shop", t.signal), { status: 200 });
  assert.deepEqual([edge.isUnreachableOn("a"), edge.isUnreachableOn("b")], [true, false]);
  await publish("v1", "v2");
  const waits = Promise.all([edge.whenRouted(t.signal), edge.whenDrained("v1", t.signal)]);
  assert.equal(edge.isInUse("v0"), true);
  // The control plane marks the pod as not ready, but its containers still appear to run.
  pods[0].status = { ...POD.status, conditions: [] };
  const now = performance.now.bind(performance);
  t.mock.method(performance, "now", () => now() + 10_000);
  await waits;
  assert.equal(edge.isInUse("v0"), false);
});
