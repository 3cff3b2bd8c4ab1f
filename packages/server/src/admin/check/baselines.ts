/** Runs replay checks on the current code of invocations, to determine what they would do if nothing changed. */

import { releaseHistory, type Tables } from "@holdfast/engine";
import { baselineOf, verdictOfManifest, type Baseline, type Verdict } from "@holdfast/protocol";

import type { EngineAccess } from "../../engine/engine-access.ts";
import type { Trials } from "../../invoker/trials.ts";
import { runTrial, type TrialCase, type TrialInput } from "./trial-cases.ts";

export class Baselines {
  readonly #engine: EngineAccess;
  readonly #trials = new Map<string, Trials>();

  constructor(engine: EngineAccess) {
    this.#engine = engine;
  }

  /** Resolves with undefined if there is no current code, or if that code cannot look ahead. Never rejects. */
  async of(trial: TrialCase, input: TrialInput): Promise<Baseline | undefined> {
    const { current, subject } = trial;
    const code = this.#engine.tables.deployments.get(current ?? "");
    if (code === undefined) return current === undefined ? undefined : "unreachable";
    const known = verdictOfManifest(code.manifest, subject);
    if (known !== undefined) return baselineOf(known);
    const trials = this.#trials.get(code.id) ?? this.#engine.trialsOn(code);
    this.#trials.set(code.id, trials);
    return this.from(trial, await runTrial(trials, input, code.id));
  }

  /** Extracts the baseline from a verdict of the current code. */
  from(trial: TrialCase, verdict: Verdict): Baseline | undefined {
    const { outlook } = verdict;
    if (outlook === undefined || !wasReplaced(this.#engine.tables, trial)) return baselineOf(verdict);
    return { ...outlook, isReplacement: true };
  }

  /** Resolves when every deployment can accept another replay check. */
  async room(): Promise<void> {
    for (const trials of this.#trials.values()) await trials.room();
  }

  close(): void {
    for (const trials of this.#trials.values()) trials.close();
  }
}

function wasReplaced(tables: Tables, { subject, current, createdAt }: TrialCase): boolean {
  const releases = releaseHistory(tables, subject.service)?.releases ?? [];
  const [, ...replacements] = releases.filter(({ deployment }) => deployment === current);
  return replacements.some(({ registeredAt }) => registeredAt >= createdAt);
}
