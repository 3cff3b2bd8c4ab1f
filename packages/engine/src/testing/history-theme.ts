/**
 * Defines the hooks through which a theme extends random histories. The hooks consume no random numbers in a history without
 * a theme, so such histories are unaffected.
 */
import type { RecordBody } from "../log-record.ts";
import type { World } from "./test-world.ts";

/** Gives a theme access to the history's random numbers, and lets it apply records. */
export type Draws = {
  below(limit: number): number;
  oneOf<T>(choices: readonly T[]): T;
  apply(body: RecordBody): void;
};

export type HistoryTheme = {
  /** Called before each step of the history. The theme decides at random whether to do anything. */
  step(world: World, draws: Draws): void;
  /** Called before all invocations are killed. Removes anything that would keep creating invocations or keep them waiting. */
  end?(world: World): void;
};
