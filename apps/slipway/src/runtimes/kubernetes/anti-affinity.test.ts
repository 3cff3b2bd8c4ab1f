import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { FakeNamespace } from "./testing/fake-namespace.ts";
import { commandPodWaitReason, podsWaitReason } from "./wait-reasons.ts";

const CONFLICT = "0/1 nodes are available: 1 node(s) didn't satisfy existing pods anti-affinity rules.";

/** `hasKey`: the rule has `matchLabelKeys`, which the API server merges into the selector. */
function podOf(deployment, { hasKey = false, environment = "production", role = "web" } = {}) {
  const own = { key: "slipway/program", operator: "In", values: [deployment] };
  const labelSelector = { matchLabels: { app: "shop" }, matchExpressions: hasKey ? [own] : [] };
  const podAntiAffinity = { requiredDuringSchedulingIgnoredDuringExecution: [{ labelSelector }] };
  const labels = {
    app: "shop",
    "slipway/deployment": deployment,
    "slipway/program": deployment,
    "slipway/role": role,
  };
  return {
    metadata: { name: deployment, labels, annotations: { "slipway/environment": environment } },
    spec: { affinity: { podAntiAffinity } },
  };
}

function reasonOf(live, next, message = CONFLICT) {
  const pod = { ...next, status: { conditions: [{ type: "PodScheduled", status: "False", message }] } };
  const namespace = new FakeNamespace();
  namespace.objects.Pod = [{ ...live, spec: { ...live.spec, nodeName: "a" } }, pod];
  const program = { name: "shop-2", role: next.metadata.labels["slipway/role"], spec: {} };
  const { code, reason } =
    program.role === "release"
      ? commandPodWaitReason(namespace, pod, undefined)
      : podsWaitReason(namespace, program, [{ program, pod }], undefined, { pods: 1, minReadyMs: 0 });
  assert.equal(code, "no_node");
  return reason;
}

describe("a pod that an anti-affinity rule excludes from every node", () => {
  for (const role of ["web", "release"])
    it(`names the live version's rule and how to stop that version first (${role})`, () => {
      assert.match(
        reasonOf(podOf("shop-1"), podOf("shop-2", { hasKey: true, role })),
        /running version shop-1 has a required podAntiAffinity.*"keepsFiles": true.*matchLabelKeys.*promotion, run "slipway stop/,
      );
    });

  it("names its own rule if the live version's rule does not match it", () => {
    const reason = reasonOf(podOf("shop-1", { hasKey: true }), podOf("shop-2"));
    assert.match(reason, /Its required podAntiAffinity also matches the pods of shop-1.*matchLabelKeys/);
  });

  it("does not suggest keepsFiles for the rule of another environment", () => {
    const reason = reasonOf(podOf("shop-1", { environment: "preview" }), podOf("shop-2", { hasKey: true }));
    assert.match(reason, /to the rule in the environment of shop-1/);
  });

  it("gets no advice if another version is not the cause", () => {
    const [live, next] = ["shop-1", "shop-2"].map((name) => podOf(name, { hasKey: true }));
    assert.doesNotMatch(reasonOf(live, next), /podAntiAffinity/);
    assert.doesNotMatch(reasonOf(podOf("shop-1"), next, "1 Insufficient cpu."), /podAntiAffinity/);
  });
});
