/** Builds the model's state of a new invocation. */

import type { RestartInheritance, InvocationSource } from "@holdfast/engine";
import type { Queueing } from "@holdfast/protocol";

import { seedOf } from "./inheritance.ts";
import { queueingFor } from "./limit-rules.ts";
import type { ModelEntry, ModelInvocation, ModelState } from "./model-state.ts";
import { POSITIONS_PER_MS, type ModelList } from "./stream-state.ts";

export type Submission = {
  readonly id: string;
  readonly target: ModelInvocation["target"];
  readonly idempotencyKey: string | undefined;
  readonly inputHash: number;
  readonly startAt: number;
  readonly source: InvocationSource;
  readonly journal: ModelEntry[];
  readonly queueing?: Queueing | undefined;
  readonly cancelKey?: ModelInvocation["cancelKey"];
  readonly origin?: ModelInvocation["origin"];
  readonly seedId?: string;
  readonly sentBy?: string | undefined;
  readonly inherited?: RestartInheritance | undefined;
  readonly restateVersion?: number;
  readonly deployment?: string | undefined;
  readonly eventsAfter?: number | undefined;
  readonly eventsSeen?: number | undefined;
  readonly undoneEvents?: ModelInvocation["undoneEvents"];
  readonly lists?: ReadonlySet<ModelList>;
  /** Called before the invocation starts. */
  readonly prepare?: (invocation: ModelInvocation) => void;
};

export function newInvocation(state: ModelState, submission: Submission): ModelInvocation {
  const { id, target, idempotencyKey, inputHash, source, journal } = submission;
  return {
    id,
    target,
    source,
    idempotencyKey,
    inputHash,
    seedId: submission.seedId ?? submission.inherited?.seedId ?? seedOf(state, submission),
    inherited: submission.inherited,
    origin: submission.origin,
    dueAt: 0,
    status: "scheduled",
    createdAt: state.now,
    acceptanceNumber: state.takeNumber(),
    // The queueing options of limit rules apply neither to restarts nor to failure handlers.
    queueing:
      source.kind === "restart" || source.kind === "failure"
        ? (submission.queueing ?? {})
        : queueingFor(state, target, submission.queueing),
    attempt: 0,
    deployment: submission.deployment,
    restateVersion: submission.restateVersion ?? 0,
    journal,
    knownEntries: 0,
    cancel: "none",
    retryCount: 0,
    failuresSinceCommand: 0,
    lostAttempts: 0,
    isRetriedSoon: false,
    lastFailure: undefined,
    awaiting: undefined,
    targets: new Map(),
    stepFailures: new Map(),
    waiters: [],
    requests: [],
    streams: [],
    lists: new Set(submission.lists),
    eventsAfter:
      submission.eventsAfter ??
      submission.inherited?.eventsAfter ??
      Math.max(state.eventPosition, state.now * POSITIONS_PER_MS - 1),
    eventsSeen:
      state.placement &&
      Math.min(state.eventPosition, submission.eventsSeen ?? submission.eventsAfter ?? Infinity),
    undoneEvents: submission.undoneEvents,
    result: undefined,
    journalUntil: 0,
    keptUntil: 0,
  };
}
