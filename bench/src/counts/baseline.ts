/** Compares counts with those in `bench/counts.json`. */
import { readFileSync, writeFileSync } from "node:fs";

import type { Counts } from "./count-work.ts";

/** The counts of each operation, by its name. */
export type CountTable = Readonly<Record<string, Counts>>;

const FILE = new URL("../../counts.json", import.meta.url);

export function readBaseline(): CountTable {
  return JSON.parse(readFileSync(FILE, "utf8")) as CountTable;
}

export function writeBaseline(table: CountTable): void {
  writeFileSync(FILE, `${JSON.stringify(table, undefined, 2)}\n`);
}

/** Describes each count that exceeds its baseline by more than its tolerance, or that was not measured. */
export function findRegressions(baseline: CountTable, measured: CountTable): string[] {
  return Object.entries(baseline).flatMap(([operation, counts]) =>
    Object.entries(counts).flatMap(([name, expected]) => {
      const actual = measured[operation]?.[name] ?? 0;
      const isWithin = actual > 0 && actual <= expected * (1 + toleranceOf(operation, name));
      return isWithin ? [] : [`${operation}: ${name} changed from ${expected} to ${actual}`];
    }),
  );
}

/** Heap bytes vary with the collector's timing, and with how the socket divides a large body. */
function toleranceOf(operation: string, name: string): number {
  if (!name.endsWith("HeapBytes")) return 0.02;
  return operation === "payload" ? 0.2 : 0.05;
}
