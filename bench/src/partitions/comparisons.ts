/** The setups that the scaling benchmark compares, and the figures that it reports for them. */
import { spreadText } from "../report/number-text.ts";
import { mysql, postgres, replicatedMysql, type Database } from "./databases.ts";
import type { CpuSeconds, Setup } from "./installation.ts";
import type { Sample } from "./rounds.ts";

type Figures = Readonly<Record<string, (sample: Sample) => number>>;

export interface Comparison {
  readonly name: string;
  readonly title: string;
  readonly setups: readonly [Setup, Setup];
  readonly figures: Figures;
}

const COMMON: Figures = {
  "CPU of all servers (s)": ({ cpu }) => totalOf(cpu),
  "CPU of all servers until the last response (s)": ({ cpuUnderLoad }) => totalOf(cpuUnderLoad),
  "Time until the last response (s)": ({ loadSeconds }) => loadSeconds,
  Appends: ({ appends }) => appends,
};
const DATABASE: Figures = { "CPU of the database (s)": ({ cpu }) => cpu.database };

export const COMPARISONS: readonly Comparison[] = [
  {
    name: "servers",
    title: "Six partitions on PostgreSQL",
    setups: [
      { name: "2 servers", servers: 2, partitions: 6, database: postgres },
      { name: "6 servers", servers: 6, partitions: 6, database: postgres },
    ],
    figures: {
      "CPU of the busiest server (s)": ({ cpu }) => Math.max(...cpu.servers),
      "Largest data directory (MB)": ({ diskBytes }) => Math.max(...diskBytes) / 1e6,
      ...COMMON,
      ...DATABASE,
    },
  },
  { name: "partitions-local", title: "One server with a local log", setups: oneAndTwo({}), figures: COMMON },
  {
    name: "partitions-postgres",
    title: "One server on PostgreSQL",
    setups: oneAndTwo({ database: postgres }),
    figures: { ...COMMON, ...DATABASE },
  },
  {
    name: "mysql",
    title: "One partition on two servers",
    setups: [
      { name: "MySQL", servers: 2, partitions: 1, database: mysql },
      { name: "MySQL with a replica", servers: 2, partitions: 1, database: replicatedMysql },
    ],
    figures: {
      "CPU of the database / CPU of the leader": (sample) => sample.cpu.database / leaderCpu(sample),
      "CPU of the leader (s)": leaderCpu,
      ...DATABASE,
      "CPU of the database until the last response (s)": ({ cpuUnderLoad }) => cpuUnderLoad.database,
      ...COMMON,
    },
  },
];

/** Returns a Markdown table. Ratios are taken within each round, because the speed of a shared machine drifts. */
export function comparisonText(
  { title, setups, figures }: Comparison,
  samples: ReadonlyArray<readonly Sample[]>,
): string {
  const rows = Object.entries(figures).map(([name, read]) => {
    const [first = [], second = []] = samples.map((rounds) => rounds.map(read));
    const ratios = second.map((value, round) => value / (first[round] ?? Number.NaN));
    return `| ${name} | ${[first, second, ratios].map(spreadText).join(" | ")} |`;
  });
  const placements = setups.flatMap(({ name, servers }, index) => {
    const seen = new Set(samples[index]?.map(({ placement }) => JSON.stringify(placement)));
    const warning = seen.size > 1 ? " The placement changed between rounds, so repeat the measurement." : "";
    return servers === 1 ? [] : [`Placement (${name}), leaders first: ${[...seen].join(", ")}.${warning}`];
  });
  const head = `| ${title} | ${setups[0].name} | ${setups[1].name} | Ratio |`;
  return [head, "|---|--:|--:|--:|", ...rows, "", ...placements].join("\n");
}

function oneAndTwo(log: { readonly database?: Database }): Comparison["setups"] {
  return [
    { name: "1 partition", servers: 1, partitions: 1, ...log },
    { name: "2 partitions", servers: 1, partitions: 2, ...log },
  ];
}

function totalOf({ servers }: CpuSeconds): number {
  return servers.reduce((sum, seconds) => sum + seconds, 0);
}

function leaderCpu({ cpu, placement }: Sample): number {
  return cpu.servers[placement[0]?.[0] ?? -1] ?? Number.NaN;
}
