import { seededRandom, TemporaryDirectory } from "@holdfast/testkit";

import type { Experiment, Finding, RunLength } from "./experiment.ts";
import { missingRequirements } from "./requirements.ts";

/** The result of an experiment that was run, was skipped or failed to run. */
export type Result = {
  readonly name: string;
  readonly tries: string;
  readonly seconds: number;
} & (
  | { readonly kind: "tried"; readonly finding: Finding }
  | { readonly kind: "skipped"; readonly reason: string }
  | { readonly kind: "failed"; readonly reason: string }
);

export type RunOptions = {
  readonly length: RunLength;
  readonly rounds?: number | undefined;
  readonly seed: number;
  readonly say: (text: string) => void;
};

export async function runExperiment(experiment: Experiment, options: RunOptions): Promise<Result> {
  const { name, tries, needs } = experiment;
  const startedAt = performance.now();
  const seconds = (): number => (performance.now() - startedAt) / 1_000;
  const lacking = missingRequirements(needs);
  if (lacking !== undefined) return { kind: "skipped", name, tries, seconds: 0, reason: lacking };
  using directory = new TemporaryDirectory();
  // Each experiment has its own generator, so that its random draws do not affect the others.
  const random = seededRandom(options.seed ^ hashOf(name));
  try {
    const { length, rounds, say } = options;
    const finding = await experiment.run({ length, rounds, random, directory, say });
    return { kind: "tried", name, tries, seconds: seconds(), finding };
  } catch (error) {
    const reason = error instanceof Error ? (error.stack ?? error.message) : String(error);
    return { kind: "failed", name, tries, seconds: seconds(), reason };
  }
}

/** Returns the reasons why a finished run failed, or an empty list if it passed. */
export function failureReasons(result: Result): readonly string[] {
  switch (result.kind) {
    case "skipped":
      return [];
    case "failed":
      return [`${result.name} failed to run: ${result.reason}`];
    case "tried":
      return [
        ...result.finding.violations.map(({ kind, text }) => `${result.name}: ${kind}: ${text}`),
        ...result.finding.vacuous.map((text) => `${result.name} is inconclusive: ${text}`),
      ];
  }
}

/** Returns true if the run found no violations but was inconclusive because too little happened. */
export function isInconclusive(result: Result): boolean {
  if (result.kind !== "tried") return false;
  const { violations, vacuous } = result.finding;
  return violations.length === 0 && vacuous.length > 0;
}

function hashOf(text: string): number {
  let hash = 0x811c9dc5;
  for (const character of text) hash = Math.imul(hash ^ (character.codePointAt(0) ?? 0), 0x01000193);
  return hash >>> 0;
}
