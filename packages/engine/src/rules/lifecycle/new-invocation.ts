/** Creates the row of an invocation, or forwards it to its partition. `submit.ts` decides whether a call gets a row. */
import { MessageType } from "@holdfast/protocol";

import { EMPTY_MAP, EMPTY_SET } from "../../empty-collections.ts";
import type { RemoteInvoke } from "../../partition-rows.ts";
import type {
  RestartInheritance,
  Invocation,
  InvocationExtras,
  InvocationSource,
  JournalEntry,
  HandlerTarget,
} from "../../rows.ts";
import { EVENT_POSITIONS_PER_MS } from "../../tables/event-tables.ts";
import type { ApplyContext } from "../core/apply-context.ts";
import { extractTags } from "../core/tags.ts";
import { newestSchemaVersionStamp } from "../deployments/schema-stamp.ts";
import { editObject } from "../dispatch/object-locks.ts";
import { withSeenEventPosition } from "../events/event-broadcast.ts";
import { addToJournal } from "../journal/journal.ts";
import { sendToPartition } from "../partitions/partition-outbox.ts";
import { deriveRandomSeedId } from "../restarts/restart-keys-and-lineage.ts";

export type NewInvocation = {
  readonly id: string;
  readonly target: HandlerTarget;
  /** Encoded Input command. */
  readonly input: Uint8Array;
  readonly inputHash: number;
  readonly idempotencyKey: string | undefined;
  readonly startAt: number;
  readonly source: InvocationSource;
  /** For a send from a handler, identifies the command that made it. */
  readonly sentBy?: string | undefined;
  readonly inherited?: RestartInheritance | undefined;
  readonly extras?: InvocationExtras | undefined;
  /** True if the call was accepted earlier, and can therefore not be rejected for a full inbox. */
  readonly isAccepted?: boolean;
};

/** Stores a new invocation with its input. The caller starts it. */
export function createInvocation(context: ApplyContext, submission: NewInvocation): Invocation {
  const { tables } = context;
  const row = newInvocation(context, submission);
  extractTags(tables, row, submission.input);
  tables.tasks.withdrawAll(submission.id);
  tables.invocations.insert(submission.id, row, !mayIdExist(submission));
  context.watcher?.created(row);
  if (row.target.kind === "run") editObject(tables, row.target).runId = row.id;
  addToJournal(row, inputEntry(context, submission));
  row.commandCount = 1;
  return row;
}

/**
 * Returns true if an invocation with this id may already exist. That is possible if the id is derived from a value that the
 * caller chose, or if the request may arrive twice. The ingress and the outbox mark such a request by setting its input hash.
 * An invocation with an origin can have an id that is derived from such a request.
 */
export function mayIdExist({ idempotencyKey, target, source, inputHash, extras }: NewInvocation): boolean {
  const mayRepeat = (source.kind === "ingress" || source.kind === "outbox") && inputHash !== 0;
  return idempotencyKey !== undefined || target.kind === "run" || mayRepeat || extras?.origin !== undefined;
}

function inputEntry(context: ApplyContext, { input, target }: NewInvocation): JournalEntry {
  const cause = newestSchemaVersionStamp(context.tables, target);
  return { type: MessageType.Input, body: input, at: context.at, attempt: 0, deployment: "", cause };
}

type Identity = Pick<
  NewInvocation,
  "id" | "target" | "source" | "idempotencyKey" | "inputHash" | "sentBy" | "inherited" | "extras"
>;

/** An earlier event can have the same time as a new invocation. The invocation then stores the position of that event. */
function withEventsAfter(
  { tables, at }: ApplyContext,
  extras: InvocationExtras | undefined,
): InvocationExtras | undefined {
  const { position } = tables.events.log;
  return position === 0 || position < at * EVENT_POSITIONS_PER_MS
    ? extras
    : { eventsAfter: position, ...extras };
}

/** The fields have the same order as in `decodeInvocation`, so that V8 gives all rows one shape. */
export function newInvocation(context: ApplyContext, identity: Identity): Invocation {
  return {
    id: identity.id,
    target: identity.target,
    source: identity.source,
    idempotencyKey: identity.idempotencyKey,
    inputHash: identity.inputHash,
    seedId: identity.inherited?.seedId ?? deriveRandomSeedId(context.tables, identity),
    inherited: identity.inherited,
    extras: withEventsAfter(context, withSeenEventPosition(context.tables, identity.extras)),
    createdAt: context.at,
    modifiedAt: context.at,
    status: "queued",
    scheduledAt: 0,
    startedAt: 0,
    completedAt: 0,
    deployment: undefined,
    attempt: 0,
    retryCount: 0,
    nextRetryAt: 0,
    timer: "",
    hasSlot: false,
    inboxSeq: 0,
    awaiting: undefined,
    lastFailure: undefined,
    events: [],
    open: new Map(),
    waiters: [],
    settledSignals: EMPTY_SET,
    namedSignals: EMPTY_MAP,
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
    lastEntryAt: context.at,
    tail: [],
    storing: 0,
    chunks: [],
    acceptanceNumber: context.tables.hasBehavior("acceptanceNumbers") ? context.tables.takeNumber() : 0,
    failuresSinceCommand: 0,
    restateVersion: 0,
  };
}

/**
 * Sends a submission to the partition that owns its ID, which submits it exactly once and does not reply. Returns false if
 * the ID is local, in which case the caller must submit it. The caller checks `rejectFullOutbox` when it accepts the work.
 */
export function forwardSubmission(
  context: ApplyContext,
  submission: NewInvocation & Pick<RemoteInvoke, "replyTo" | "replyIf">,
): boolean {
  const to = context.tables.partitions.remoteOwnerOf(submission.id);
  if (to === undefined) return false;
  const { input: bytes, ...fields } = submission;
  sendToPartition(context, to, { kind: "invoke", ...fields, bytes });
  return true;
}
