/**
 * State of the model of a partition. It is deliberately naive: plain maps and lists, and everything that follows from other facts
 * is computed each time (open operations, waiting invocations, arrived notifications: see `journal.ts`).
 */

import {
  defaultFoldSettings,
  type AwaitingSet,
  type FoldSettings,
  type Inheritance,
  type InvocationSource,
  type InvocationStatus,
  type LimitRule,
  type NotRun,
  type PlannedTime,
  type Target,
} from "@holdfast/engine";
import type {
  EndpointManifest,
  HandlerOptions,
  JournalMessage,
  Queueing,
  Rate,
  Result,
  RunAttemptFailedMessage,
  ScheduleSettings,
} from "@holdfast/protocol";

import { objectName, type ObjectAddress } from "../object-name.ts";

export type ModelEntry = {
  readonly message: JournalMessage;
  /** Bytes that it counts for against `journalBytesMax`. */
  readonly bytes: number;
  readonly attempt: number;
  /** Deployment that issued the command; "" for the input and for notifications. */
  readonly deployment: string;
  readonly cause: string;
};

export type ModelInvocation = {
  readonly id: string;
  readonly target: Target;
  readonly source: InvocationSource;
  readonly idempotencyKey: string | undefined;
  readonly inputHash: number;
  readonly seedId: string;
  inherited: Inheritance | undefined;
  /** Its newest restart. */
  restartedAs?: string;
  /** When it was last due to start; 0 without a delay. */
  dueAt: number;
  status: InvocationStatus;
  readonly createdAt: number;
  /** Its options for its wait, with those that rules gave it. */
  readonly queueing: Queueing;
  /** What it is in its group of calls, and when the first of its debounced series came. */
  role?: "debounced" | "active" | "next" | undefined;
  seriesSince?: number;
  /** Until it begins. */
  expiresAt?: number | undefined;
  /** While it is in the queue of a limit rule: its position in the order of arrival. */
  readySince?: number | undefined;
  /** While it has a slot or waits for one. */
  handlerBucket?: string | undefined;
  claim?: ModelClaim | undefined;
  attempt: number;
  deployment: string | undefined;
  /** Of Restate's protocol; 0 on a deployment that speaks another. */
  restateVersion: number;
  journal: ModelEntry[];
  /** Entries that the newest attempt began with. */
  knownEntries: number;
  /** "held": a further cancel waits for the end of the clean-up. */
  cancel: "none" | "told" | "held";
  /** When its handler was last told of a cancel. */
  cancelledAt?: number;
  /** Failed attempts that count, since the last progress; and those in a row that were lost and do not. */
  retryCount: number;
  lostAttempts: number;
  /** True while the invocation backs off for such a short time that it keeps its concurrency slot. */
  isRetriedSoon: boolean;
  /** Failed attempts that count, since the newest command or suspension. */
  failuresSinceCommand: number;
  /** Code of the newest failure; gone with the next progress. A crash stays through losses on the way to the handler. */
  lastFailure: string | undefined;
  awaiting: AwaitingSet | undefined;
  /** Whose outcome each open call or attach waits for, by completion id. */
  readonly targets: Map<number, string>;
  /** The newest report of each step's failed executions. */
  readonly stepFailures: Map<number, RunAttemptFailedMessage>;
  readonly waiters: Array<{ readonly id: string; readonly completionId: number }>;
  result: Result | undefined;
  /** Until when the journal, and the outcome, are kept. */
  journalUntil: number;
  keptUntil: number;
};

/** See `limit-queues.ts`. `isOver`: it has left its queue, and its place is still parked. */
export type ModelClaim = {
  readonly parked: string;
  readonly holdsSlots: boolean;
  readonly since: number;
  isOver: boolean;
};

/** See `limit-buckets.ts`. `due`: the time of its timer. */
export type ModelDebt = { readonly amount: number; readonly at: number; readonly rate: Rate; due: number };

export type ModelPromise = {
  result: Result | undefined;
  settledAt: number;
  readonly waiters: Array<{ readonly id: string; readonly completionId: number }>;
};

export type ModelObject = {
  readonly address: ObjectAddress;
  holder: string | undefined;
  /** Who waits for the lock, first come first. */
  queue: string[];
  state: Map<string, Uint8Array>;
  version: number;
  /** The run of a workflow. */
  runId: string | undefined;
  readonly promises: Map<string, ModelPromise>;
};

/** `due` is a window: how a retry is spread within the third that is added to its wait is the product's own business. */
export type ModelTimer = {
  readonly kind: "sleep" | "start" | "retry" | "expiry" | "promises" | "schedule";
  /** An invocation, a schedule, or of promises the name of their workflow. */
  readonly id: string;
  readonly completionId: number;
  readonly due: Window;
};

export type ModelSchedule = {
  readonly name: string;
  code: ScheduleSettings | undefined;
  operator: Partial<ScheduleSettings>;
  /** Without a reason after a failure: the wording is the product's. */
  pause: { readonly reason: string | undefined } | undefined;
  ended: "over" | "undeclared" | "unreadable" | undefined;
  since: number;
  next: PlannedTime | undefined;
  /** The ends of replaced timings whose occurrences the server has yet to report. */
  unsettled: number[];
  /** The operator's zone, while an interval replaces the expression. */
  shelvedZone: string | undefined;
  resumedAt: number;
  readonly times: ModelTime[];
};

export type ModelTime = {
  readonly due: number;
  readonly id?: string;
  readonly calendar?: number | undefined;
  kind?: "backfill" | "delayed" | "catch-up" | undefined;
  state: "waiting" | "running" | "succeeded" | "failed" | "cancelled" | NotRun;
};

/** From and to, both included. */
export type Window = readonly [from: number, to: number];

export type ModelDeployment = {
  readonly id: string;
  readonly url: string;
  readonly manifest: EndpointManifest;
  readonly headers: Readonly<Record<string, string>>;
  readonly metadata: Readonly<Record<string, string>>;
  readonly revisions: Readonly<Record<string, number>>;
  /** What operators set, by service. */
  readonly overrides: ReadonlyMap<string, HandlerOptions>;
};

/** A message to an invocation's callers or to its handler. */
export type ModelEffect = { readonly id: string; readonly told: string };

/** The record is refused as a whole; nothing has changed. */
export class Refused extends Error {
  override readonly name = "Refused";
  readonly code: string;

  constructor(code: string) {
    super(code);
    this.code = code;
  }
}

/** What an attempt sent cannot be accepted. `pause`: trying again would end the same way. */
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
  /** The partition's clock: the largest time of any record. */
  now = 0;
  epoch = 0;
  settings: FoldSettings = defaultFoldSettings;
  readonly invocations = new Map<string, ModelInvocation>();
  readonly objects = new Map<string, ModelObject>();
  readonly deployments = new Map<string, ModelDeployment>();
  /** By the number that their keys end with: timers are numbered as they are set, from 1. */
  readonly timers = new Map<number, ModelTimer>();
  timersSet = 0;
  readonly schedules = new Map<string, ModelSchedule>();
  /** By pattern. */
  readonly limitRules = new Map<string, LimitRule>();
  limitChanges = 0;
  /** Texts of the server around the engine. */
  readonly documents = new Map<string, string>();
  /** When a part of a limit bucket last had its turn, or when the first invocation began to wait there: see `limit-queues.ts`. */
  readonly turns = new Map<string, { readonly since: number; starts: number }>();
  /** By the last place of a ticket: consecutive turns there that went to invocations which had started before. */
  readonly streaks = new Map<string, number>();
  /** By bucket. */
  readonly debts = new Map<string, ModelDebt>();
  turnsTaken = 0;
  /** What the record at hand told the outside. */
  effects: ModelEffect[] = [];

  invocation(id: string): ModelInvocation {
    const invocation = this.invocations.get(id);
    if (invocation === undefined) throw new Refused("invocation-not-found");
    return invocation;
  }

  /** One that has no outcome yet. */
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
        version: 0,
        runId: undefined,
        promises: new Map(),
      };
      this.objects.set(name, object);
    }
    return object;
  }

  setTimer(timer: ModelTimer): void {
    this.timersSet += 1;
    this.timers.set(this.timersSet, timer);
  }

  clearTimers(isMeant: (timer: ModelTimer) => boolean): void {
    for (const [number, timer] of this.timers) if (isMeant(timer)) this.timers.delete(number);
  }

  tell(id: string, told: string): void {
    this.effects.push({ id, told });
  }
}

/** A due time, cut off at the last one that can be written down. */
export function latest(at: number): number {
  return Math.max(0, Math.min(at, Number.MAX_SAFE_INTEGER));
}

/** The other call of the same handler, key, scope, limit key and group that has this role. */
export function memberOf(
  state: ModelState,
  invocation: ModelInvocation,
  role: ModelInvocation["role"],
): ModelInvocation | undefined {
  const groupOf = ({ target, queueing }: ModelInvocation): string =>
    JSON.stringify([
      target.service,
      target.handler,
      target.key,
      target.scope,
      target.limitKey,
      queueing.group,
    ]);
  return [...state.invocations.values()].find(
    (other) => other !== invocation && other.role === role && groupOf(other) === groupOf(invocation),
  );
}
