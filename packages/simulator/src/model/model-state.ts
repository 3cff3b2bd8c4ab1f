/**
 * The state of the partition model. It is deliberately naive: it uses plain maps and lists, and recomputes all derived data
 * on demand, such as open operations, waiting invocations and received notifications (see `journal.ts`).
 */

import {
  type UndoneEvents,
  type CancelOnFilter,
  defaultApplySettings,
  type AwaitedIds,
  type ApplySettings,
  type RestartInheritance,
  type InvocationSource,
  type InvocationStatus,
  type LimitRule,
  type RunSkipReason,
  type OwnPartition,
  type PlannedOccurrence,
  type HandlerTarget,
} from "@holdfast/engine";
import type {
  CancelReason,
  CommitQuestion,
  EndpointManifest,
  Failure,
  HandlerOptions,
  InvocationEnding,
  JournalMessage,
  Queueing,
  RateLimit,
  Result,
  RunAttemptFailedMessage,
  StoredScheduleSettings,
} from "@holdfast/protocol";

import { objectName, type ObjectAddress } from "../object-name.ts";
import type { ModelLink, ModelMessage, ModelRequest, ModelTask } from "./partition-state.ts";
import type { ModelBatch, ModelEvent, ModelEventWait, ModelList, ModelStream } from "./stream-state.ts";

export type ModelEntry = {
  readonly message: JournalMessage;
  /** The size that counts toward `journalBytesMax`. */
  readonly bytes: number;
  readonly attempt: number;
  /** The deployment that issued the command, or "" for the input and for notifications. */
  readonly deployment: string;
  readonly cause: string;
};

export type ModelOrigin = {
  readonly id: string;
  readonly context: string;
  readonly links?: readonly string[];
};

export type ModelInvocation = {
  readonly id: string;
  readonly target: HandlerTarget;
  readonly source: InvocationSource;
  readonly idempotencyKey: string | undefined;
  readonly inputHash: number;
  readonly seedId: string;
  inherited: RestartInheritance | undefined;
  origin: ModelOrigin | undefined;
  /** The last question about lost commits. It is open only while its attempt is the latest, and the invocation is paused. */
  commitQuestion?: (CommitQuestion & { readonly attempt: number }) | undefined;
  commitAnswers?: ReadonlyArray<readonly [fingerprint: string, answer: string]>;
  isOutdated?: true;
  /** The state of a restart from the failed step. `startsAfter` is a failure handler. See `continuations.ts`. */
  isContinuation?: true;
  inheritsKey?: true;
  startsAfter?: string;
  /** The number of entries that a restart copied from its original. */
  copiedEntries?: number;
  /** The id of the most recent restart of this invocation. */
  restartedAs?: string;
  /** The id of the most recent restart that was outdated. */
  outdatedRestart?: string;
  /** The outcome and value that an operator recorded, by command. They count only while the journal is retained. */
  outcomes?: Map<number, string>;
  /** The most recent scheduled start time, or 0 if the invocation was not delayed. */
  dueAt: number;
  status: InvocationStatus;
  readonly createdAt: number;
  readonly acceptanceNumber: number;
  /** The queueing options, including those inherited from limit rules. */
  queueing: Queueing;
  cancelKey?: CancelOnFilter | undefined;
  /** True while a call that itself set `singleton: "replace"` is waiting for its delay to end. */
  isDelayedReplacement?: boolean;
  /** True if a newer call replaced this one on acceptance. Its idempotency key then stays in use. */
  isReplaced?: true;
  /** The number of replacements in the group when the invocation joined it. */
  seenReplacement?: number;
  /** True if the active call of its group sent it. */
  isNextRun?: boolean;
  hasNewerDebounced?: true;
  /** The first caller that received its failure. */
  handledBy?: string | undefined;
  /** The invocation's role in its call group. `seriesSince` is the arrival time of the first call in its debounced series. */
  role?: "debounced" | "active" | "next" | undefined;
  seriesSince?: number;
  /** The deadline for starting. Set only until the invocation starts. */
  expiresAt?: number | undefined;
  /** The position in the arrival order. Set only while the invocation is in the queue of a limit rule. */
  readySince?: number | undefined;
  /** The bucket of the handler rule that applies. Set only while the invocation holds a concurrency slot or waits for one. */
  handlerBucket?: string | undefined;
  /** The bucket in which the invocation holds an in-flight slot. */
  inFlightSlot?: string | undefined;
  claim?: ModelClaim | undefined;
  attempt: number;
  deployment: string | undefined;
  /** The version of Restate's protocol, or 0 on a deployment that uses another protocol. */
  restateVersion: number;
  journal: ModelEntry[];
  /** The number of journal entries at the start of the latest attempt. */
  knownEntries: number;
  /** The cancellation state. "held" means that a further cancellation is deferred until the cleanup has finished. */
  cancel: "none" | "told" | "held";
  /** The time at which a cancellation was last delivered to the handler. */
  cancelledAt?: number;
  isPastDeadline?: true;
  /** The reason of the first cancellation. */
  cancelReason?: CancelReason;
  /** True if a cancellation was requested after the outcome, or after a cancellation with another reason. */
  isCancelRequested?: true;
  /** The completion ids of the calls that were cancelled under a cancellation rule. */
  cancelledCalls?: Set<number>;
  /** Set once the invocation has failed and cancelled its calls. See `beginEnding`. */
  ending?: { next: number | Failure; readonly since: number; isWaiting: boolean };
  /** True if a send started the invocation, and a call could join it. */
  isSent?: boolean;
  /** The input without its zero and removed struct fields, if the idempotency key outlives the journal. */
  inputFields?: string | undefined;
  /**
   * The number of counted failures since the last progress. `lostAttempts` is the number of consecutive lost attempts, which
   * are not counted.
   */
  retryCount: number;
  lostAttempts: number;
  /** The number of attempts that are known not to have reached a handler. */
  unreachedAttempts?: number;
  /** Meaningful only while the invocation is paused. */
  isPausedByOperator?: boolean;
  /** True if a request chose the deployment. */
  hasRequestedDeployment?: boolean;
  /** True while the invocation is in a backoff short enough to keep its concurrency slot. */
  isRetriedSoon: boolean;
  /** The number of counted failures since the last command or suspension. */
  failuresSinceCommand: number;
  /**
   * The error code of the latest failure. It is cleared when the invocation makes progress. The code of a crash is not
   * overwritten by later attempts that are lost before they reach the handler.
   */
  lastFailure: string | undefined;
  awaiting: AwaitedIds | undefined;
  /** The invocation that each open call or attach is waiting for, keyed by completion id. */
  readonly targets: Map<number, string>;
  /** The latest failure report of each step. */
  readonly stepFailures: Map<number, RunAttemptFailedMessage>;
  readonly waiters: Array<{
    readonly kind: "call" | "attach";
    readonly id: string;
    readonly completionId: number;
  }>;
  /** The requests to other partitions that have no reply yet. They outlive the completion of the invocation. */
  readonly requests: ModelRequest[];
  /** The keys of the streams that the invocation has written to, and the lists that its journal has read. */
  readonly streams: string[];
  readonly lists: Set<ModelList>;
  /** The position after which the invocation sees events. */
  readonly eventsAfter: number;
  /** With several partitions, the last event that both the invocation's partition and its creator's had applied. */
  readonly eventsSeen: number | undefined;
  undoneEvents?: UndoneEvents | undefined;
  /** The event that has paused an attempt. See `events.ts`. */
  eventQuestion?: { readonly event: string; readonly attempt: number } | undefined;
  /** Set on a failure that keeps late signals. See `signals.ts`. */
  lateSignals?: { count: number; bytes: number; isIncomplete: boolean };
  result: Result | undefined;
  /** Set with the result. See `endings.ts`. */
  endedAs?: InvocationEnding;
  hasFailedCleanup?: true;
  /** The times until which the journal (`journalUntil`) and the outcome (`keptUntil`) are retained. */
  journalUntil: number;
  keptUntil: number;
  /** True for a failure that is kept until `journalUntil`, although its key is released at `keptUntil`. */
  outlivesKey?: boolean;
  isKeyReleased?: true;
};

/**
 * A second queue position of an invocation. See `limit-queues.ts`. `isOver` means that the claim has left its queue, but the
 * place that it parked has not rejoined the round-robin yet.
 */
export type ModelClaim = {
  readonly parked: string;
  readonly holdsSlots: boolean;
  readonly since: number;
  isOver: boolean;
};

/** The debt of a bucket's rate limit. See `limit-buckets.ts`. `due` is the due time of the debt's timer. */
export type ModelDebt = {
  readonly amount: number;
  readonly at: number;
  readonly rate: RateLimit;
  due: number;
};

export type ModelPromise = {
  result: Result | undefined;
  settledAt: number;
  readonly waiters: Array<{ readonly id: string; readonly completionId: number }>;
};

export type ModelObject = {
  readonly address: ObjectAddress;
  holder: string | undefined;
  /** The invocations that are waiting for the lock, in arrival order. */
  queue: string[];
  state: Map<string, Uint8Array>;
  readonly lists: Map<string, ModelList>;
  version: number;
  /** The id of the workflow's `run` invocation. */
  runId: string | undefined;
  readonly promises: Map<string, ModelPromise>;
};

/** A timer. `due` is a window because the model does not predict retry jitter, which adds up to a third to the delay. */
export type ModelTimer = {
  readonly kind:
    | "sleep"
    | "start"
    | "retry"
    | "expiry"
    | "deadline"
    | "promises"
    | "schedule"
    | "stream"
    | "event"
    | "batch"
    | "tasks"
    | "ending";
  /** An invocation id, or the name of a schedule, workflow, stream, topic, batch or stack of tasks. */
  readonly id: string;
  /** Set for a "promises" timer, which can outlive the state of its workflow. */
  readonly workflow?: ObjectAddress;
  readonly completionId: number;
  readonly due: Window;
};

export type ModelSchedule = {
  readonly name: string;
  code: StoredScheduleSettings | undefined;
  operator: Partial<StoredScheduleSettings>;
  /**
   * Set while the schedule is paused. If a failure caused the pause, `reason` is undefined, because the model does not
   * predict the product's wording.
   */
  pause: { readonly reason: string | undefined } | undefined;
  ended: "over" | "undeclared" | "unreadable" | undefined;
  since: number;
  next: PlannedOccurrence | undefined;
  /** The end times of earlier timings that still have occurrences that the server has not reported. */
  unsettled: number[];
  /** The time zone that the operator set. It is stored here while the schedule uses an interval instead of a cron expression. */
  shelvedZone: string | undefined;
  resumedAt: number;
  readonly times: ModelTime[];
};

export type ModelTime = {
  readonly due: number;
  id?: string;
  /** True from the start of a run in another partition until that partition's first report. */
  isSent?: boolean;
  readonly calendar?: number | undefined;
  kind?: "backfill" | "delayed" | "catch-up" | undefined;
  state: "waiting" | "running" | "succeeded" | "failed" | "cancelled" | RunSkipReason;
};

/** An inclusive time range. */
export type Window = readonly [from: number, to: number];

export type ModelDeployment = {
  readonly id: string;
  readonly url: string;
  readonly manifest: EndpointManifest;
  readonly headers: Readonly<Record<string, string>>;
  readonly metadata: Readonly<Record<string, string>>;
  readonly revisions: Readonly<Record<string, number>>;
  /** The options that operators have overridden, keyed by service. */
  readonly overrides: ReadonlyMap<string, HandlerOptions>;
};

/** A message to an invocation's callers or to its handler. */
export type ModelEffect = { readonly id: string; readonly told: string };

/** A message that a record appended to an outbox. */
export type SentMessage = { readonly to: number; readonly number: number; readonly message: ModelMessage };

/** Rejects a whole record. The state is unchanged. */
export class Refused extends Error {
  override readonly name = "Refused";
  readonly code: string;

  constructor(code: string) {
    super(code);
    this.code = code;
  }
}

/** Rejects a message from an attempt. `pause` is true if a retry would fail in the same way. */
export class Unacceptable extends Error {
  override readonly name = "Unacceptable";
  readonly code: string;
  readonly pause: boolean;

  constructor(code: string, pause: boolean) {
    super(code);
    this.code = code;
    this.pause = pause;
  }
}

export function violation(): Unacceptable {
  return new Unacceptable("protocol-violation", true);
}

export class ModelState {
  /** The partition's clock: the latest timestamp of any record. */
  now = 0;
  epoch = 0;
  settings: ApplySettings = defaultApplySettings;
  readonly invocations = new Map<string, ModelInvocation>();
  readonly objects = new Map<string, ModelObject>();
  readonly deployments = new Map<string, ModelDeployment>();
  /** The time of each service's retirement, and the deployment that served it then. */
  readonly retired = new Map<string, { readonly at: number; readonly deployment: string | undefined }>();
  /** Keyed by the number at the end of the timer's key. Timers are numbered from 1 in the order in which they are set. */
  readonly timers = new Map<number, ModelTimer>();
  timersSet = 0;
  /** The number of replacements, keyed by call group. */
  readonly replacements = new Map<string, number>();
  /** The ids of the restarts that are due but may not start, in the order in which they became due. */
  heldRestarts: string[] = [];
  readonly schedules = new Map<string, ModelSchedule>();
  /** The limit rules, keyed by pattern. */
  readonly limitRules = new Map<string, LimitRule>();
  limitChanges = 0;
  /** The patterns whose in-flight limits admit nothing until a count of at least this version has finished. */
  readonly pendingCounts = new Map<string, number>();
  /** The documents that the server stores in the partition. */
  readonly documents = new Map<string, string>();
  /**
   * For each place in the queue hierarchy, when it last finished a turn or got its first waiting invocation. See
   * `limit-queues.ts`.
   */
  readonly turns = new Map<string, { readonly since: number; starts: number }>();
  /**
   * The number of consecutive turns that went to invocations that had already started, keyed by the last place of the
   * ticket.
   */
  readonly streaks = new Map<string, number>();
  /** The rate-limit debts, keyed by bucket. */
  readonly debts = new Map<string, ModelDebt>();
  turnsTaken = 0;
  readonly streams = new Map<string, ModelStream>();
  /** The retained events and the open waits, oldest first. */
  events: ModelEvent[] = [];
  eventWaits: ModelEventWait[] = [];
  eventPosition = 0;
  /** The highest version of any deleted state. */
  deletedStateVersion = 0;
  /** The services in which a key has been cleared. */
  readonly clearedServices = new Set<string>();
  /** The position of each topic's newest expired event. */
  readonly expiredEvents = new Map<string, number>();
  cancelClock: Readonly<Record<number, number>> | undefined;
  /** The partitions that have been sent the current `cancelClock`. */
  clockSentTo: number[] = [];
  readonly batches = new Map<string, ModelBatch>();
  /** The effects of the current record. */
  effects: ModelEffect[] = [];
  /** Undefined if the engine is the only partition. */
  placement: OwnPartition | undefined;
  /** The number of configuration changes that the partition has applied since it got its placement. */
  configVersion = 0;
  /** Keyed by the number of the other partition. */
  readonly links = new Map<number, ModelLink>();
  /** The deferred tasks. The last task of a stack runs first. */
  tasks: ModelTask[] = [];
  /** The invocations whose cancellation or kill is being propagated by a stack that has yet to run. */
  propagating: Array<{ readonly stack: string; readonly id: string }> = [];
  /** Set while a local call creates its callee, which does not have the caller among its waiters yet. */
  newCall: { readonly caller: string; readonly callee: string; readonly isCleanup: boolean } | undefined;
  /** The messages of the current record. */
  sent: SentMessage[] = [];
  /** The invocations that a message or a task of the current record addressed. They are compared even if they have no effect. */
  affected = new Set<string>();

  invocation(id: string): ModelInvocation {
    const invocation = this.invocations.get(id);
    if (invocation === undefined) throw new Refused("invocation-not-found");
    return invocation;
  }

  /** Returns an in-flight invocation. Throws `Refused` if it does not exist or has completed. */
  live(id: string): ModelInvocation {
    const invocation = this.invocation(id);
    if (invocation.status === "completed") throw new Refused("invocation-completed");
    return invocation;
  }

  object(address: ObjectAddress): ModelObject {
    const name = objectName(address);
    let object = this.objects.get(name);
    if (object === undefined) {
      object = {
        address,
        holder: undefined,
        queue: [],
        state: new Map(),
        lists: new Map(),
        version: 0,
        runId: undefined,
        promises: new Map(),
      };
      this.objects.set(name, object);
    }
    return object;
  }

  /** Invocations, streams, lists and topics take their numbers from the same counter as timers. */
  takeNumber(): number {
    return ++this.timersSet;
  }

  setTimer(timer: ModelTimer): void {
    this.timers.set(this.takeNumber(), timer);
  }

  clearTimers(isMeant: (timer: ModelTimer) => boolean): void {
    for (const [number, timer] of this.timers) if (isMeant(timer)) this.timers.delete(number);
  }

  addEffect(id: string, told: string): void {
    this.effects.push({ id, told });
  }
}

/** Clamps a due time to the representable range. */
export function clampDueTime(at: number): number {
  return Math.max(0, Math.min(at, Number.MAX_SAFE_INTEGER));
}

export function groupOf({ target, queueing }: ModelInvocation): string {
  return JSON.stringify([
    target.service,
    target.handler,
    target.key,
    target.scope,
    target.limitKey,
    queueing.group,
  ]);
}

/** Returns the other call with this role that has the same handler, key, scope, limit key and group. */
export function findGroupMember(
  state: ModelState,
  invocation: ModelInvocation,
  role: ModelInvocation["role"] | "delayed",
): ModelInvocation | undefined {
  const hasRole = (other: ModelInvocation): boolean =>
    role === "delayed"
      ? other.isDelayedReplacement === true && other.status === "scheduled"
      : other.role === role;
  return [...state.invocations.values()].find(
    (other) => other !== invocation && hasRole(other) && groupOf(other) === groupOf(invocation),
  );
}
