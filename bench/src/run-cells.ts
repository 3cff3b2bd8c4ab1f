/** Runs the measurements. Each cell is measured in several rounds, and each round measures the contenders one after another. */
import { performance } from "node:perf_hooks";

import type { ContenderPool } from "./contenders/contender-pool.ts";
import type { Contender, ContenderName, RunningContender } from "./contenders/contender.ts";
import type { LoadGenerator } from "./load/load-generator.ts";
import type { SyncMeter } from "./machine/sync-baseline.ts";
import { combineRounds, type RoundMeasurement } from "./report/figures.ts";
import { pairedRatio, type Spread } from "./report/ratio.ts";
import { figuresOf, type Figures, type Outcome, type ScenarioRecord } from "./report/results.ts";
import { isParticipant } from "./scenarios/all-cells.ts";
import type { Cell, CellContext } from "./scenarios/cell.ts";
import { warmUp } from "./scenarios/warm-up.ts";

export interface RunOptions {
  readonly contenders: readonly Contender[];
  /** The reason why a contender cannot be measured, keyed by contender name. */
  readonly absent: ReadonlyMap<ContenderName, string>;
  readonly stable: ContenderPool;
  readonly load: LoadGenerator;
  readonly floor: SyncMeter;
  readonly directory: string;
  readonly rounds: number;
  readonly quick: boolean;
  readonly sleepers: number | undefined;
  readonly stored: number | undefined;
  readonly stallPercent: number;
  readonly warmupMs: number;
  readonly durationMs: number;
  readonly onProgress: (text: string) => void;
}

/**
 * The time budget of a contender in one cell, after which it gets no more rounds. It is in milliseconds for a quick run, and
 * otherwise a multiple of the measurement duration.
 */
const QUICK_SPENT_MS_MAX = 4_000;
const SPENT_MEASUREMENTS_MAX = 12;
/** On a busy machine, a quick run performs fewer rounds instead of taking longer. */
const QUICK_CELL_MS_MAX = 6_000;

export class CellRunner {
  readonly #options: RunOptions;
  readonly #records: ScenarioRecord[] = [];
  readonly #warm = new Set<ContenderName>();
  #measured = 0;
  #preparingMs = 0;

  constructor(options: RunOptions) {
    this.#options = options;
  }

  async run(cell: Cell): Promise<ScenarioRecord> {
    const contenders = this.#options.contenders.filter((each) => isParticipant(each, cell));
    const outcomes = new Map<ContenderName, RoundMeasurement[] | Exclude<Outcome, { rounds: number }>>();
    for (const { name, lacks } of contenders) {
      const reason =
        this.#options.absent.get(name) ?? cell.lacks?.(name, this.#options.quick) ?? lacks.get(cell.scenario);
      outcomes.set(name, reason === undefined ? [] : { absent: reason });
    }
    const cellStartedAt = this.#now();
    const rounds = Math.min(
      this.#options.rounds,
      (this.#options.quick ? cell.quickRoundsMax : undefined) ?? cell.roundsMax ?? Infinity,
    );
    const spentMs = new Map<ContenderName, number>();
    for (let round = 0; round < rounds; round++) {
      if (this.#options.quick && this.#now() - cellStartedAt > QUICK_CELL_MS_MAX) break;
      this.#options.floor.sample();
      for (const contender of rotate(contenders, round)) {
        const measurements = outcomes.get(contender.name);
        if (!Array.isArray(measurements) || this.#isOverBudget(cell, spentMs.get(contender.name))) continue;
        this.#options.onProgress(
          `${cell.scenario} at ${cell.connections}, round ${round + 1} of ${rounds}: ${contender.name}`,
        );
        const startedAt = this.#now();
        try {
          measurements.push({ round, ...(await this.#measure(cell, contender)) });
        } catch (error) {
          outcomes.set(contender.name, { failed: error instanceof Error ? error.message : String(error) });
        }
        spentMs.set(contender.name, (spentMs.get(contender.name) ?? 0) + this.#now() - startedAt);
      }
    }
    const record = recordOf(cell, outcomes);
    this.#records.push(record);
    return record;
  }

  /** Returns true if a contender has used up its time budget for one cell. */
  #isOverBudget(cell: Cell, spentMs = 0): boolean {
    const { quick, durationMs } = this.#options;
    if (!quick && cell.ignoresDuration === true) return false;
    return spentMs > (quick ? QUICK_SPENT_MS_MAX : SPENT_MEASUREMENTS_MAX * durationMs);
  }

  async #measure(cell: Cell, contender: Contender) {
    const { stable, load, directory, quick, sleepers, stored, stallPercent, warmupMs, durationMs } =
      this.#options;
    this.#measured += 1;
    const tag = `m${this.#measured}-${Math.floor(performance.timeOrigin).toString(36)}-`;
    return stable.withFresh(contender, async (fresh) => {
      let used: RunningContender | undefined;
      const stage: CellContext = {
        contender,
        running: async () => (used = await this.#running(contender)),
        fresh,
        directory,
        load,
        quick,
        sleepers,
        stored,
        stallPercent,
        warmupMs,
        durationMs,
        tag,
        figuresOf: (scenario, connections) => this.#figuresOf(contender.name, scenario, connections),
      };
      const measurement = await cell.measure(stage);
      // The last checkpoint must not take CPU time from the next contender.
      if (!quick) await used?.settle?.();
      return measurement;
    });
  }

  /** Returns the running contender, warmed up before its first measurement so that the comparison uses JIT-compiled code. */
  async #running(contender: Contender): Promise<RunningContender> {
    const { stable, load, quick } = this.#options;
    const startedAt = performance.now();
    const running = await stable.running(contender);
    if (!this.#warm.has(contender.name)) {
      this.#warm.add(contender.name);
      await warmUp(running, { load, quick });
    }
    this.#preparingMs += performance.now() - startedAt;
    return running;
  }

  /** Returns the current time, excluding the time spent starting contenders. */
  #now(): number {
    return performance.now() - this.#preparingMs;
  }

  #figuresOf(name: ContenderName, scenario: string, connections: number): Figures | undefined {
    const record = this.#records.find((each) => each.name === scenario && each.connections === connections);
    return figuresOf(name === "holdfast" ? record?.holdfast : record?.peers[name]);
  }
}

/** Rotates the list so that each round starts with a different contender. */
function rotate<Item>(items: readonly Item[], round: number): readonly Item[] {
  const first = items.length === 0 ? 0 : round % items.length;
  return [...items.slice(first), ...items.slice(0, first)];
}

function recordOf(
  cell: Cell,
  outcomes: ReadonlyMap<ContenderName, RoundMeasurement[] | Exclude<Outcome, { rounds: number }>>,
): ScenarioRecord {
  const peers: Partial<Record<ContenderName, Outcome>> = {};
  const ratio: Partial<Record<ContenderName, Spread>> = {};
  const { reference = "holdfast" } = cell;
  let ours: Outcome | undefined;
  const values = (name: ContenderName): ReadonlyMap<number, number> => {
    const measurements = outcomes.get(name);
    return new Map(Array.isArray(measurements) ? measurements.map(({ round, value }) => [round, value]) : []);
  };
  for (const [name, measured] of outcomes) {
    const outcome = Array.isArray(measured)
      ? (combineRounds(measured) ?? { failed: "nothing was measured" })
      : measured;
    if (name === "holdfast") {
      ours = outcome;
      continue;
    }
    peers[name] = outcome;
    const paired = pairedRatio(values(reference), values(name), cell.better);
    if (paired !== undefined && name !== reference) ratio[name] = paired;
  }
  return {
    name: cell.scenario,
    title: cell.title,
    connections: cell.connections,
    unit: cell.unit,
    better: cell.better,
    ...(ours === undefined ? {} : { holdfast: ours }),
    peers,
    ratio,
  };
}
