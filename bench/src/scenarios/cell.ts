/**
 * Defines a cell, which is one row of the results table: a scenario, a connection count, and a function that measures one
 * contender.
 */
import type { Contender, ContenderName, RunningContender } from "../contenders/contender.ts";
import type { LoadGenerator } from "../load/load-generator.ts";
import type { Figures } from "../report/results.ts";
import type { Measurement } from "./measurement.ts";

export interface Cell {
  readonly scenario: string;
  readonly title: string;
  readonly connections: number;
  /** The unit of the measured value, such as "calls/s". */
  readonly unit: string;
  readonly better: "higher" | "lower";
  /** Limits the number of rounds for expensive scenarios. */
  readonly roundsMax?: number;
  /** True if the length of a round does not depend on `--duration`. Such a cell runs all rounds, however long they take. */
  readonly ignoresDuration?: boolean;
  /** A lower limit on the number of rounds, for quick runs. */
  readonly quickRoundsMax?: number;
  /** True for a slow scenario that runs only when it is selected by name. */
  readonly isOptIn?: boolean;
  /** A group name that selects this scenario together with others. */
  readonly group?: string;
  /** If set, only these contenders take part. */
  readonly contenders?: readonly ContenderName[];
  /** The contender with which the others are compared. The default is `holdfast`. */
  readonly reference?: ContenderName;
  /** Returns the reason why a contender cannot take part, or undefined if it can. */
  readonly lacks?: (name: ContenderName, quick: boolean) => string | undefined;
  measure(stage: CellContext): Promise<Measurement>;
}

/** The resources available to a measurement. */
export interface CellContext {
  readonly contender: Contender;
  /** Returns the contender's long-lived instance, which has been running since the start of the benchmark. */
  running(): Promise<RunningContender>;
  /** Starts an additional instance with an empty data directory. It is stopped and deleted after this measurement. */
  fresh(): Promise<RunningContender>;
  readonly directory: string;
  readonly load: LoadGenerator;
  readonly quick: boolean;
  /** The number of sleeping invocations, if set on the command line. */
  readonly sleepers: number | undefined;
  /** The number of completed invocations in the store, if set on the command line. */
  readonly stored: number | undefined;
  /** The size of the `stall` scenarios, as a percentage of their full size. */
  readonly stallPercent: number;
  readonly warmupMs: number;
  readonly durationMs: number;
  /** A part of a key that is unique to this measurement. */
  readonly tag: string;
  /** Returns this contender's figures from another cell, if that cell has been measured. */
  figuresOf(scenario: string, connections: number): Figures | undefined;
}
