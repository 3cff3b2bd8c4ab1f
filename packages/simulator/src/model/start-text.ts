/** Describes the start of an attempt, for comparison with the product. */

import { textOf } from "./formatting.ts";
import { pendingCommands, recordedOn } from "./journal.ts";
import type { ModelInvocation, ModelState } from "./model-state.ts";
import { hasLazyState } from "./services.ts";
import { stateFor } from "./state-validation.ts";

/** Describes the data that an attempt starts with. */
export function startText(state: ModelState, invocation: ModelInvocation): string {
  const { target, journal, attempt, deployment, failuresSinceCommand, stepFailures } = invocation;
  const isPlain = target.kind === "plain";
  const isPartial = isPlain || hasLazyState(state, invocation);
  const steps = [...pendingCommands(invocation)]
    .map(([id]) => [id, stepFailures.get(id)?.failures ?? 0] as const)
    .filter(([, failures]) => failures > 0);
  const recorded = recordedOn(invocation);
  return startedText({
    attempt,
    deployment,
    knownEntries: journal.length,
    retryCount: failuresSinceCommand,
    steps,
    state: isPartial ? [] : [...stateFor(state, invocation)],
    recordedOn: recorded === deployment ? "" : recorded,
  });
}

export type Started = {
  readonly attempt: number;
  readonly deployment: string | undefined;
  readonly knownEntries: number;
  readonly retryCount: number;
  readonly steps: ReadonlyArray<readonly [completionId: number, failures: number]>;
  readonly state: ReadonlyArray<readonly [key: string, value: Uint8Array]>;
  readonly recordedOn: string;
};

export function startedText(started: Started): string {
  const state = [...started.state].sort(([a], [b]) => (a < b ? -1 : 1));
  return textOf({ ...started, state });
}
