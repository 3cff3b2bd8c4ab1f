/** The interface of an application whose code differs between releases. */
import { type Scenario, SECOND, TRAFFIC_MS } from "../../scenario.ts";
import type { Application, Release } from "../application.ts";

const INTERVAL_MS = 20 * SECOND;
/** Work of this duration overlaps the next subject's work, so some is in flight during every release. */
export const LONG_WORK_MS: number = 45 * SECOND;

export interface ChangingApplication extends Application {
  /** The triggers, events and state that the release removes deliberately, so that the operator accepts their warnings. */
  intendedRemovals?(release: Release): readonly string[];
  /** Set if the versions cannot replay each other's invocations, so that each needs its own address. */
  readonly changesSteps?: true;
  /** The service that v2 deletes deliberately. */
  readonly deletedService?: string | undefined;
  onRetirement?(): void;
}

/** What v1 and v2 declare, by the name of the change. */
export type Changes<Code> = Readonly<Record<string, Versions<Code>>>;
export type Versions<Code> = readonly [v1: Code, v2: Code];

/** Returns the code that a release replaces, and its own code. */
export function transition<Code>([v1, v2]: Versions<Code>, release: Release): { from: Code; to: Code } {
  return release === "v2" ? { from: v1, to: v2 } : { from: v2, to: v1 };
}

/** After short work, a check can find nothing in flight. */
export function workMs(scenario: Scenario): number {
  return scenario.has("long-work") ? LONG_WORK_MS : 6 * SECOND;
}

/** Starts `act` for a new subject at a fixed interval throughout the traffic period. */
export async function steadyTraffic(
  scenario: Scenario,
  prefix: string,
  act: (subject: string) => Promise<void>,
): Promise<void> {
  await Promise.all(
    scenario
      .subjects(prefix, TRAFFIC_MS / INTERVAL_MS)
      .map((subject, index) => scenario.sleep(index * INTERVAL_MS).then(() => act(subject))),
  );
}
