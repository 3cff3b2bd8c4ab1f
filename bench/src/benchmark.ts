/** Runs the benchmark once, including starting and stopping all its processes. */
import { TemporaryDirectory } from "@holdfast/testkit";

import { contendersNamed } from "./contenders/all-contenders.ts";
import { ContenderPool } from "./contenders/contender-pool.ts";
import type { Contender, ContenderName } from "./contenders/contender.ts";
import { measureCeiling } from "./load/generator-ceiling.ts";
import { LoadGenerator } from "./load/load-generator.ts";
import { describeMachine } from "./machine/machine.ts";
import { hasOnlyLoopback } from "./machine/network-namespace.ts";
import { SyncMeter } from "./machine/sync-baseline.ts";
import type { Options } from "./options.ts";
import { scenarioLabel, type ContenderRecord, type Results, type ScenarioRecord } from "./report/results.ts";
import { CellRunner } from "./run-cells.ts";
import { allCells, isParticipant } from "./scenarios/all-cells.ts";
import type { Cell } from "./scenarios/cell.ts";

/** Each measurement discards its beginning, in which connections open and the scenario's own code is compiled. */
const [WARMUP_SHARE, WARMUP_MS_MAX] = [0.25, 1_000];

/** The contenders that cannot run, each with the reason. */
export type Absences = ReadonlyMap<ContenderName, string>;

export interface Listener {
  onProgress(text: string): void;
  /** Called after each scenario with all results so far, which also list the missing scenarios. */
  onScenario(record: ScenarioRecord, results: Results): void;
}

export async function runBenchmark(options: Options, absent: Absences, listener: Listener): Promise<Results> {
  using temporary = new TemporaryDirectory();
  const directory = temporary.path;
  const { durationMs } = options;
  await using stack = new AsyncDisposableStack();
  const machine = describeMachine(directory);
  const load = stack.adopt(new LoadGenerator(directory), (generator) => generator.stop());
  const floor = stack.adopt(new SyncMeter(directory), (meter) => meter.close());
  const pool = stack.adopt(new ContenderPool(directory), (all) => all.stop());

  const cells = chosenCells(options);
  const contenders = chosenContenders(options);
  floor.sample();
  const generator = await measureCeiling(load, directory);
  const runner = new CellRunner({
    contenders,
    absent,
    stable: pool,
    load,
    floor,
    directory,
    durationMs,
    rounds: options.rounds,
    quick: options.quick,
    sleepers: options.sleepers,
    stored: options.stored,
    stallPercent: options.stallPercent,
    warmupMs: Math.min(durationMs * WARMUP_SHARE, WARMUP_MS_MAX),
    onProgress: (text) => listener.onProgress(text),
  });
  const date = new Date().toISOString();
  const scenarios: ScenarioRecord[] = [];
  const resultsSoFar = (): Results => ({
    machine,
    date,
    loopbackOnly: hasOnlyLoopback(),
    quick: options.quick,
    rounds: options.rounds,
    durationMs,
    floor: floor.result(),
    generator,
    contenders: Object.fromEntries(contenders.map((each) => [each.name, recordOf(each, absent)])),
    scenarios: [...scenarios],
    ...(scenarios.length === cells.length ? {} : { missing: labelsOf(cells.slice(scenarios.length)) }),
  });
  for (const cell of cells) {
    const record = await runner.run(cell);
    scenarios.push(record);
    listener.onScenario(record, resultsSoFar());
  }
  return resultsSoFar();
}

/** Returns the scenarios that a run with these options measures, in order. */
export function scenariosOf(options: Options): readonly string[] {
  return labelsOf(chosenCells(options));
}

function labelsOf(cells: readonly Cell[]): readonly string[] {
  return cells.map(({ scenario, connections }) => scenarioLabel({ name: scenario, connections }));
}

export function scenarioNames(): readonly string[] {
  return [...new Set(allCells.flatMap(namesOf))];
}

/** Returns the names that select a cell. A scenario with several cells also has names such as `empty@50`. */
function namesOf({ scenario, group, connections }: Cell): readonly string[] {
  const hasSiblings = allCells.some((each) => each.scenario === scenario && each.connections !== connections);
  return [
    ...(group === undefined ? [] : [group]),
    scenario,
    ...(hasSiblings ? [`${scenario}@${connections}`] : []),
  ];
}

function chosenCells({ only }: Options): readonly Cell[] {
  return allCells.filter((cell) =>
    only.length === 0 ? cell.isOptIn !== true : namesOf(cell).some((name) => only.includes(name)),
  );
}

function chosenContenders(options: Options): readonly Contender[] {
  const cells = chosenCells(options);
  return contendersNamed(options.contenders, options.postgres).filter((each) =>
    cells.some((cell) => isParticipant(each, cell)),
  );
}

/** Installs and builds the contenders, except those in `known`. Only the first installation needs the network. */
export async function installContenders(options: Options, known: Absences): Promise<Absences> {
  const absent = new Map<ContenderName, string>();
  for (const contender of chosenContenders(options)) {
    const reason = known.get(contender.name) ?? (await contender.absence());
    if (reason !== undefined) absent.set(contender.name, reason);
  }
  return absent;
}

function recordOf(contender: Contender, absent: Absences): ContenderRecord {
  const reason = absent.get(contender.name);
  return {
    version: contender.version(),
    present: reason === undefined,
    settings: Object.fromEntries(contender.settings),
    ...(reason === undefined ? {} : { reason }),
  };
}
