// Long tests that share an expensive fixture. The selected files of one list run one after another in one process, so a module can
// start the fixture once. Each file must also pass alone, and in any order.

export const SHARED_PROCESSES: readonly (readonly string[])[] = [
  // A Kubernetes cluster with one node.
  [
    "apps/slipway/src/runtimes/kubernetes/fencing.long.test.ts",
    "e2e/src/kubernetes/manifests.long.test.ts",
    "e2e/src/kubernetes/stuck-rollback.long.test.ts",
  ],
  // A Kubernetes cluster without nodes.
  [
    "e2e/src/kubernetes/holdfast-chart/api-server.long.test.ts",
    "e2e/src/kubernetes/replicated-edge.long.test.ts",
  ],
  // A Kubernetes cluster with two nodes, and Slipway's image.
  ["e2e/src/kubernetes/builds/doctor.long.test.ts", "e2e/src/kubernetes/builds/go-monorepo.long.test.ts"],
];
