// Groups the long tests into areas, which CI selects based on the changed paths. A build and the tests that need it share an
// area.

export interface Area {
  readonly name: string;
  /** The estimated duration on two idle cores. To measure it: npm run test:long -- --area NAME --shard 1/5 */
  readonly minutes: number;
  /** The path prefixes of the area's sources and tests. A file belongs to the areas with the longest matching prefix. */
  readonly paths: readonly string[];
  /** The path prefixes of sources in other areas that these tests exercise closely. */
  readonly dependsOn: readonly string[];
}

const SERVER = "packages/server/src/";
const SLIPWAY = "apps/slipway/src/";
const RESTATE_WIRE = [
  `${SERVER}runtime/invoker/restate/`,
  "interop/src/conformance/",
  "interop/src/harness/",
];

/** Long tests that run with every selection. */
export const ALWAYS_RUN: readonly string[] = [
  "packages/cli/src/init/supported-nodes.",
  "packages/cli/src/parity.",
  "tools/go/module.",
];

export const AREAS: readonly Area[] = [
  {
    name: "simulator",
    minutes: 10,
    paths: ["packages/simulator/", "packages/engine/", "packages/sdk/", "packages/protocol/"],
    dependsOn: [
      `${SERVER}runtime/engine/`,
      `${SERVER}runtime/invoker/`,
      `${SERVER}runtime/processor/`,
      `${SERVER}cluster/`,
    ],
  },
  {
    name: "fault-tests",
    minutes: 5,
    paths: ["fault-tests/"],
    dependsOn: [
      "packages/storage/",
      "packages/engine/",
      `${SERVER}runtime/engine/`,
      `${SERVER}runtime/processor/`,
    ],
  },
  { name: "storage", minutes: 2, paths: ["packages/storage/"], dependsOn: [] },
  {
    name: "shared-log",
    minutes: 10,
    paths: [
      `${SERVER}hosts/embedded/cluster/`,
      "packages/log-postgres/",
      "packages/log-mysql/",
      "packages/log-nats/",
      "packages/storage/src/shared/",
      `${SERVER}cluster/`,
      "packages/cli/src/cluster.",
    ],
    dependsOn: ["packages/storage/src/log/"],
  },
  {
    name: "cluster-faults",
    minutes: 5,
    paths: ["fault-tests/src/cluster."],
    dependsOn: ["packages/log-", "packages/storage/src/shared/", `${SERVER}cluster/`],
  },
  {
    name: "partition-faults",
    minutes: 8,
    paths: ["fault-tests/src/partitions"],
    dependsOn: [
      "packages/log-postgres/",
      "packages/log-nats/",
      "packages/storage/src/shared/",
      `${SERVER}cluster/`,
      `${SERVER}hosts/supervisor/`,
    ],
  },
  {
    name: "partition-faults-mysql",
    minutes: 6,
    paths: ["fault-tests/src/partitions-mysql."],
    dependsOn: [
      "fault-tests/src/partitions/",
      "packages/log-mysql/",
      "packages/storage/src/shared/",
      `${SERVER}cluster/`,
      `${SERVER}hosts/supervisor/`,
    ],
  },
  {
    name: "partial-replication",
    minutes: 4,
    paths: ["packages/cli/src/cluster.replicas."],
    dependsOn: [`${SERVER}cluster/`, `${SERVER}hosts/supervisor/`],
  },
  {
    name: "log-repair",
    minutes: 3,
    paths: [
      "packages/cli/src/cluster.data-loss.",
      "packages/cli/src/cluster.main-log.",
      "packages/cli/src/testing/log-backends.ts",
    ],
    dependsOn: ["packages/log-postgres/", "packages/log-mysql/", "packages/log-nats/", `${SERVER}cluster/`],
  },
  {
    name: "server",
    minutes: 10,
    paths: ["packages/server/"],
    dependsOn: ["packages/sdk/", "packages/engine/", "packages/protocol/"],
  },
  {
    name: "kafka",
    minutes: 5,
    paths: [
      `${SERVER}ingress/kafka/`,
      `${SERVER}hosts/standalone/kafka.`,
      `${SERVER}hosts/standalone/kafka-faults.`,
      `${SERVER}hosts/standalone/kafka-handover.`,
      "packages/cli/src/kafka-kills.",
      "packages/cli/src/kafka-lifecycle.",
      "packages/testkit/src/kafka-broker.",
      "interop/src/typescript/kafka.",
    ],
    dependsOn: [
      `${SERVER}runtime/processor/`,
      `${SERVER}ingress/`,
      `${SERVER}admin/routes/triggers/kafka-routes.`,
    ],
  },
  {
    name: "cli",
    minutes: 5,
    paths: ["packages/cli/", "packages/client/"],
    dependsOn: [
      "packages/ui/src/text/",
      `${SERVER}admin/`,
      `${SERVER}admin/operations/backup/`,
      `${SERVER}monitoring/incidents/`,
      `${SERVER}hosts/standalone/`,
      "packages/sdk/src/endpoint/",
    ],
  },
  {
    name: "console",
    minutes: 11,
    paths: ["packages/console/", "packages/ui/"],
    dependsOn: [`${SERVER}admin/`, `${SERVER}monitoring/incidents/`, `${SERVER}admin/operations/history/`],
  },
  {
    name: "package",
    minutes: 5,
    paths: ["tools/package/", "tools/supply-chain.", "deploy/", "package.json", "package-lock.json"],
    dependsOn: ["packages/cli/bin/", "packages/cli/src/init/"],
  },
  {
    name: "platforms",
    minutes: 11,
    paths: ["tools/platforms/", "tools/bootstrap.", ".gitattributes"],
    dependsOn: [
      "packages/storage/",
      "packages/cli/bin/",
      "packages/cli/src/dev/",
      "packages/cli/src/init/",
      "tools/package/",
      "tools/launcher.",
      `${SLIPWAY}processes/`,
      `${SLIPWAY}runtimes/local/`,
      `${SLIPWAY}runtimes/files/`,
    ],
  },
  {
    name: "real-projects",
    minutes: 6,
    paths: ["packages/cli/src/init/real-projects.", "packages/cli/src/init/other-runtimes."],
    dependsOn: ["packages/cli/src/init/", "packages/cli/bin/", "tools/package/"],
  },
  {
    name: "examples",
    minutes: 4,
    paths: ["examples/", "packages/ai/"],
    dependsOn: ["packages/sdk/src/transactions/", `${SERVER}ingress/outbox/`],
  },
  { name: "harnesses", minutes: 1, paths: ["bench/", "fuzz/", "packages/testkit/"], dependsOn: [] },
  {
    name: "go-sdk",
    minutes: 9,
    paths: [
      "sdks/",
      "tools/go/",
      "tools/package/embed-go-sources.",
      "packages/cli/src/init/go/",
      "packages/cli/src/dev/go-program.",
    ],
    dependsOn: ["packages/protocol/", "packages/sdk/", `${SERVER}runtime/invoker/`, "packages/cli/src/dev/"],
  },
  {
    name: "interop-typescript",
    minutes: 4,
    paths: [
      "interop/",
      `${SERVER}runtime/invoker/restate/`,
      `${SERVER}admin/restate/`,
      `${SERVER}admin/operations/restate-views/`,
    ],
    dependsOn: [],
  },
  {
    name: "interop-go-python",
    minutes: 2,
    paths: ["interop/src/go/", "interop/src/python/"],
    dependsOn: RESTATE_WIRE,
  },
  {
    name: "interop-jvm-rust",
    minutes: 5,
    paths: ["interop/src/java/", "interop/src/kotlin/", "interop/src/rust/"],
    dependsOn: RESTATE_WIRE,
  },
  {
    name: "slipway",
    minutes: 11,
    paths: ["apps/slipway/", "packages/ui/"],
    dependsOn: [`${SERVER}hosts/embedded/`],
  },
  {
    name: "slipway-package",
    minutes: 2,
    paths: [
      "tools/package/slipway/",
      "tools/launcher.",
      `${SLIPWAY}platform/installation.`,
      "apps/slipway/package.json",
    ],
    dependsOn: [SLIPWAY, "packages/ui/"],
  },
  {
    name: "slipway-demos",
    minutes: 10,
    paths: ["apps/slipway/demos/"],
    dependsOn: [
      `${SLIPWAY}workflows/`,
      `${SLIPWAY}proxy/`,
      `${SLIPWAY}runtimes/local/`,
      `${SLIPWAY}runtimes/files/`,
      `${SLIPWAY}platform/`,
    ],
  },
  {
    name: "slipway-builders",
    minutes: 7,
    paths: [`${SLIPWAY}builders/`],
    dependsOn: [`${SLIPWAY}images/`, `${SLIPWAY}storage/`],
  },
  {
    name: "slipway-containers",
    minutes: 5,
    paths: [
      `${SLIPWAY}runtimes/containers/`,
      `${SLIPWAY}runtimes/container-engine/`,
      `${SLIPWAY}images/`,
      `${SLIPWAY}platform/images.`,
    ],
    dependsOn: [
      `${SLIPWAY}runtimes/local/`,
      `${SLIPWAY}runtimes/files/`,
      `${SLIPWAY}runtimes/container-engine/`,
      `${SLIPWAY}runtimes/supervisor/`,
    ],
  },
  {
    name: "slipway-kubernetes",
    minutes: 11,
    paths: [
      `${SLIPWAY}runtimes/kubernetes/`,
      `${SLIPWAY}proxy/replica/`,
      "apps/slipway/demos/kubernetes/",
      "apps/slipway/test-servers/kubernetes",
      "deploy/helm/holdfast/",
    ],
    dependsOn: [`${SLIPWAY}workflows/`, `${SLIPWAY}images/`],
  },
  {
    name: "slipway-production",
    minutes: 9,
    paths: [
      "deploy/helm/slipway/",
      "apps/slipway/demos/kubernetes/chart.",
      "apps/slipway/demos/kubernetes/production",
    ],
    dependsOn: [`${SLIPWAY}proxy/`, `${SLIPWAY}runtimes/kubernetes/`, "apps/slipway/test-servers/kubernetes"],
  },
  {
    name: "slipway-replicas",
    minutes: 5,
    paths: [
      `${SLIPWAY}platform/replicas/`,
      `${SLIPWAY}platform/move/`,
      `${SLIPWAY}web/replica/`,
      `${SLIPWAY}storage/replica-stores.`,
    ],
    dependsOn: [`${SLIPWAY}database/mysql/`, `${SLIPWAY}storage/`, `${SERVER}hosts/embedded/cluster/`],
  },
  {
    name: "slipway-build-jobs",
    minutes: 6,
    paths: ["apps/slipway/demos/kubernetes/builds/", `${SLIPWAY}build-jobs/`],
    dependsOn: [
      `${SLIPWAY}builders/dockerfile/`,
      "apps/slipway/Dockerfile",
      "deploy/helm/slipway/templates/builds.yaml",
    ],
  },
  {
    name: "slipway-failover",
    minutes: 11,
    paths: ["apps/slipway/demos/kubernetes/failover/"],
    dependsOn: [
      "deploy/helm/slipway/",
      `${SLIPWAY}platform/replicas/`,
      `${SLIPWAY}platform/move/`,
      `${SLIPWAY}builders/`,
      `${SLIPWAY}runtimes/kubernetes/`,
      "apps/slipway/demos/kubernetes/production",
      "apps/slipway/test-servers/kubernetes",
    ],
  },
];

/**
 * Returns the areas of a file. A shared source has several, and a file that no long test depends on, such as a docs page,
 * has none.
 */
export function areasOf(path: string, areas: readonly Area[] = AREAS): Area[] {
  const matches = areas.flatMap((area) =>
    area.paths.filter((prefix) => path.startsWith(prefix)).map(({ length }) => ({ area, length })),
  );
  const longest = Math.max(...matches.map(({ length }) => length));
  return matches.filter(({ length }) => length === longest).map(({ area }) => area);
}

/** Returns the area that runs a test file. */
export function areaOf(path: string, areas: readonly Area[] = AREAS): Area | undefined {
  return areasOf(path, areas)[0];
}

export function isInAreas(path: string, areas: readonly Area[]): boolean {
  const own = areaOf(path);
  return ALWAYS_RUN.some((prefix) => path.startsWith(prefix)) || areas.some((area) => area === own);
}
