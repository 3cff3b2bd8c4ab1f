// The duration of each long and build file when it last passed at full depth. `.ci/run durations` updates the figures.

import { readFileSync, writeFileSync } from "node:fs";

const FILE = new URL("durations.json", import.meta.url);
/** The estimate for a file that has not been measured. */
const UNMEASURED_SECONDS = 60;

/** Seconds by path. */
export type Durations = Readonly<Record<string, number>>;

export function readDurations(): Durations {
  return JSON.parse(readFileSync(FILE, "utf8")) as Durations;
}

export function writeDurations(durations: Durations): void {
  writeFileSync(FILE, `${JSON.stringify(durations, undefined, 2)}\n`);
}

export function expectedSeconds(files: readonly string[], durations: Durations): number {
  return files.reduce((sum, path) => sum + (durations[path] ?? UNMEASURED_SECONDS), 0);
}
