import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { findManualK8sChanges } from "./manual-changes.ts";
import { podExitReason, podStartBlocker } from "./start-blockers.ts";
import { PodWaitTimer } from "./wait-reasons.ts";

const waiting = (reason, message, uid = "1") => ({
  metadata: { uid },
  status: { containerStatuses: [{ name: "app", state: { waiting: { reason, message } } }] },
});

describe("a problem reported by a cluster", () => {
  it("is final for a denied pull only after the kubelet has retried it", () => {
    const waitTimer = new PodWaitTimer({ rollout: 600_000, health: 5_000 });
    const check = (reason, uid) =>
      waitTimer.check({ ...podStartBlocker(waiting(reason, "401 Unauthorized", uid)), stage: "rollout" }, 0);
    for (const reason of ["ErrImagePull", "ErrImagePull", "ImagePullBackOff", "ImagePullBackOff"])
      assert.equal(check(reason, "1"), undefined);
    assert.equal(check("ErrImagePull", "2"), undefined, "the first attempt of another pod");
    assert.equal(check("ErrImagePull", "1"), "its image cannot be pulled: 401 Unauthorized");
  });

  it("is final for a missing image, but not for an unavailable registry", () => {
    assert.equal(podStartBlocker(waiting("ErrImagePull", 'pull "r.example/a": not found')).isFinal, true);
    assert.partialDeepStrictEqual(
      podStartBlocker(waiting("ImagePullBackOff", 'pull "r.example/a@sha256:401": i/o timeout')),
      { isFinal: false },
    );
    assert.match(
      podStartBlocker(waiting("ErrImagePull", 'pull "localhost:7070/a": connection refused')).reason,
      /--registry$/,
    );
    assert.match(
      podStartBlocker(waiting("ErrImagePull", 'pull "localhost:7070/a": 401 Unauthorized')).reason,
      /Unauthorized$/,
    );
  });

  it("includes a suggested fix for a program with file capabilities", () => {
    const message = "exec /usr/local/bin/httpd: operation not permitted\n";
    for (const reason of ["Error", "StartError"])
      assert.match(podExitReason({ exitCode: 1, reason, message }), /setcap -r.*add: \[NET_BIND_SERVICE\]/);
    const other = { exitCode: 1, reason: "Error", message: "chown /data: operation not permitted" };
    assert.equal(podExitReason(other), "its process exited with code 1");
  });

  it("names who changed which fields, ignoring controllers", () => {
    const containers = {
      'k:{"name":"app"}': { "f:image": {}, "f:env": { 'k:{"name":"DEBUG"}': { ".": {}, "f:value": {} } } },
    };
    const managedFields = [
      {
        manager: "kube-controller-manager",
        subresource: "scale",
        fieldsV1: { "f:spec": { "f:replicas": {} } },
      },
      { manager: "kubectl-label", fieldsV1: { "f:metadata": {} } },
      { manager: "kubectl-edit", fieldsV1: { "f:spec": { "f:containers": containers } } },
    ];
    const desired = {
      paused: false,
      nodeSelector: { a: "b" },
      containers: [{ name: "app", cpu: "1000m", env: [{ name: "A" }] }],
    };
    const spec = { containers: [{ name: "app", cpu: "1", env: [{ name: "DEBUG" }] }] };
    const metadata = { name: "shop", managedFields };
    const [change, removal, ...others] = findManualK8sChanges(
      { kind: "Deployment", metadata, spec: desired },
      { metadata, spec },
    );
    assert.match(
      removal,
      /^a manual change removed spec.nodeSelector, spec.containers\[app\].env\[A\] of the /,
    );
    assert.match(
      change,
      /^kubectl-edit changed spec.containers\[app\].image, spec.containers\[app\].env\[DEBUG\] of the Deployment shop\./,
    );
    assert.deepEqual(others, []);
  });

  it("does not count toward any timeout while the cluster is unreachable", () => {
    const waitTimer = new PodWaitTimer({ rollout: 10_000, health: 5_000 });
    const at = (seconds, stage) => waitTimer.check({ stage, reason: stage }, 1_000 * seconds);
    const verdicts = [
      at(0, "rollout"),
      at(6, "cluster"),
      at(3_600, "rollout"),
      at(3_603, "health"),
      at(3_607, "health"),
    ];
    assert.deepEqual(new Set(verdicts), new Set([undefined]));
    assert.equal(at(3_608, "health"), "timed out after 5 s: health");
  });
});
