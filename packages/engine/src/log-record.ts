/**
 * The records of a partition's log, which are the only way to change its state. Each record carries the time at which it was
 * proposed and every id that it introduces. Applying it requires no clock, random numbers or I/O.
 */
import type {
  EndpointManifest,
  Failure,
  InvocationAction,
  ManualStepOutcome,
  ProtocolMessage,
  RestartChoices,
  Result,
} from "@holdfast/protocol";

import type { DeadlockCandidate } from "./deferred-task-rows.ts";
import type { EventPointer, EventInput, EventRecipient } from "./event-rows.ts";
import type { CountRunningRecord } from "./partition-limit-permit-rows.ts";
import type { PartitionMessagesRecord, SetPlacementRecord } from "./partition-rows.ts";
import type { UndoneEvents } from "./restart-inheritance.ts";
import type { TriggerStop } from "./routing-rows.ts";
import type {
  OptionalCallFields,
  LimitRuleContent,
  RestartInheritance,
  JournalEntry,
  InvocationSource,
  ServiceOverrides,
  HandlerTarget,
} from "./rows.ts";
import type { ScheduleChange, DueOccurrences } from "./schedule-rows.ts";
import type { ApplySettings } from "./settings.ts";

/**
 * A session message as stored in a record. `message` caches the decoded `body`, and is set by the first code that decodes
 * it.
 */
export type SessionMessage = {
  readonly type: number;
  readonly body: Uint8Array;
  message: ProtocolMessage | undefined;
};

/** Starts a term. A leader repeats it within its term, without `running`, to start a newer edition. */
export type EngineStartedRecord = {
  readonly kind: "engine-started";
  readonly epoch: number;
  readonly settings: ApplySettings;
  /** The number of running invocations, if there are any. Editions before the seventh did not count them. */
  readonly running?: number;
};

export type InvokeRecord = {
  readonly kind: "invoke";
  readonly id: string;
  readonly target: HandlerTarget;
  /** The encoded Input command, with headers and value. */
  readonly input: Uint8Array;
  /**
   * The hash of the input. It is 0 if there is no idempotency key, because hashes are compared only between calls with the
   * same key.
   */
  readonly inputHash: number;
  readonly idempotencyKey: string | undefined;
  /** The start time, or 0 to start immediately. */
  readonly startAt: number;
  readonly source: InvocationSource;
  /** Absent, rather than empty, if the call has no extras. */
  readonly extras?: OptionalCallFields & {
    /** Required if the ID belongs to another partition: the key of the document that receives the outcome. */
    readonly replyTo?: string;
    /** The key of a document that must still exist when the outcome arrives. Otherwise, the outcome is discarded. */
    readonly replyIf?: string;
  };
};

/** Messages from an attempt, in order: commands and proposals, optionally followed by one Suspension, Error or End. */
export type AttemptMessagesRecord = {
  readonly kind: "attempt-messages";
  readonly id: string;
  readonly attempt: number;
  readonly messages: readonly SessionMessage[];
  /**
   * Ids for the invocations that the Call and OneWayCall commands in `messages` create, in order. An EmitEvent command has its
   * `EventRecipient` list as JSON in the place of an id, and an Error has the list of ids for its `invalidEvents`.
   */
  readonly childIds: readonly string[];
};

/** An attempt ended without a final message: connection lost, timeout, protocol violation, engine restart. */
export type AttemptLostRecord = {
  readonly kind: "attempt-lost";
  readonly id: string;
  readonly attempt: number;
  readonly code: string;
  readonly message: string;
  /** True if the failure counts against the retry policy. Failures that the handler did not cause do not count. */
  readonly counted: boolean;
  /** True if a retry can never succeed, in which case the invocation pauses. */
  readonly pause: boolean;
  /** The delay before the next attempt in milliseconds, or -1 to use the retry policy. */
  readonly retryDelayMs: number;
};

/** Fires timers that are due. The keys are ordered by due time. */
export type TimersFiredRecord = { readonly kind: "timers-fired"; readonly keys: readonly string[] };

/** A signal from outside the handlers: an awakeable's outcome (index), or a named signal. */
export type SignalRecord = {
  readonly kind: "signal";
  readonly id: string;
  readonly index: number | undefined;
  readonly name: string | undefined;
  readonly result: Result;
  readonly cause: string;
};

export type CompletePromiseRecord = {
  readonly kind: "complete-promise";
  readonly service: string;
  readonly key: string;
  readonly scope?: string;
  readonly name: string;
  readonly result: Result;
};

/** The field kinds of action records, with their types. The codec, the audit log and the tests handle each kind. */
export type ActionFieldTypes = {
  readonly text: string;
  readonly flag: boolean;
  readonly count: number;
  /** A time on the engine's clock, in epoch milliseconds. */
  readonly time: number;
  /** Milliseconds. */
  readonly duration: number;
  /** A deployment id. `undefined` keeps the invocation on its pinned deployment. */
  readonly deployment: string | undefined;
  /** The completion id of one of the invocation's commands. */
  readonly completion: number;
  readonly result: Result;
  readonly outcome: ManualStepOutcome;
};

type ActionLayout = {
  /** The action that proposes this record. */
  readonly action: InvocationAction;
  /** The on-disk code. Use the next number that is unused both here and in `codec/record-codec.ts`. */
  readonly code: number;
  /** The fields, stored in this order after the invocation id. */
  readonly fields: Readonly<Record<string, keyof ActionFieldTypes>>;
};

/** The layouts of the records for operator actions on an invocation, by kind. Never change an entry: existing logs use it. */
export const ACTION_RECORDS = {
  cancel: { action: "cancel", code: 7, fields: {} },
  kill: { action: "kill", code: 8, fields: {} },
  pause: { action: "pause", code: 9, fields: {} },
  resume: { action: "resume", code: 10, fields: { deployment: "deployment" } },
  // A restart keeps the journal up to and including the command `fromCommand`. A value of 0 keeps only the input.
  restart: {
    action: "restart",
    code: 11,
    fields: { newId: "text", fromCommand: "count", deployment: "deployment" },
  },
  purge: { action: "purge", code: 12, fields: { journalOnly: "flag" } },
  reschedule: { action: "reschedule", code: 13, fields: { startAt: "time" } },
  "complete-step": {
    action: "complete-step",
    code: 22,
    fields: { completionId: "completion", result: "result", staysPaused: "flag" },
  },
  "resolve-commit": { action: "resolve-commit", code: 42, fields: { fingerprint: "text", answer: "text" } },
  "abandon-calls": { action: "abandon-calls", code: 32, fields: {} },
  // Only a result of the kind "value" is stored, and only for the outcome "done".
  "record-outcome": {
    action: "record-outcome",
    code: 33,
    fields: { command: "count", outcome: "outcome", result: "result" },
  },
} as const satisfies Readonly<Record<string, ActionLayout>> & {
  readonly [Kind in OtherRecord["kind"]]?: "another record has this kind: choose another name";
};

type Typed<Fields extends ActionLayout["fields"]> = {
  readonly [Name in keyof Fields]: ActionFieldTypes[Fields[Name]];
};

export type OperatorRecords = {
  readonly [Kind in keyof typeof ACTION_RECORDS]: { readonly kind: Kind; readonly id: string } & Typed<
    (typeof ACTION_RECORDS)[Kind]["fields"]
  > &
    (Kind extends "restart" ? RestartExtras : unknown);
};
export type OperatorRecord = OperatorRecords[keyof OperatorRecords];

export const OPERATOR_RECORD_KINDS = Object.keys(ACTION_RECORDS) as ReadonlyArray<OperatorRecord["kind"]>;

/** Returns the fields of an action record, in storage order. */
export function operatorRecordFields(
  record: OperatorRecord,
): ReadonlyArray<{ readonly type: keyof ActionFieldTypes; readonly name: string; readonly value: unknown }> {
  const values: Readonly<Record<string, unknown>> = record;
  const { fields }: ActionLayout = ACTION_RECORDS[record.kind];
  return Object.entries(fields).map(([name, type]) => ({ type, name, value: values[name] }));
}

/** Builds an action record by calling `valueOf` for each field, in storage order. */
export function buildOperatorRecord(
  kind: OperatorRecord["kind"],
  id: string,
  valueOf: { readonly [Type in keyof ActionFieldTypes]: () => ActionFieldTypes[Type] },
): OperatorRecord {
  const { fields }: ActionLayout = ACTION_RECORDS[kind];
  const values = Object.entries(fields).map(([name, type]) => [name, valueOf[type]()] as const);
  return { kind, id, ...Object.fromEntries(values) } as OperatorRecord;
}

export type RestartRecord = OperatorRecords["restart"];

/** The fields that later formats added to a restart record. */
type RestartExtras = {
  /** Replaces the recorded result of the last kept command. */
  readonly result?: Result;
  readonly carryOver?: RestartCarryOver;
  /** An encoded Input command that replaces the recorded one. */
  readonly input?: Uint8Array;
};

/** How a restart differs from a plain copy of the journal up to a command. Computed by the server. */
export type RestartCarryOver = {
  /** The journal positions of the results and cancels to omit, so that their commands are executed again. */
  readonly dropped: readonly number[];
  /**
   * The restarted callees of the calls that the restart keeps. Each pair holds the original callee and its restart, which
   * the call now waits for.
   */
  readonly callees: ReadonlyArray<readonly [old: string, restarted: string]>;
  readonly inherited: RestartInheritance;
  /** If set, the signals after the last kept command are kept too, unless they are in `dropped`. */
  readonly keepsSignals?: true;
};

/** One slice of a large restart. It is applied entirely or not at all. See `records/restart-slice.ts`. */
export type RestartSliceRecord = {
  readonly kind: "restart-slice";
  /** The invocations to restart. A callee precedes its caller. */
  readonly restarts: readonly PlannedRestart[];
  /** Absent from the first slice, which only creates the new invocation. */
  readonly part?: RestartJournalPart;
};

export type PlannedRestart = {
  readonly record: RestartRecord;
  readonly expected: RestartPreconditions;
  /** If present, the new invocation gets only its input, and later slices append the rest of its journal. */
  readonly sliced?: SlicedRestartPlan;
  /** Set for a restart from the failed step. */
  readonly continuation?: RestartContinuation;
  /** Includes the periods of the original's own restart. */
  readonly undoneEvents?: UndoneEvents;
};

export type RestartContinuation = {
  /** The original's failure handler, if it was in flight when the restart was planned. */
  readonly startsAfter?: string;
};

/** The facts that a plan depends on. The state machine rejects the slice if one of them has changed. */
export type RestartPreconditions = {
  /** Distinguishes the original invocation from a later one that reuses its ID. */
  readonly createdAt: number;
  /** The ID of the original invocation's latest restart, or "" if it has none. */
  readonly restart: string;
  /** Absent if the plan does not depend on the object's state. */
  readonly stateVersion?: number;
  /** The original invocation's `extras.outcomesVersion` when its journal was read. Absent if it had none. */
  readonly outcomesVersion?: number | undefined;
  /** The original invocation's `lateSignalsVersion` when its journal was read. */
  readonly lateSignalsVersion?: number | undefined;
  readonly needsLock: boolean;
  /** Set if no cancellation, `cancelOn` event or replacement may have overtaken the original invocation. */
  readonly isStillWanted?: true;
};

export type SlicedRestartPlan = {
  /** The command indexes of the kept calls whose callees are restarted. */
  readonly calls: readonly number[];
  /** True if the callees restart from all failed steps. */
  readonly takesAll: boolean;
  /** The operator's answers, which also apply to the callees. */
  readonly choices?: RestartChoices;
  /** The signal indexes in the kept journal. A duplicate is ignored even if it arrives before its original is copied. */
  readonly signals: readonly number[];
};

/** Consecutive entries of a restart's initial journal. A part without entries means that all entries have been copied. */
export type RestartJournalPart = {
  /** The ID of the new invocation. */
  readonly id: string;
  /** The journal position of the first entry. */
  readonly position: number;
  readonly entries: readonly JournalEntry[];
  /** The calls that wait for a result again. The callee is "" if it no longer exists. */
  readonly calls: ReadonlyArray<readonly [completionId: number, callee: string]>;
  /** The other commands that wait for a result again, as indexes in `entries`. */
  readonly waits: readonly number[];
};

/** Removes these invocations if their retention has passed. If `budget` is set, removes them early to free space. */
export type ExpireRecord = {
  readonly kind: "expire";
  readonly ids: readonly string[];
  readonly budget: boolean;
};

/** Removes entries of streams ahead of their timers. */
export type TrimStreamsRecord = {
  readonly kind: "trim-streams";
  readonly keys: readonly string[];
  /**
   * - "operator" removes all entries.
   * - "budget" does the same, but skips a stream that has its own retention period or an in-flight writer.
   * - "retention" removes the entries that exceed the current limits, which may be lower than when the timer was set.
   */
  readonly cause: "operator" | "budget" | "retention";
};

export type RegisterDeploymentRecord = {
  readonly kind: "register-deployment";
  readonly id: string;
  readonly url: string;
  readonly manifest: EndpointManifest;
  readonly metadata: Readonly<Record<string, string>>;
  readonly headers: Readonly<Record<string, string>>;
  /** Replace the deployment that is registered for this URL. */
  readonly force: boolean;
  /** Allow handlers to be removed and a service to change its kind. */
  readonly breaking: boolean;
  readonly dryRun: boolean;
  readonly release?: RegistrationReleaseOptions;
};
/** The release options of a registration. Stored as one JSON object. */
export type RegistrationReleaseOptions = {
  readonly label?: string;
  /** See `StoredRelease`. */
  readonly checksCalls?: true;
  /** Set if the request switches back to code that is already registered. Otherwise a forced registration counts as new code. */
  readonly intent?: "activation" | "rollback";
  /** The services whose new calls are routed to the deployment. Defaults to all of its services. */
  readonly services?: readonly string[];
  /** The stops that begin, continue or end. The proposer selects them, because only one partition has the schedules. */
  readonly stops?: readonly TriggerStop[];
};
/** Changes the address or the headers of a deployment, and optionally its manifest. */
export type UpdateDeploymentRecord = {
  readonly kind: "update-deployment";
  readonly id: string;
  readonly url: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly manifest: EndpointManifest;
};
export type RemoveDeploymentRecord = {
  readonly kind: "remove-deployment";
  readonly id: string;
  readonly force: boolean;
};

/** Retires a service, or reinstates it. */
export type RetireServiceRecord = {
  readonly kind: "retire-service";
  readonly service: string;
  readonly isRetired: boolean;
  /** The stops that begin. Only a reinstatement has them. */
  readonly stops?: readonly TriggerStop[];
};

/** Options that an operator sets for the newest revision of a service and all its handlers. Omitted options are unchanged. */
export type ConfigureServiceRecord = {
  readonly kind: "configure-service";
  readonly service: string;
  readonly options: ServiceOverrides;
};

/** Changes the input paths from which tags are extracted, for a service or for one handler. */
export type SetTagPathsRecord = {
  readonly kind: "set-tag-paths";
  readonly service: string;
  readonly handler: string | undefined;
  /** JSON paths by tag name. `null` removes a tag. Tags that are not listed are unchanged. */
  readonly paths: Readonly<Record<string, string | null>>;
};

/** Changes limit rules atomically: if one change is rejected, none takes effect. */
export type ChangeLimitRulesRecord = {
  readonly kind: "change-limit-rules";
  readonly changes: readonly LimitRuleChange[];
};

export type LimitRuleChange = {
  readonly pattern: string;
  /** The new rule; `undefined` removes it. */
  readonly rule: LimitRuleContent | undefined;
  /**
   * The change is rejected unless the rule has this version. 0 requires that the rule does not exist, and -1 skips the
   * check.
   */
  readonly expectedVersion: number;
  /**
   * The ids of the service's running invocations, for a handler rule. The proposer supplies them because the state machine
   * cannot list them.
   */
  readonly running?: readonly string[];
};

export type PatchStateRecord = {
  readonly kind: "patch-state";
  readonly service: string;
  readonly key: string;
  readonly scope?: string;
  /** The change is rejected unless the state has this version. -1 skips the check. */
  readonly expectedVersion: number;
  /** Replaces the whole state. */
  readonly entries: ReadonlyArray<readonly [key: string, value: Uint8Array]>;
  /** If set, the key's lists are deleted too. */
  readonly clearsLists?: true;
  /** The names of individual lists to delete. */
  readonly removedLists?: readonly string[];
  /**
   * The same entries as a map, which the proposer can build in slices. It is not stored. The state machine takes ownership of
   * the map, so a record that has one must be applied only once.
   */
  readonly prebuilt?: Map<string, Uint8Array>;
};

/**
 * Pins an invocation to a deployment, provided that neither the journal nor the deployment's code has changed since the
 * replay check.
 */
export type MoveInvocationRecord = {
  readonly kind: "move";
  readonly id: string;
  readonly deployment: string;
  /** The service's revision on that deployment, and the journal length, at the time of the replay check. */
  readonly revision: number;
  readonly journalLength: number;
  /** Whether to resume the invocation if it is paused. */
  readonly resumes: boolean;
};

/** A record with no effect of its own. It is used to store documents when there is no other record to attach them to. */
export type StoreDocumentsRecord = { readonly kind: "keep-documents" };

export type ChangeScheduleRecord = {
  readonly kind: "change-schedule";
  readonly name: string;
  readonly change: ScheduleChange;
};

/** Fires the timers of the schedules that are due. */
export type SchedulesDueRecord = {
  readonly kind: "schedules-due";
  readonly ticks: readonly DueOccurrences[];
};

/** An event from outside the handlers, with the handlers that subscribed to it when it was proposed. */
export type EmitEventRecord = {
  readonly kind: "emit-event";
  readonly event: EventInput;
  readonly recipients: readonly EventRecipient[];
};

/** Deletes retained events, and removes events from open batches. Events that no longer exist are ignored. */
export type DeleteEventsRecord = {
  readonly kind: "delete-events";
  readonly events: readonly EventPointer[];
  readonly batched: readonly EventPointer[];
};

export type BreakDeadlockRecord = {
  readonly kind: "break-deadlock";
  readonly wait: DeadlockCandidate;
  /** The invocation that follows the wait's target in the cycle. */
  readonly next: string;
  /** Absent for a cancelled call, which is released instead. */
  readonly failure?: Failure;
};

/** Removes the markers of expired events in this partition, unless a later event has replaced them. */
export type DropEventMarkersRecord = {
  readonly kind: "forget-events";
  readonly events: readonly EventPointer[];
};

/** Removes the object rows with these keys, unless they have state. `isLast` ends the server's pass over all rows. */
export type DropEmptyObjectsRecord = {
  readonly kind: "drop-empty-objects";
  readonly keys: readonly string[];
  readonly isLast: boolean;
};

/** Records that the request that started an invocation has received its failure. */
export type FailureReceiptRecord = { readonly kind: "failure-receipt"; readonly id: string };

/** Answers the question that has paused a repaired invocation, for all events of this name. See `events/undone-events.ts`. */
export type AnswerEventQuestionRecord = {
  readonly kind: "answer-event-question";
  readonly id: string;
  readonly event: string;
  readonly answer: "keep" | "rerun";
};

/** Starts one subscriber for a retained event. Unless `again` is set, the event must be known not to have reached it. */
export type RedeliverEventRecord = {
  readonly kind: "redeliver-event";
  readonly event: EventPointer;
  readonly recipient: EventRecipient;
  readonly again: boolean;
};

/** The records that every partition applies. See `records/configuration.ts`. */
export type ConfigurationRecord =
  | RegisterDeploymentRecord
  | RemoveDeploymentRecord
  | UpdateDeploymentRecord
  | ConfigureServiceRecord
  | RetireServiceRecord
  | SetTagPathsRecord
  | ChangeLimitRulesRecord;

const CONFIGURATION_KINDS: Readonly<Record<ConfigurationRecord["kind"], true>> = {
  "register-deployment": true,
  "remove-deployment": true,
  "update-deployment": true,
  "configure-service": true,
  "retire-service": true,
  "set-tag-paths": true,
  "change-limit-rules": true,
};

export function isConfigurationRecord(body: RecordBody): body is ConfigurationRecord {
  return Object.hasOwn(CONFIGURATION_KINDS, body.kind);
}

export type RecordBody = OperatorRecord | OtherRecord;

type OtherRecord =
  | EngineStartedRecord
  | InvokeRecord
  | AttemptMessagesRecord
  | AttemptLostRecord
  | TimersFiredRecord
  | SignalRecord
  | CompletePromiseRecord
  | ExpireRecord
  | TrimStreamsRecord
  | ConfigurationRecord
  | PatchStateRecord
  | PartitionMessagesRecord
  | SetPlacementRecord
  | CountRunningRecord
  | CountInFlightRecord
  | MoveInvocationRecord
  | ChangeScheduleRecord
  | SchedulesDueRecord
  | RestartSliceRecord
  | EmitEventRecord
  | DeleteEventsRecord
  | DropEventMarkersRecord
  | DropEmptyObjectsRecord
  | AnswerEventQuestionRecord
  | FailureReceiptRecord
  | BreakDeadlockRecord
  | RedeliverEventRecord
  | StoreDocumentsRecord;

/** A small string that the engine stores by key on behalf of the server. `undefined` removes it. */
export type DocumentChange = { readonly key: string; readonly text: string | undefined };

export type LogRecord = {
  /** The time at which the record was proposed. Never earlier than that of the previous record. */
  readonly at: number;
  readonly body: RecordBody;
  /**
   * Documents to store with the record. They are stored only if the record is accepted and changes something. A change and
   * the documents that describe it are therefore stored atomically, even if the process crashes.
   */
  readonly documents?: readonly DocumentChange[] | undefined;
};

/** Counts invocations that have already started toward new in-flight limits. */
export type CountInFlightRecord = {
  readonly kind: "count-in-flight";
  readonly ids: readonly string[];
  /** Set in the last record of a count: the version of the rules when the count began. */
  readonly finishedVersion?: number;
};
