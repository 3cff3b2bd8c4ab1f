import type { Stage } from "./stage.ts";

/** Something that Slipway promises, shown on a real one. Number in the list of behaviours, and name for `slipway demo`. */
export interface Demo {
  readonly number: number;
  readonly name: string;
  /** What its users can rely on, in one sentence. */
  readonly promise: string;
  /** Settings that Slipway is started with. */
  readonly settings?: readonly string[];
  /** It starts Slipway itself, after other programs. */
  readonly startsSlipway?: true;
  /** It makes bridges, so it is shown in a network namespace of its own. */
  readonly needsOwnNetwork?: true;
  readonly play: (stage: Stage) => Promise<void>;
}
