/** The format of the results file. */
import type { ContenderName } from "../contenders/contender.ts";
import type { Machine } from "../machine/machine.ts";
import type { SyncBaseline } from "../machine/sync-baseline.ts";
import type { Measurement } from "../scenarios/measurement.ts";
import type { Spread } from "./ratio.ts";

export interface Results {
  readonly machine: Machine;
  readonly date: string;
  readonly quick: boolean;
  /** True if the contenders had no network interface other than loopback. */
  readonly loopbackOnly: boolean;
  readonly rounds: number;
  readonly durationMs: number;
  readonly floor: SyncBaseline;
  readonly generator: GeneratorCeiling;
  readonly contenders: Readonly<Record<string, ContenderRecord>>;
  readonly scenarios: readonly ScenarioRecord[];
  /** The scenarios that were not measured because the run ended early. */
  readonly missing?: readonly string[];
}

/** The load generator's maximum throughput, measured against a no-op server. */
export interface GeneratorCeiling {
  readonly connections: number;
  readonly perSecond: number;
  /** CPU usage as a fraction of one core. */
  readonly cpuShare: number;
  readonly cpuMicrosPerOp: number;
}

export interface ContenderRecord {
  readonly version: string;
  readonly present: boolean;
  readonly reason?: string;
  readonly settings: Readonly<Record<string, string>>;
}

export interface ScenarioRecord {
  readonly name: string;
  readonly title: string;
  readonly connections: number;
  readonly unit: string;
  readonly better: "higher" | "lower";
  readonly holdfast?: Outcome;
  readonly peers: Readonly<Partial<Record<ContenderName, Outcome>>>;
  readonly ratio: Readonly<Partial<Record<ContenderName, Spread>>>;
}

/** The figures, or the reason why there are none. */
export type Outcome = Figures | { readonly absent: string } | { readonly failed: string };

/** The value has a minimum, median and maximum. Peaks are maximums, and all other fields are medians across the rounds. */
export interface Figures extends Spread, Omit<Measurement, "value" | "operations"> {
  readonly rounds: number;
}

export function figuresOf(outcome: Outcome | undefined): Figures | undefined {
  return outcome !== undefined && "median" in outcome ? outcome : undefined;
}

export function scenarioLabel({ name, connections }: Pick<ScenarioRecord, "name" | "connections">): string {
  return connections === 0 ? name : `${name} @ ${connections}`;
}
