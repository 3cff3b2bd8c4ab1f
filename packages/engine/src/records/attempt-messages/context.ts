/** The context in which a command is applied. */
import type { Invocation } from "../../rows.ts";
import type { Fold } from "../../rules/fold.ts";

export type CommandContext = {
  readonly fold: Fold;
  readonly row: Invocation;
  /** Invocation ids that the proposer found or created for the commands that need one, in order. */
  readonly ids: readonly string[];
  nextId: number;
};
