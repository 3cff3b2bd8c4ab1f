/** What a theme of the simulator adds to random histories. Histories without a theme draw no number for it, and so stay as they are. */
import type { RecordBody } from "../record.ts";
import type { World } from "./world.ts";

/** The numbers of a history, and the way to add a record to it. */
export type Draws = {
  below(limit: number): number;
  oneOf<T>(choices: readonly T[]): T;
  apply(body: RecordBody): void;
};

export type HistoryTheme = {
  /** Called before each step of the history. It draws whether it does anything. */
  step(world: World, draws: Draws): void;
  /** Takes away what would keep invocations coming or waiting, before all are ended. */
  end?(world: World): void;
};
