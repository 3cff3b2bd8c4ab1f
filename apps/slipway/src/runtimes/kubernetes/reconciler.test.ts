import assert from "node:assert/strict";
import { it } from "node:test";

import { ApiError } from "./cluster-api.ts";
import { buildK8sManifests, toK8sWorkload } from "./desired-objects.ts";
import { K8sReconciler } from "./reconciler.ts";
import { FakeNamespace } from "./testing/fake-namespace.ts";

const SITE = { region: "eu", identity: "secret", graceMs: 30_000 };
const PULL = { reference: "registry.example/shop@sha256:" + "0".repeat(64) };
const SPEC = { deployment: "shop-1", host: "shop.localhost", artifact: "", image: PULL.reference, start: "" };
const AUTOSCALER = "HorizontalPodAutoscaler";

/** Reconciles a warm version that must grow to three pods. `errors` maps a kind to the error for its patches. */
function growWarmVersion(errors = {}) {
  const patch = [{ kind: AUTOSCALER, spec: { maxReplicas: 3 } }];
  const program = toK8sWorkload(SITE, { ...SPEC, cluster: { patch } }, "web");
  const accepted = [];
  const call = async (kind, { body }) => {
    if (errors[kind] !== undefined) throw errors[kind];
    accepted.push(`${kind} ${body.spec.minReplicas ?? body.spec.replicas}`);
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
  const input = { programs: [program], releasing: new Set(), scheduled: new Map(), early: new Set() };
  return {
    /** Resolves with the patches that were accepted during the pass. */
    pass: () => reconciler.pass(input).then(() => accepted.splice(0)),
    rejection: () => reconciler.rejections.get(program.name),
  };
}

it("raises the autoscaler's minimum before it scales a warm version up, and sends each patch once", async () => {
  const { pass } = growWarmVersion();
  assert.deepEqual(await pass(), [`${AUTOSCALER} 3`, "Deployment 3"]);
  assert.deepEqual(await pass(), []);
});

it("keeps that order if the autoscaler has changed concurrently", async () => {
  const errors = { [AUTOSCALER]: new ApiError(409, "the object has been modified") };
  const { pass, rejection } = growWarmVersion(errors);
  assert.deepEqual([await pass(), rejection()], [[], undefined]);
  delete errors[AUTOSCALER];
  assert.deepEqual(await pass(), [`${AUTOSCALER} 3`, "Deployment 3"]);
});

for (const [error, isFinal] of [
  [new ApiError(400, 'admission webhook "limits" denied the request: too many replicas'), true],
  [new ApiError(500, "failed calling webhook"), false],
])
  it(`scales up, reports the error and retries if the autoscaler's patch gets status ${error.status}`, async (t) => {
    t.mock.timers.enable({ apis: ["Date"], now: Date.now() });
    const errors = { [AUTOSCALER]: error };
    const { pass, rejection } = growWarmVersion(errors);
    assert.deepEqual(await pass(), ["Deployment 3"]);
    assert.equal(rejection().isFinal === true, isFinal);
    assert.ok(rejection().reason.includes(error.message));

    delete errors[AUTOSCALER];
    t.mock.timers.tick(10_000);
    assert.deepEqual([await pass(), rejection()], [[`${AUTOSCALER} 3`], undefined]);
  });
