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
    conditions: [{ type: "Ready", status: "True" }],
    containerStatuses: [{ state: { running: {} } }],
  },
};

/** Runs Slipway's side of a region with one ready replica, which always has the stored routes. */
function openRegion(t) {
  const closing = new AbortController();
  const region = { isReachable: true, configMap: undefined, programs: [] };
  const api = {
    list: async (path) => ({ items: path.endsWith("/pods") ? [POD] : [], metadata: {} }),
    stream: () => once(closing.signal, "abort").then(() => []),
    async call(path, { body } = {}) {
      if (path.endsWith("/sync")) {
        if (!region.isReachable) throw new ApiError(503, "no route to the pod");
        const { version = 0, programs = [] } = decodeRoutesConfigMap(region.configMap ?? {}) ?? {};
        const deployments = programs.map(({ deployment }) => deployment);
        return { version, isCurrent: true, deployments, health: {}, drained: [], wanted: [], traffic: [] };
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
