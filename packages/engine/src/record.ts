/**
 * The records of a partition's log: everything that can change its state. Each carries the time at which it was proposed and
 * every id that it introduces. Applying it needs nothing else: no clock, no random numbers, no I/O.
 */
import type { EndpointManifest, InvocationAction, Message, Result } from "@holdfast/protocol";

import type { FoldSettings } from "./limits.ts";
import type {
  CallExtras,
  RuleContent,
  Inheritance,
  InvocationSource,
  ServiceOverrides,
  Target,
} from "./rows.ts";
import type { ScheduleChange, ScheduleTick } from "./schedule-rows.ts";

/**
 * A message of a session, as it is stored in a record. `message` is the decoded `body`, and is filled by the first code that
 * decodes it.
 */
export type SessionMessage = {
  readonly type: number;
  readonly body: Uint8Array;
  message: Message | undefined;
};

export type EngineStartedRecord = {
  readonly kind: "engine-started";
  readonly epoch: number;
  readonly settings: FoldSettings;
};

export type InvokeRecord = {
  readonly kind: "invoke";
  readonly id: string;
  readonly target: Target;
  /** Encoded Input command, with headers and value. */
  readonly input: Uint8Array;
  /** 0 without an idempotency key: it is only compared with those of other calls with the same key. */
  readonly inputHash: number;
  readonly idempotencyKey: string | undefined;
  /** 0: now. */
  readonly startAt: number;
  readonly source: InvocationSource;
  /** Absent, not empty, if the call has none. */
  readonly extras?: CallExtras;
};

/** Messages of an attempt, in order: commands, proposals, and at most one of Suspension, Error, End as the last. */
export type AttemptMessagesRecord = {
  readonly kind: "attempt-messages";
  readonly id: string;
  readonly attempt: number;
  readonly messages: readonly SessionMessage[];
  /** Ids for the invocations that the Call and OneWayCall commands in `messages` create, in order. */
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
  /** True if a retry can never succeed: the invocation pauses. */
  readonly pause: boolean;
  /** Delay before the next attempt, ms; -1: the policy decides. */
  readonly retryDelayMs: number;
};

/** These timers are due. Their keys are in the order of their times. */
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

/** The kinds of fields in the records of actions, each with its type. The codec, the audit and the tests know what to do with each. */
export type ActionFieldTypes = {
  readonly text: string;
  readonly flag: boolean;
  readonly count: number;
  /** By the engine's clock, ms. */
  readonly time: number;
  /** Milliseconds. */
  readonly duration: number;
  /** `undefined` keeps the pinned one. */
  readonly deployment: string | undefined;
  /** Completion id of a command of the invocation. */
  readonly completion: number;
  readonly result: Result;
};

type ActionLayout = {
  /** The action that proposes it. */
  readonly action: InvocationAction;
  /** On disk: the next number that no kind has, here or in `codec/record-codec.ts`. */
  readonly code: number;
  /** Stored in this order, behind the id of the invocation. */
  readonly fields: Readonly<Record<string, keyof ActionFieldTypes>>;
};

/** The records of operators' actions on an invocation, by their kind. A row never changes: logs hold what it describes. */
export const ACTION_RECORDS = {
  cancel: { action: "cancel", code: 7, fields: {} },
  kill: { action: "kill", code: 8, fields: {} },
  pause: { action: "pause", code: 9, fields: {} },
  resume: { action: "resume", code: 10, fields: { deployment: "deployment" } },
  // It keeps the journal up to and including the command `fromCommand`; 0 keeps the input alone.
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
} as const satisfies Readonly<Record<string, ActionLayout>> & {
  readonly [Kind in OtherRecord["kind"]]?: "another record has this kind: choose another name";
};

type Typed<Fields extends ActionLayout["fields"]> = {
  readonly [Name in keyof Fields]: ActionFieldTypes[Fields[Name]];
};

/** The type of each row's records. */
export type ActionRecords = {
  readonly [Kind in keyof typeof ACTION_RECORDS]: { readonly kind: Kind; readonly id: string } & Typed<
    (typeof ACTION_RECORDS)[Kind]["fields"]
  > &
    (Kind extends "restart" ? RestartRest : unknown);
};
export type ActionRecord = ActionRecords[keyof ActionRecords];

export const ACTION_KINDS = Object.keys(ACTION_RECORDS) as ReadonlyArray<ActionRecord["kind"]>;

export function isActionRecord(body: RecordBody): body is ActionRecord {
  return Object.hasOwn(ACTION_RECORDS, body.kind);
}

/** The fields of a record of an action, in their order. */
export function actionFieldsOf(
  record: ActionRecord,
): ReadonlyArray<{ readonly type: keyof ActionFieldTypes; readonly name: string; readonly value: unknown }> {
  const values: Readonly<Record<string, unknown>> = record;
  const { fields }: ActionLayout = ACTION_RECORDS[record.kind];
  return Object.entries(fields).map(([name, type]) => ({ type, name, value: values[name] }));
}

/** A record of an action. `valueOf` is asked for each field, in their order. */
export function actionRecord(
  kind: ActionRecord["kind"],
  id: string,
  valueOf: { readonly [Type in keyof ActionFieldTypes]: () => ActionFieldTypes[Type] },
): ActionRecord {
  const { fields }: ActionLayout = ACTION_RECORDS[kind];
  const values = Object.entries(fields).map(([name, type]) => [name, valueOf[type]()] as const);
  return { kind, id, ...Object.fromEntries(values) } as ActionRecord;
}

export type RestartRecord = ActionRecords["restart"];

/** What later formats have added to a restart. */
type RestartRest = {
  /** Takes the place of the recorded result of the last kept command. */
  readonly result?: Result;
  readonly carryOver?: CarryOver;
  /** Encoded Input command that takes the place of the recorded one. */
  readonly input?: Uint8Array;
};

/** How a restart differs from a copy of the journal up to a command. The server works it out. */
export type CarryOver = {
  /** Positions in the journal of results and cancels that are left out, so that their commands are carried out again. */
  readonly dropped: readonly number[];
  /** Callees of kept calls that were restarted, each with the invocation that the call waits for now. */
  readonly callees: ReadonlyArray<readonly [old: string, restarted: string]>;
  readonly inherited: Inheritance;
};

/** Removes these invocations if their retention has passed, or (`budget`) to free space. */
export type ExpireRecord = {
  readonly kind: "expire";
  readonly ids: readonly string[];
  readonly budget: boolean;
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
  /** Allow handlers to disappear and a service to change its kind. */
  readonly breaking: boolean;
  readonly dryRun: boolean;
  readonly release?: ReleaseRequest;
};
/** What a registration says about its release. Stored as one JSON object. */
export type ReleaseRequest = {
  readonly label?: string;
  /** The request returns to code that is already registered. Without it, a forced registration is new code. */
  readonly intent?: "activation" | "rollback";
  /** Only the new calls of these services go to the deployment. Default: all of its services. */
  readonly services?: readonly string[];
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

/** Options that an operator sets for the newest revision of a service and all its handlers. Absent options stay as they are. */
export type ConfigureServiceRecord = {
  readonly kind: "configure-service";
  readonly service: string;
  readonly options: ServiceOverrides;
};

/** Changes where the tags of a service's invocations are found, or those of one handler's. */
export type SetTagPathsRecord = {
  readonly kind: "set-tag-paths";
  readonly service: string;
  readonly handler: string | undefined;
  /** JSON paths by name; null removes one. Other names stay as they are. */
  readonly paths: Readonly<Record<string, string | null>>;
};

/** Applied as a whole: if one change is refused, none takes effect. */
export type ChangeLimitRulesRecord = {
  readonly kind: "change-limit-rules";
  readonly changes: readonly LimitRuleChange[];
};

export type LimitRuleChange = {
  readonly pattern: string;
  /** The new rule; `undefined` removes it. */
  readonly rule: RuleContent | undefined;
  /** The change is refused unless the rule has this version; 0: unless there is none; -1: never. */
  readonly expectedVersion: number;
  /** For the rule of a handler: the invocations of its service that have an attempt, which the fold cannot list. */
  readonly running?: readonly string[];
};

export type PatchStateRecord = {
  readonly kind: "patch-state";
  readonly service: string;
  readonly key: string;
  readonly scope?: string;
  /** The change is refused unless the state has this version; -1: any version. */
  readonly expectedVersion: number;
  /** Replaces the whole state. */
  readonly entries: ReadonlyArray<readonly [key: string, value: Uint8Array]>;
};

/** Binds an invocation to a deployment, if both are still as they were when that code judged its journal. */
export type MoveRecord = {
  readonly kind: "move";
  readonly id: string;
  readonly deployment: string;
  /** Revision of the service on that deployment, and length of the journal, at the verdict. */
  readonly revision: number;
  readonly journalLength: number;
  /** A paused invocation goes on. */
  readonly resumes: boolean;
};

/** Changes nothing by itself: for documents that go with no other record. */
export type KeepDocumentsRecord = { readonly kind: "keep-documents" };

export type ChangeScheduleRecord = {
  readonly kind: "change-schedule";
  readonly name: string;
  readonly change: ScheduleChange;
};

/** The timers of these schedules are due. */
export type SchedulesDueRecord = { readonly kind: "schedules-due"; readonly ticks: readonly ScheduleTick[] };

export type RecordBody = ActionRecord | OtherRecord;

type OtherRecord =
  | EngineStartedRecord
  | InvokeRecord
  | AttemptMessagesRecord
  | AttemptLostRecord
  | TimersFiredRecord
  | SignalRecord
  | CompletePromiseRecord
  | ExpireRecord
  | RegisterDeploymentRecord
  | RemoveDeploymentRecord
  | PatchStateRecord
  | ConfigureServiceRecord
  | SetTagPathsRecord
  | ChangeLimitRulesRecord
  | UpdateDeploymentRecord
  | MoveRecord
  | ChangeScheduleRecord
  | SchedulesDueRecord
  | KeepDocumentsRecord;

/** A small text that the engine keeps for the server around it, by its key. `undefined` removes it. */
export type DocumentChange = { readonly key: string; readonly text: string | undefined };

export type LogRecord = {
  /** When it was proposed. Never earlier than the record before it. */
  readonly at: number;
  readonly body: RecordBody;
  /**
   * Kept if the record is accepted and changes something. So what the server notes about a change is there exactly if the change is,
   * whenever the process ends.
   */
  readonly documents?: readonly DocumentChange[] | undefined;
};
