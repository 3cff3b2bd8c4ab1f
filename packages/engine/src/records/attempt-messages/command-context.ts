/** The context in which a command is applied. */
import type { Invocation } from "../../rows.ts";
import type { ApplyContext } from "../../rules/core/apply-context.ts";

export type CommandContext = {
  readonly context: ApplyContext;
  readonly row: Invocation;
  /** Invocation ids that the proposer found or created for the commands that need one, in order. */
  readonly ids: readonly string[];
  nextId: number;
};
