// The long tests that keep two cores busy, or whose processes must respond in time. No other file runs concurrently with them.

const SLIPWAY = "apps/slipway/";

/** Path prefixes. */
export const HEAVY_FILES: readonly string[] = [
  // One worker per core.
  "packages/simulator/src/batch/",
  // Several servers and databases under load.
  "fault-tests/src/cluster.",
  "fault-tests/src/partitions",
  "tools/compatibility/cluster-upgrade.",
  "e2e/src/upgrade/",
  `${SLIPWAY}src/platform/canary.`,
  // A Kubernetes node with pods.
  `${SLIPWAY}demos/kubernetes/`,
  `${SLIPWAY}src/runtimes/kubernetes/fencing.`,
  `${SLIPWAY}src/runtimes/kubernetes/kubernetes.`,
  "e2e/src/kubernetes/builds/",
  "e2e/src/kubernetes/cluster-faults.",
  "e2e/src/kubernetes/deploy-handlers/",
  "e2e/src/kubernetes/failover/",
  "e2e/src/kubernetes/manifests.",
  "e2e/src/kubernetes/production.",
  "e2e/src/kubernetes/rollout.",
  "e2e/src/kubernetes/stuck-rollback.",
  "e2e/src/stack/stack.",
  // Builds of every artifact.
  "tools/release/rehearsal.",
];

export function isHeavy(path: string): boolean {
  return HEAVY_FILES.some((prefix) => path.startsWith(prefix));
}
