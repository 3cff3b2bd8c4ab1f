import assert from "node:assert/strict";
import { it } from "node:test";

import { buildK8sManifests, toK8sWorkload } from "./desired-objects.ts";
import { K8sReconciler } from "./reconciler.ts";
import { FakeNamespace } from "./testing/fake-namespace.ts";

const SITE = { region: "eu", identity: "secret", graceMs: 30_000 };
const PULL = { reference: "registry.example/shop@sha256:" + "0".repeat(64) };
const SPEC = { deployment: "shop-1", host: "shop.localhost", artifact: "", image: PULL.reference, start: "" };

/** Reconciles a warm version that must grow to three pods. Each pass resolves with all accepted patches. */
function growWarmVersion(failingKind?: string) {
  const patch = [{ kind: "HorizontalPodAutoscaler", spec: { maxReplicas: 3 } }];
  const program = toK8sWorkload(SITE, { ...SPEC, cluster: { patch } }, "web");
  const sent = [];
  const call = async (kind, { body }) => {
    if (kind === failingKind) throw new Error("the webhook is unavailable");
    sent.push({ kind, ...body });
  };
  const namespace = Object.assign(new FakeNamespace(), { api: { call }, pathOf: (kind) => kind });
  namespace.objects = Object.groupBy(buildK8sManifests(SITE, program, PULL), ({ kind }) => kind);
  const reconciler = new K8sReconciler({
    namespace,
    site: SITE,
    images: { pullOf: async () => PULL },
    placed: [SPEC.deployment],
    begun: {},
    jobUids: {},
    sizeOf: () => ({ replicas: 3, isReserved: true, isScaledUp: true }),
  });
  const pass = async () => {
    await reconciler.pass({
      programs: [program],
      releasing: new Set(),
      scheduled: new Map(),
      early: new Set(),
    });
    return sent.map(({ kind, spec }) => `${kind} ${spec.minReplicas ?? spec.replicas}`);
  };
  return { namespace, sent, pass };
}

it("scales a warm version up only after the watch has shown the autoscaler's new minimum", async () => {
  const { namespace, sent, pass } = growWarmVersion();
  assert.deepEqual(await pass(), ["HorizontalPodAutoscaler 3"]);
  assert.deepEqual(await pass(), ["HorizontalPodAutoscaler 3"]);
  namespace.objects.HorizontalPodAutoscaler = [sent[0]];
  assert.deepEqual(await pass(), ["HorizontalPodAutoscaler 3", "Deployment 3"]);
});

it("scales a warm version up although its autoscaler cannot be changed", async (t) => {
  t.mock.timers.enable({ apis: ["Date"], now: Date.now() });
  const { pass } = growWarmVersion("HorizontalPodAutoscaler");
  assert.deepEqual(await pass(), []);
  t.mock.timers.tick(10_000);
  assert.deepEqual(await pass(), ["Deployment 3"]);
});
