/** Creates the row of an invocation. `submit.ts` decides whether a call gets one, and when it starts. */
import { MessageType } from "@holdfast/protocol";

import type {
  Inheritance,
  Invocation,
  InvocationExtras,
  InvocationSource,
  JournalEntry,
  Target,
} from "../rows.ts";
import { POSITIONS_PER_MS } from "../tables/event-tables.ts";
import type { Fold } from "./fold.ts";
import { seedIdOf } from "./identity.ts";
import { appendEntry } from "./journal.ts";
import { editObject } from "./locks.ts";
import { newestSchemaStamp } from "./schema-stamp.ts";
import { withEventsSeen } from "./shared-events.ts";
import { pickTags } from "./tags.ts";

export type Submission = {
  readonly id: string;
  readonly target: Target;
  /** Encoded Input command. */
  readonly input: Uint8Array;
  readonly inputHash: number;
  readonly idempotencyKey: string | undefined;
  readonly startAt: number;
  readonly source: InvocationSource;
  /** For a send from a handler, identifies the command that made it. */
  readonly sentBy?: string | undefined;
  readonly inherited?: Inheritance | undefined;
  readonly extras?: InvocationExtras | undefined;
  /** True if the call was accepted earlier, and can therefore not be rejected for a full inbox. */
  readonly isAccepted?: boolean;
};

/** Stores a new invocation with its input. The caller starts it. */
export function createInvocation(fold: Fold, submission: Submission): Invocation {
  const { tables } = fold;
  const row = newInvocation(fold, submission);
  pickTags(tables, row, submission.input);
  tables.tasks.withdrawAll(submission.id);
  tables.invocations.insert(submission.id, row, !hasDerivedId(submission));
  fold.watcher?.created(row);
  if (row.target.kind === "run") editObject(tables, row.target).runId = row.id;
  appendEntry(row, inputEntry(fold, submission));
  row.commandCount = 1;
  return row;
}

/**
 * Returns true if an invocation with this id may already exist. That is possible if the id is derived from a value that the
 * caller chose, or if the request may arrive twice. The ingress marks such a request by setting its input hash.
 */
export function hasDerivedId({ idempotencyKey, target, source, inputHash }: Submission): boolean {
  const mayComeAgain = source.kind === "ingress" && inputHash !== 0;
  return idempotencyKey !== undefined || target.kind === "run" || mayComeAgain;
}

function inputEntry(fold: Fold, { input, target }: Submission): JournalEntry {
  const cause = newestSchemaStamp(fold.tables, target);
  return { type: MessageType.Input, body: input, at: fold.at, attempt: 0, deployment: "", cause };
}

type Identity = Pick<
  Submission,
  "id" | "target" | "source" | "idempotencyKey" | "inputHash" | "sentBy" | "inherited" | "extras"
>;

/** An earlier event can have the same time as a new invocation. The invocation then stores the position of that event. */
function withEventsAfter(
  { tables, at }: Fold,
  extras: InvocationExtras | undefined,
): InvocationExtras | undefined {
  const { position } = tables.events.log;
  return position === 0 || position < at * POSITIONS_PER_MS ? extras : { eventsAfter: position, ...extras };
}

export function newInvocation(fold: Fold, identity: Identity): Invocation {
  return {
    id: identity.id,
    target: identity.target,
    source: identity.source,
    idempotencyKey: identity.idempotencyKey,
    inputHash: identity.inputHash,
    seedId: identity.inherited?.seedId ?? seedIdOf(fold.tables, identity),
    inherited: identity.inherited,
    extras: withEventsAfter(fold, withEventsSeen(fold.tables, identity.extras)),
    createdAt: fold.at,
    modifiedAt: fold.at,
    status: "queued",
    scheduledAt: 0,
    startedAt: 0,
    completedAt: 0,
    deployment: undefined,
    attempt: 0,
    retryCount: 0,
    failuresSinceCommand: 0,
    restateVersion: 0,
    nextRetryAt: 0,
    timer: "",
    hasSlot: false,
    inboxSeq: 0,
    awaiting: undefined,
    lastFailure: undefined,
    events: [],
    open: new Map(),
    waiters: [],
    settledSignals: new Set(),
    namedSignals: new Map(),
    cancelledInAttempt: 0,
    output: undefined,
    result: undefined,
    breaks: [],
    nextRemovalAt: 0,
    keptUntil: 0,
    recordedOn: "",
    lostAttempts: 0,
    journalLength: 0,
    commandCount: 0,
    journalBytes: 0,
    lastEntryAt: fold.at,
    tail: [],
    storing: 0,
    chunks: [],
  };
}
