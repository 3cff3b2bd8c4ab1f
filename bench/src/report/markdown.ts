/** Generates the tables in docs/internals/benchmarks.md from the results of one run. */
import { CONTENDER_NAMES, type ContenderName } from "../contenders/contender.ts";
import { ratioText, shortNumber } from "./number-text.ts";
import { figuresOf, scenarioLabel, type Figures, type Results, type ScenarioRecord } from "./results.ts";

/** The secondary figures that the page shows, with the text that follows each number. The result files have the others. */
const DETAIL_LABELS: Readonly<Record<string, string>> = {
  sleepers: "sleeping invocations",
  stored: "stored invocations",
  streams: "streams",
  turns: "turns",
  peakPerSecond: "per second at the peak",
  residentMiB: "MiB of memory",
  bytesOnDiskEach: "bytes on disk each",
  answersAfterKillMs: "ms to recover from a kill",
  takeOverMs: "ms to take over",
  latencyMs: "ms for the slowest call",
};
/** Scenarios whose latency and cost are shown for every contender. */
const IN_DETAIL = new Set([
  "empty @ 1",
  "empty @ 50",
  "steps-10 @ 1",
  "steps-10 @ 50",
  "call @ 50",
  "object-hot @ 50",
  "payload @ 50",
]);
/** The costs that the page shows for the `growth` scenarios, by field. */
const GROWTH_LABELS: Readonly<Record<string, string>> = {
  bytes: "Bytes",
  cpuMicros: "CPU (µs)",
  latencyMs: "p50 (ms)",
  attempts: "Attempts",
  delayMs: "Delay (ms)",
  stepsPerCheckpoint: "Steps per checkpoint",
};
const BYTES_PER_MIB = 1024 * 1024;

export function figuresMarkdown(run: Results): string {
  const isCluster = ({ name }: ScenarioRecord): boolean => name.startsWith("cluster-");
  const isGo = ({ name }: ScenarioRecord): boolean => name.startsWith("go-");
  const isGrowth = ({ name }: ScenarioRecord): boolean => name.startsWith("growth-");
  const hasOwnSection = (each: ScenarioRecord): boolean => isGo(each) || isGrowth(each);
  const isCompared = ({ ratio }: ScenarioRecord): boolean => Object.keys(ratio).length > 0;
  const section = (
    title: string,
    isIncluded: (scenario: ScenarioRecord) => boolean,
    format: (scenarios: readonly ScenarioRecord[]) => string,
  ): readonly string[] => {
    const scenarios = run.scenarios.filter(isIncluded);
    return scenarios.length === 0 ? [] : [`### ${title}`, format(scenarios)];
  };
  return [
    ...section(
      "One server",
      (each) => isCompared(each) && !isCluster(each) && !hasOwnSection(each),
      comparison,
    ),
    ...section("Latency and cost per operation", (each) => IN_DETAIL.has(scenarioLabel(each)), costs),
    ...section("Three servers", (each) => isCompared(each) && isCluster(each), comparison),
    ...section("Go handlers", isGo, (go) => `${comparison(go)}\n\n${costs(go, { withMemory: true })}`),
    ...section("Cost at ten times the size", isGrowth, growth),
    ...section("Holdfast-only scenarios", (each) => !isCompared(each) && !hasOwnSection(each), details),
    "### Machine and versions",
    runText(run),
    versions(run),
  ].join("\n\n");
}

function comparison(scenarios: readonly ScenarioRecord[]): string {
  const names = CONTENDER_NAMES.filter((name) => scenarios.some((each) => figuresFor(name, each)));
  const rows = scenarios.map((scenario) => [
    scenarioLabel(scenario),
    scenario.unit,
    ...names.map((name) => {
      const figures = figuresFor(name, scenario);
      const ratio = scenario.ratio[name];
      if (figures === undefined) return "";
      const { median, min, max } = figures;
      if (ratio !== undefined) return `${shortNumber(median)} (${ratioText(ratio.median)})`;
      return shortNumber(median) + (min === max ? "" : ` (${shortNumber(min)}–${shortNumber(max)})`);
    }),
  ]);
  return table(["Scenario", "Unit", ...names], rows);
}

function costs(scenarios: readonly ScenarioRecord[], { withMemory = false } = {}): string {
  const rows = scenarios.flatMap((scenario) =>
    CONTENDER_NAMES.flatMap((name) => {
      const figures = figuresFor(name, scenario);
      if (figures === undefined) return [];
      const { latency, cpuMicrosPerOp: cpu, bytesPerOp } = figures;
      const numbers = [latency?.p50, latency?.p99, cpu?.server, cpu?.handlers, bytesPerOp];
      if (withMemory) numbers.push((figures.handlersPeakBytes ?? Number.NaN) / BYTES_PER_MIB);
      return [[scenarioLabel(scenario), name, ...numbers.map((each) => shortNumber(each ?? Number.NaN))]];
    }),
  );
  const head = ["p50 (ms)", "p99 (ms)", "Server CPU (µs)", "Handler CPU (µs)", "Bytes written"];
  return table(
    ["Scenario", "Contender", ...head, ...(withMemory ? ["Peak handler memory (MiB)"] : [])],
    rows,
  );
}

function growth(scenarios: readonly ScenarioRecord[]): string {
  const rows = scenarios.flatMap((scenario) =>
    Object.entries(GROWTH_LABELS).flatMap(([field, label]) =>
      CONTENDER_NAMES.flatMap((name) => {
        const extra = figuresFor(name, scenario)?.extra ?? {};
        const [smaller, larger, factor] = [`${field}AtTenth`, field, `${field}Growth`].map(
          (key) => extra[key],
        );
        if (smaller === undefined || larger === undefined || factor === undefined) return [];
        return [[scenario.name, label, name, shortNumber(smaller), shortNumber(larger), ratioText(factor)]];
      }),
    ),
  );
  return table(["Scenario", "Measure", "Contender", "Smaller size", "Larger size", "Growth"], rows);
}

function details(scenarios: readonly ScenarioRecord[]): string {
  const rows = scenarios.flatMap((scenario) =>
    CONTENDER_NAMES.flatMap((name) => {
      const figures = figuresFor(name, scenario);
      if (figures === undefined) return [];
      return [[scenario.name, name, `${shortNumber(figures.median)} ${scenario.unit}`, detailsText(figures)]];
    }),
  );
  return table(["Scenario", "Contender", "Median", "Details"], rows);
}

function detailsText({ extra = {} }: Figures): string {
  return Object.entries(DETAIL_LABELS)
    .flatMap(([field, label]) => {
      const value = extra[field];
      return value === undefined ? [] : [`${shortNumber(value)} ${label}`];
    })
    .join(", ");
}

function runText({ machine, quick, rounds, durationMs }: Results): string {
  const length = `${rounds} rounds of ${durationMs / 1_000} seconds${quick ? ", quick" : ""}`;
  return `${machine.cpu}, ${machine.cores} cores, ${machine.fileSystem}, Node ${machine.node}, ${length}.`;
}

function versions({ contenders }: Results): string {
  const rows = Object.entries(contenders)
    .filter(([, { present }]) => present)
    .map(([name, { version, settings }]) => {
      const changed = Object.entries(settings).map(([setting, why]) => `\`${setting}\` (${why})`);
      return [name, version, changed.join("; ")];
    });
  return table(["Contender", "Version", "Non-default settings"], rows);
}

function figuresFor(name: ContenderName, { holdfast, peers }: ScenarioRecord): Figures | undefined {
  return figuresOf(name === "holdfast" ? holdfast : peers[name]);
}

function table(head: readonly string[], rows: ReadonlyArray<readonly string[]>): string {
  return [head, head.map(() => "---"), ...rows].map((cells) => `| ${cells.join(" | ")} |`).join("\n");
}
