/**
 * The messages of a session, which the engine and the SDK exchange during one attempt.
 *
 * All transports share one message model. The in-process transport passes these objects unchanged. The native and Restate
 * transports encode them with `message-codec.ts`. Type codes and field meanings follow the Restate service protocol V5-V7.
 * Holdfast extensions use code ranges that this protocol leaves free, and are never sent to a Restate SDK.
 *
 * A command or notification is stored in the journal as its type code and its encoded body, byte for byte as it arrived.
 */

import type { CancelReason } from "../cancellation.ts";
import type { BatchEventIssue } from "../events.ts";
import type { Failure } from "../failure.ts";
import type { Queueing } from "../queue-options.ts";
import type { InheritedStepKeys } from "../step-idempotency-keys.ts";
import type { Tags } from "../tags.ts";
import type { CommandMeta, HeaderPair } from "./command-meta.ts";
import type { CommitHistoryRules, CommitQuestion } from "./commit-history.ts";
import {
  ExtensionMessageType,
  type ExtensionCommand,
  type StepOutputMessage,
  type StepStoppedMessage,
} from "./extension-messages.ts";
import type { InheritedCommand } from "./inherited-commands.ts";
import type { NewSeed } from "./new-seeds.ts";
import type { ReplayLookAheadData } from "./replay-look-ahead-data.ts";
import type { AttemptTraceContext } from "./trace-context-codec.ts";

/** Numeric type code of every message. Commands are 0x0400-0x7fff, notifications 0x8000-0xfbff, the rest is control. */
export const MessageType = {
  // Control.
  Start: 0x0000,
  Suspension: 0x0001,
  Error: 0x0002,
  End: 0x0003,
  ProposeRunCompletion: 0x0005,
  RunAck: 0x0007,
  /** Holdfast extension, from the SDK: a step's function failed, and the SDK will retry it within this attempt. */
  RunAttemptFailed: 0x0300,
  /** Holdfast extension, from the engine: finish running work, then suspend. Like a half-close in Restate's protocol. */
  SuspendRequest: 0x0301,
  /** Holdfast extension, from the engine: report what the handler is waiting for. Requires `tellsAwaited` in the manifest. */
  AwaitingRequest: 0x0302,
  /** Holdfast extension, from the SDK: the response to AwaitingRequest. It is shown to operators but not recorded. */
  Awaiting: 0x0303,
  /** Holdfast extension, from the engine: the result of a read that has `isFetched`. It is not recorded. */
  FetchedState: 0x0304,
  /** Holdfast extension, from the SDK: record a `SchemaNote`. Sent only if the Start has `takesSchemaNotes`. */
  ProposeSchemaNote: 0x0310,
  /** Holdfast extension, from the SDK: replace the invocation's tags. Sent only if Start has `tags` and the new tags differ. */
  SetTags: 0x0320,

  // Commands.
  Input: 0x0400,
  Output: 0x0401,
  GetLazyState: 0x0402,
  SetState: 0x0403,
  ClearState: 0x0404,
  ClearAllState: 0x0405,
  GetLazyStateKeys: 0x0406,
  GetEagerState: 0x0407,
  GetEagerStateKeys: 0x0408,
  GetPromise: 0x0409,
  PeekPromise: 0x040a,
  CompletePromise: 0x040b,
  Sleep: 0x040c,
  Call: 0x040d,
  OneWayCall: 0x040e,
  SendSignal: 0x0410,
  Run: 0x0411,
  AttachInvocation: 0x0412,
  GetInvocationOutput: 0x0413,
  CompleteAwakeable: 0x0414,
  /** Holdfast extension: move a scheduled start. Completes with void, or fails if the target is no longer scheduled. */
  Reschedule: 0x0440,

  // Notifications. A completion's code is 0x8000 + the low bits of its command.
  GetLazyStateCompletion: 0x8002,
  GetLazyStateKeysCompletion: 0x8006,
  GetPromiseCompletion: 0x8009,
  PeekPromiseCompletion: 0x800a,
  CompletePromiseCompletion: 0x800b,
  SleepCompletion: 0x800c,
  CallCompletion: 0x800d,
  CallInvocationIdCompletion: 0x800e,
  RunCompletion: 0x8011,
  AttachInvocationCompletion: 0x8012,
  GetInvocationOutputCompletion: 0x8013,
  /** Holdfast extension: the completion of `Reschedule`. */
  RescheduleCompletion: 0x8040,
  Signal: 0xfbff,

  ...ExtensionMessageType,
} as const;

/** Signal index that means "cancel". Indexes 1-16 are reserved; awakeables count from `FIRST_AWAKEABLE_INDEX`. */
export const CANCEL_SIGNAL_INDEX = 1;
/** Holdfast extension: the signal index for a `SchemaNote`. Older SDKs never wait for it and ignore such signals. */
export const SCHEMA_SIGNAL_INDEX = 16;
export const FIRST_AWAKEABLE_INDEX = 17;

export type { Failure };

/** The "holdfast.code" metadata value of the failure with which the SDK rejects a handler's input. */
export const INPUT_INVALID_CODE = "input-invalid";

/** The outcome of an operation: a value, void, or a failure. */
export type Result =
  | { readonly kind: "value"; readonly value: Uint8Array }
  | { readonly kind: "void" }
  | { readonly kind: "failure"; readonly failure: Failure };

export type { CommandMeta, HeaderPair };

/** Scope and limit key of an invocation. Both take part in the replay comparison. */
export type FlowControl = {
  /** Namespace of keys, idempotency keys and limits: 1 to 36 of a-z, A-Z, 0-9, "_", "." and "-". */
  readonly scope?: string;
  /** "a" or "a/b", with the same allowed characters. Subdivides the scope for limit rules, and requires a scope. */
  readonly limitKey?: string;
};

// -- control -------------------------------------------------------------------------------------------------------

/** Starts an attempt. It is immediately followed by `knownEntries` journal messages, starting with the input. */
export type StartMessage = FlowControl & {
  readonly type: typeof MessageType.Start;
  readonly invocationId: string;
  /** Number of journal messages (commands and notifications, in stored order) that follow. At least 1. */
  readonly knownEntries: number;
  /** The state of the object or workflow at the start of this attempt. It is complete unless `partialState` is true. */
  readonly state: ReadonlyArray<readonly [key: string, value: Uint8Array]>;
  /** True when `state` may be incomplete and unknown keys must be fetched with lazy reads. */
  readonly partialState: boolean;
  /** The engine has withheld a large state, and completes the reads that have `isFetched`. See `fetched-state.ts`. */
  servesState?: true;
  /** Object or workflow key; "" for plain services. */
  readonly key: string;
  /** Failed attempts since the last stored command. */
  readonly retryCount: number;
  /** Milliseconds since the last stored journal entry. */
  readonly sinceLastEntryMs: number;
  /** The unsigned 64-bit seed for the handler's random numbers. It is the same in every attempt. */
  readonly randomSeed: bigint;
  /** Holdfast extensions (fields 100-105): */
  readonly service: string;
  readonly handler: string;
  readonly attempt: number;
  /** The completion id and failure count of each step that has failed and has no recorded result yet. Survives restarts. */
  readonly stepFailures: ReadonlyArray<readonly [completionId: number, count: number]>;
  /** The steps whose next execution is not due yet: the completion id and the remaining backoff in milliseconds. */
  stepDelays?: ReadonlyArray<readonly [completionId: number, ms: number]>;
  idempotencyKey?: string;
  /** The idempotency keys of steps, if they do not all start with `invocationId`. */
  keptKeys?: InheritedStepKeys;
  /** The commands that a restart keeps beyond its copied journal. Requires `takesKeptCommands` in the manifest. */
  kept?: readonly InheritedCommand[];
  /** The length of the journal when an attempt last ended without a suspension. Its open steps may have been executing. */
  failedEntries?: number;
  /**
   * The length of the journal when an attempt was last lost, or 0 if none was. Such an attempt may have executed steps whose
   * commands are not in the journal. Older engines send neither this field nor `failedEntries`.
   */
  lostEntries?: number;
  /**
   * Distinguishes the journals that an invocation id can have. It changes if the id is reused after a purge, and after a restore.
   * Older engines do not send it.
   */
  journalId?: number;
  /** Index of the first awakeable, if it is not `FIRST_AWAKEABLE_INDEX`. */
  firstAwakeable?: number;
  /** For a restart, the IDs of its originals. A signal or awakeable result may have been encrypted for one of them. */
  earlierIds?: readonly string[];
  /** The deployment that recorded the earlier entries, or "" if it is the current one. Used in mismatch reports. */
  readonly recordedOn: string;
  readonly deployment: string;
  /**
   * The log position when the attempt started, which is greater than in every earlier attempt. Older engines do not send it,
   * and they also ignore `ErrorMessage.awaiting`.
   */
  fence?: number;
  /** The engine records `ProposeSchemaNote`. Older engines do not. */
  takesSchemaNotes?: true;
  /** The engine supports `CancelCalls` and `EndCalls`. Older engines do not. */
  endsCalls?: true;
  /** The engine accepts a compensating call before `EndCalls` has completed. Older engines do not. */
  takesEarlyUndos?: true;
  /** An operator can supply an omitted result, so the SDK may record one. See `omitted-result.ts`. */
  takesOmittedResults?: true;
  /** The journal has an omitted result. An SDK that does not know this field rejects the attempt. */
  hasOmittedResults?: true;
  /** The journal has a fetched read, so an SDK up to 0.6.0 must reject the attempt. The encoding only hides the handler's name. */
  hasFetchedReads?: true;
  /** The journal records strict cancellation. See `strict-cancellation.ts`. */
  isStrict?: true;
  /** The schemas that the handler had when the invocation was accepted. */
  acceptedBy?: SchemaFingerprints;
  /** The handler has schemas, and its code may have been replaced since the invocation was accepted. */
  isCodeReplaced?: true;
  /** The number of entries that the handler had received when it last suspended. Requires `takesPassed` in the manifest. */
  passedEntries?: number;
  /** The number of entries sent to the attempt that recorded the last command. Some of them might not have arrived. */
  givenEntries?: number;
  /** The code at the deployment's address may have changed since the last command was recorded. */
  mayBeReplaced?: true;
  /** A client made the call, and neither a delay nor a release has intervened. Requires `evolvesStructs` in the manifest. */
  isFromIngress?: true;
  /** Set if a rate limit applies. When a step retry is due, the SDK then ends the attempt instead of retrying within it. */
  isMetered?: true;
  /**
   * Set if the journal is expensive to replay. Without a request, the SDK then suspends only for sleeps of at least this many
   * milliseconds. Backoffs are not affected.
   */
  suspendSleepMs?: number;
  /**
   * The time of a test server, in epoch milliseconds. Its clock stands still during an attempt, so the SDK uses this value as
   * the current time, and leaves every step retry that has a delay to a later attempt.
   */
  testTime?: number;
  /** Set by `holdfast dev`. The SDK may look for mistakes in the handler and log warnings, but must run it unchanged. */
  isDevelopment?: true;
  /** For a restart, the seeds that replace `randomSeed`, in ascending order of `after`. See `new-seeds.ts`. */
  newSeeds?: readonly NewSeed[];
  /** Present while the engine has a restore window. */
  commitHistory?: CommitHistoryRules;
  /** Present if the manifest has `needsTrace`. */
  trace?: AttemptTraceContext;
  /** The tags that the engine currently has. Present if the handler has tags. */
  tags?: Tags;
  /** Set for a replay check, in which the SDK only returns a verdict (`replay-check-verdict.ts`). Requires `judges` in the manifest. */
  isTrial?: true;
  /** In a replay check of a suspended invocation, what the invocation is waiting for. */
  awaitedBefore?: AwaitedIds;
  lookAhead?: LookAheadRequest;
};

/** Asks a replay check to simulate waking the invocation, and to run the handler up to its next step. */
export type LookAheadRequest = ReplayLookAheadData & {
  /** Start of the simulated clock, in milliseconds since the Unix epoch. */
  readonly now: number;
  /** The settled promises of the workflow. Absent if they are unknown. */
  readonly promises?: ReadonlyArray<readonly [name: string, result: Result]>;
  /** The start times of the pending sleeps. Absent if there are none, or if the server is older. */
  readonly sleeps?: ReadonlyArray<readonly [completionId: number, startedAt: number]>;
};

/** Short strings that change when a handler's schemas change. "" if the handler has no such schema, or if it is unknown. */
export type SchemaFingerprints = { readonly input: string; readonly promises: string };

/**
 * Records the result of applying a schema to a value. Notes are not commands, so they affect neither command indexes nor
 * completion ids. A note's result is the schema's output, a failure if the schema rejected the value, or void if it left the
 * value unchanged.
 */
export type SchemaNote = {
  /** Identifies the value, such as "input". The newest note for a subject wins. */
  readonly subject: string;
  /**
   * The fingerprint of the schema. A `ctx.since` note has a void result and stores "true" or "false" here instead. Older SDKs
   * also stored "known" for a name that the handler contained but had not reached.
   */
  readonly schema: string;
  /** Set if the schema returned a promise. */
  readonly isAsync?: true;
  /** The schema accepted the value, but its output cannot be stored. */
  readonly isUnstorable?: true;
};

export type SetTagsMessage = { readonly type: typeof MessageType.SetTags; readonly tags: Tags };

/** Asks the engine to record a note. Once it is durable, the engine sends the note and its result in a `SCHEMA_SIGNAL_INDEX`. */
export type ProposeSchemaNoteMessage = {
  readonly type: typeof MessageType.ProposeSchemaNote;
  readonly note: SchemaNote;
  readonly result: Result;
};

/** The step's completion id follows. The note has the value that an aborted execution returned, and the step's key in `schema`. */
export const LATE_RESULT_NOTE_PREFIX = "late result of step ";
/** The number of the `ctx.discardUndos` call follows. `schema` has the invocation id, a space, and the last completion id used. */
export const UNDO_DISCARD_NOTE_PREFIX = "undo discard ";
/** The prefix of the note that records a discard which a cancellation rejected before its delivery. */
export const REJECTED_DISCARD_NOTE_PREFIX = "rejected discard ";
/** Records that the work of `ctx.pointOfNoReturn` has begun. It has the number and the `schema` of a discard at that point. */
export const POINT_OF_NO_RETURN_NOTE_PREFIX = "point of no return ";
export const STEP_START_NOTE_PREFIX = "start of step ";

/** Returns the subject of the note that records the start of a step that waits until its command is durable. */
export function stepStartNoteKey(completionId: number): string {
  return `${STEP_START_NOTE_PREFIX}${completionId}`;
}

/** Returns the subject of the note for an awakeable's schema. Its result is a `ServerSideSchema` as JSON, or void if none. */
export function awakeableNoteKey(signalIndex: number): string {
  return `schema of awakeable ${signalIndex}`;
}

/** Returns true unless the last command is known to come from the deployment and the release that run this attempt. */
export function mayHaveCodeChanged({ recordedOn, mayBeReplaced, isTrial }: StartMessage): boolean {
  return recordedOn !== "" || mayBeReplaced === true || isTrial === true;
}

const SINCE_PREFIX = "since ";

export function versionMarkerKey(name: string): string {
  return SINCE_PREFIX + name;
}

/** Returns the name from the subject of a `ctx.since` note, or undefined for other notes. */
export function parseVersionMarkerName({ subject }: SchemaNote): string | undefined {
  return subject.startsWith(SINCE_PREFIX) ? subject.slice(SINCE_PREFIX.length) : undefined;
}

/** The notifications that an invocation is waiting for. Any of them wakes the invocation if no attempt is running. */
export type AwaitedIds = {
  readonly completions: readonly number[];
  readonly signals: readonly number[];
  /** The awaited named signals, each with the number of signals of that name that the handler has already consumed. */
  readonly namedSignals: ReadonlyArray<readonly [name: string, consumed: number]>;
};

/** Ends an attempt without a result. The invocation resumes when any listed notification arrives. */
export type SuspensionMessage = AwaitedIds &
  SuspensionFlags & { readonly type: typeof MessageType.Suspension };

/** What the engine does after an attempt that ended with an error. */
export const ErrorBehavior = { Retry: 0, Pause: 1, Fail: 2 } as const;
export type ErrorBehavior = (typeof ErrorBehavior)[keyof typeof ErrorBehavior];

/** Ends an attempt with an error that is not the invocation's outcome. `attempt-error-codes.ts` lists the codes. */
export type ErrorMessage = {
  readonly type: typeof MessageType.Error;
  readonly code: number;
  readonly message: string;
  readonly stacktrace: string;
  /** The index of the related command, counting only commands. Input is 0. */
  readonly relatedCommandIndex?: number;
  readonly relatedCommandName?: string;
  readonly relatedCommandType?: number;
  /** Overrides the delay before the next attempt. That attempt does not count against the retry policy's limit. */
  readonly nextRetryDelayMs?: number;
  readonly behavior: ErrorBehavior;
  /** Holdfast extension: what the handler awaits besides the failed step. If it arrives, the next attempt starts early. */
  readonly awaiting?: AwaitedIds;
  /** Holdfast extension: the SDK had received a cancellation when the attempt failed. Older SDKs do not set this. */
  readonly sawCancel?: true;
  /** Holdfast extension: the events of the input batch that caused the error. The engine may fail them and retry the others. */
  readonly invalidEvents?: readonly BatchEventIssue[];
  /** Holdfast extension: the question that an operator must answer. Sent only if Start has `commitHistory`. */
  readonly commitQuestion?: CommitQuestion;
  /**
   * Holdfast extension: the part of the explanation that can quote payloads. It is never logged or shown to a viewer. If it is
   * not empty, `message` quotes no payload.
   */
  readonly details?: string;
};

/** Ends an attempt and the invocation, with the last Output as the outcome (empty success when there was none). */
export type EndMessage = { readonly type: typeof MessageType.End };

/** Asks the engine to record the result of a `Run`. The engine responds with `RunAck` once the result is durable. */
export type ProposeRunCompletionMessage = {
  readonly type: typeof MessageType.ProposeRunCompletion;
  readonly completionId: number;
  readonly result: Result;
};

/** Confirms that a proposed result is durable. The proposing attempt receives this instead of the completion. */
export type RunAckMessage = {
  readonly type: typeof MessageType.RunAck;
  readonly completionId: number;
  /** Holdfast extension: present if `CommitHistoryRules.links` has changed. */
  readonly links?: readonly string[];
};

/**
 * Reports that the function of a `Run` failed and that the SDK will retry it after `nextDelayMs`. This message is recorded
 * so that the failure count survives a crash and operators can see the failure.
 */
export type RunAttemptFailedMessage = {
  readonly type: typeof MessageType.RunAttemptFailed;
  readonly completionId: number;
  readonly failure: Failure;
  /** How many executions of this step have failed so far, this one included. */
  readonly failures: number;
  readonly nextDelayMs: number;
};

/**
 * A request to suspend before the inactivity timeout. It applies only until the next notification.
 *
 * - "if-blocked": suspend only if the handler has awaited a pending operation since it last received a result. Otherwise all
 *   pending operations may have lost a race, and the handler may be awaiting a promise that is not from `ctx`.
 * - "provisional": suspend in that case too.
 */
export type SuspendMode = "if-blocked" | "provisional";
export type SuspendRequestMessage = {
  readonly type: typeof MessageType.SuspendRequest;
  /** If set, the attempt must not start any more steps. Older SDKs ignore this, and suspend only when the handler waits. */
  readonly drains?: true;
  /** Sent only to SDKs that announce their session limit, because older SDKs would ignore the field. */
  readonly early?: SuspendMode;
};

export type SuspensionFlags = {
  /** The handler may not need any listed notification, so the invocation also resumes after a delay. */
  readonly isProvisional?: true;
  /** At least one branch of the handler needs a listed notification, so that delay can be long. */
  readonly isBlocked?: true;
};

/** The result of the oldest fetched read that has none yet. */
export type FetchedStateMessage = {
  readonly type: typeof MessageType.FetchedState;
  /** The result of GetEagerState. Absent if the entry does not exist. */
  readonly value?: Uint8Array;
  /** The result of GetEagerStateKeys, except for the keys in `rest`. */
  readonly keys: readonly string[];
  /** With `isComplete`, the entries that the attempt has neither fetched nor written. */
  readonly rest: StartMessage["state"];
  /** True if the SDK now knows every entry. */
  readonly isComplete: boolean;
};

export type RequestAwaitingSetMessage = { readonly type: typeof MessageType.AwaitingRequest };
export type AwaitingMessage = AwaitedIds & { readonly type: typeof MessageType.Awaiting };

// -- commands ------------------------------------------------------------------------------------------------------

export type InputCommand = CommandMeta & {
  readonly type: typeof MessageType.Input;
  readonly headers: readonly HeaderPair[];
  readonly value: Uint8Array;
};
export type OutputCommand = CommandMeta & {
  readonly type: typeof MessageType.Output;
  readonly result: Result;
};
type KeyedRead = CommandMeta & {
  readonly key: string;
  readonly completionId: number;
};
export type GetLazyStateCommand = KeyedRead & { readonly type: typeof MessageType.GetLazyState };
export type SetStateCommand = CommandMeta & {
  readonly type: typeof MessageType.SetState;
  readonly key: string;
  readonly value: Uint8Array;
};
export type ClearStateCommand = CommandMeta & {
  readonly type: typeof MessageType.ClearState;
  readonly key: string;
};
export type ClearAllStateCommand = CommandMeta & { readonly type: typeof MessageType.ClearAllState };
export type GetLazyStateKeysCommand = CommandMeta & {
  readonly type: typeof MessageType.GetLazyStateKeys;
  readonly completionId: number;
};
/** A read of the attempt's state. It is journaled with its result, which is `undefined` if the key was absent. */
export type GetEagerStateCommand = CommandMeta & {
  readonly type: typeof MessageType.GetEagerState;
  readonly key: string;
  readonly value: Uint8Array | undefined;
  /** The handler waited for the result. See `fetched-state.ts`. */
  readonly isFetched?: true;
};
export type GetEagerStateKeysCommand = CommandMeta & {
  readonly type: typeof MessageType.GetEagerStateKeys;
  readonly keys: readonly string[];
  readonly isFetched?: true;
};
export type EagerStateRead = GetEagerStateCommand | GetEagerStateKeysCommand;
export type GetPromiseCommand = KeyedRead & { readonly type: typeof MessageType.GetPromise };
export type PeekPromiseCommand = KeyedRead & { readonly type: typeof MessageType.PeekPromise };
export type CompletePromiseCommand = CommandMeta & {
  readonly type: typeof MessageType.CompletePromise;
  readonly key: string;
  readonly result: Result;
  readonly completionId: number;
};
/**
 * A command that specifies a time, in epoch milliseconds. The SDK computes the time with its own clock, and the engine
 * records it with the engine's clock (docs/internals/decisions/state-machine.md#the-engine-clock-never-goes-backward). A replay does not compare it.
 */
type Timed = {
  /** The same time as a duration from now. The engine uses this value but does not record it. Other SDKs do not send it. */
  readonly afterMs?: number;
};
export type SleepCommand = CommandMeta &
  Timed & {
    readonly type: typeof MessageType.Sleep;
    readonly wakeUpAt: number;
    readonly completionId: number;
  };
/** Holdfast extension: the queueing options of a call. Never part of the replay comparison. */
type Queued = { readonly queueing?: Queueing };
export type CallCommand = CommandMeta &
  Queued &
  FlowControl & {
    readonly type: typeof MessageType.Call;
    readonly service: string;
    readonly handler: string;
    /** "" for plain services. */
    readonly key: string;
    readonly parameter: Uint8Array;
    readonly headers: readonly HeaderPair[];
    readonly idempotencyKey?: string;
    /** Completes immediately with the callee's invocation id. */
    readonly invocationIdCompletionId: number;
    /** Completes with the callee's outcome. */
    readonly completionId: number;
  };
export type OneWayCallCommand = CommandMeta &
  Timed &
  Queued &
  FlowControl & {
    readonly type: typeof MessageType.OneWayCall;
    readonly service: string;
    readonly handler: string;
    readonly key: string;
    readonly parameter: Uint8Array;
    /** 0 means now. */
    readonly invokeAt: number;
    readonly headers: readonly HeaderPair[];
    readonly idempotencyKey?: string;
    readonly invocationIdCompletionId: number;
  };
export type SendSignalCommand = CommandMeta & {
  readonly type: typeof MessageType.SendSignal;
  readonly target: string;
  /** Exactly one of `index` and `signalName` is set. */
  readonly index?: number;
  readonly signalName?: string;
  readonly result: Result;
};
export type RunCommand = CommandMeta & {
  readonly type: typeof MessageType.Run;
  readonly completionId: number;
};
export type AttachTarget =
  | { readonly kind: "invocation"; readonly id: string }
  | {
      readonly kind: "idempotent";
      readonly service: string;
      readonly key: string;
      readonly handler: string;
      readonly idempotencyKey: string;
      readonly scope?: string;
    }
  | { readonly kind: "workflow"; readonly service: string; readonly key: string; readonly scope?: string };
type InvocationRead = CommandMeta & {
  readonly target: AttachTarget;
  readonly completionId: number;
};
export type AttachInvocationCommand = InvocationRead & { readonly type: typeof MessageType.AttachInvocation };
export type GetInvocationOutputCommand = InvocationRead & {
  readonly type: typeof MessageType.GetInvocationOutput;
};
export type CompleteAwakeableCommand = CommandMeta & {
  readonly type: typeof MessageType.CompleteAwakeable;
  readonly awakeableId: string;
  readonly result: Result;
};
export type RescheduleCommand = CommandMeta &
  Timed & {
    readonly type: typeof MessageType.Reschedule;
    readonly target: string;
    /** New start; 0 means now. */
    readonly invokeAt: number;
    readonly completionId: number;
  };

export type Command =
  | InputCommand
  | OutputCommand
  | GetLazyStateCommand
  | SetStateCommand
  | ClearStateCommand
  | ClearAllStateCommand
  | GetLazyStateKeysCommand
  | GetEagerStateCommand
  | GetEagerStateKeysCommand
  | GetPromiseCommand
  | PeekPromiseCommand
  | CompletePromiseCommand
  | SleepCommand
  | CallCommand
  | OneWayCallCommand
  | SendSignalCommand
  | RunCommand
  | AttachInvocationCommand
  | GetInvocationOutputCommand
  | CompleteAwakeableCommand
  | RescheduleCommand
  | ExtensionCommand;

// -- notifications -------------------------------------------------------------------------------------------------

/** The payload of a completion or signal. `invocation-id` and `state-keys` occur only in their own completion types. */
export type NotificationResult =
  | Result
  | { readonly kind: "invocation-id"; readonly id: string }
  | { readonly kind: "state-keys"; readonly keys: readonly string[] };

type CompletionName = Exclude<
  Extract<keyof typeof MessageType, `${string}Completion`>,
  "ProposeRunCompletion"
>;
export type CompletionType = (typeof MessageType)[CompletionName];

/** The result of the command with this `completionId`. A journal has at most one for each id. */
export type CompletionNotification = {
  readonly type: CompletionType;
  readonly completionId: number;
  readonly result: NotificationResult;
};

/** A signal: cancel (index 1), an awakeable's outcome (index >= 17), or a named signal. */
export type SignalNotification = {
  readonly type: typeof MessageType.Signal;
  /** Exactly one of `index` and `signalName` is set. */
  readonly index?: number;
  readonly signalName?: string;
  readonly result: Result;
  /**
   * Holdfast extension for named signals: deliver the signal to the newest wait for its name instead of the oldest. The
   * engine sets this only for SDKs that support it, so signals that were recorded without it are delivered as before.
   */
  readonly toNewest?: boolean;
  /** Holdfast extension, present with `SCHEMA_SIGNAL_INDEX`. */
  readonly note?: SchemaNote;
  /** Holdfast extension for `CANCEL_SIGNAL_INDEX`. Absent means "request". */
  readonly reason?: CancelReason;
};

export type Notification = CompletionNotification | SignalNotification;

export type JournalMessage = Command | Notification;

export type EngineMessage =
  | StartMessage
  | JournalMessage
  | RunAckMessage
  | FetchedStateMessage
  | SuspendRequestMessage
  | RequestAwaitingSetMessage;

export type SdkMessage =
  | Exclude<Command, InputCommand>
  | ProposeRunCompletionMessage
  | ProposeSchemaNoteMessage
  | SetTagsMessage
  | StepOutputMessage
  | StepStoppedMessage
  | RunAttemptFailedMessage
  | AwaitingMessage
  | SuspensionMessage
  | ErrorMessage
  | EndMessage;

export type ProtocolMessage = EngineMessage | SdkMessage;

export function toProtocolError(code: number, message: string): ErrorMessage {
  return { type: MessageType.Error, code, message, stacktrace: "", behavior: ErrorBehavior.Retry };
}

export function isFinalAttemptMessage({ type }: SdkMessage): boolean {
  return type === MessageType.End || type === MessageType.Suspension || type === MessageType.Error;
}

export function readsState(type: number): boolean {
  return (
    type === MessageType.GetEagerState ||
    type === MessageType.GetLazyState ||
    type === MessageType.GetEagerStateKeys ||
    type === MessageType.GetLazyStateKeys ||
    type === MessageType.ReadList
  );
}

export function isCommandType(type: number): boolean {
  return type >= 0x0400 && type <= 0x7fff;
}

export function isNotificationType(type: number): boolean {
  return type >= 0x8000 && type <= 0xfbff;
}
