/**
 * Selects waiting handlers for suspension when the server runs short of attempts, or a deployment runs short of sessions.
 *
 * A handler is first asked to suspend only if it is blocked (see `SuspendMode` in the protocol). A handler that stays may
 * be waiting for the rest of a `Promise.all`, or may have left a `Promise.race` and be awaiting a non-`ctx` promise. The
 * oldest of these handlers keep their attempts until the inactivity timeout, so that both kinds make progress. The others are
 * suspended provisionally once the capacity is nearly exhausted. After either request, a timer resumes the handler.
 */
import type { SuspendMode } from "@holdfast/protocol";

/** The share of a limit above which blocked handlers are suspended. */
const SHORT_SHARE = 3 / 4;
/** The share of a limit from which handlers are suspended provisionally. */
const EXHAUSTED_SHARE = 9 / 10;
/** The share of a limit that is exempt from provisional suspension. */
const EXEMPT_SHARE = 1 / 2;
/** The number of attempts above which blocked handlers are suspended to save memory, if their transport has no limit. */
const UNLIMITED_TARGET = 7_500;

/** The idle time before each kind of request, in ms. */
export const SUSPEND_IDLE_MS: Readonly<Record<SuspendMode, number>> = {
  "if-blocked": 100,
  provisional: 500,
};
/**
 * The additional idle time for each journal entry, in ms. It far exceeds the time to replay an entry, so a handler with many
 * callees does not spend its time replaying after each result.
 */
const IDLE_MS_PER_ENTRY = 0.5;

/** Returns how long an attempt must be idle before it receives the request, in ms. */
export function idleMsBeforeSuspension(request: SuspendMode, journalLength: number): number {
  return SUSPEND_IDLE_MS[request] + journalLength * IDLE_MS_PER_ENTRY;
}

/** Counts the attempts that share a limit. */
export class AttemptCapacity {
  used = 0;
  readonly #limit: () => number | undefined;

  constructor(limit: () => number | undefined) {
    this.#limit = limit;
  }

  get limit(): number {
    return this.#limit() ?? Number.POSITIVE_INFINITY;
  }

  /** The number of attempts that should suspend. Zero or negative if there is no shortage. */
  get excess(): number {
    const limit = this.#limit();
    return this.used - (limit === undefined ? UNLIMITED_TARGET : Math.floor(limit * SHORT_SHARE));
  }
}

export function isShortOfAttempts(capacities: readonly AttemptCapacity[]): boolean {
  return capacities.some(hasExcess);
}

function hasExcess({ excess }: AttemptCapacity): boolean {
  return excess > 0;
}

/** An attempt that is not executing a step. */
export type IdleAttempt = {
  readonly capacities: readonly AttemptCapacity[];
  readonly idleMs: number;
  readonly journalLength: number;
  /** The latest request since the attempt became idle. */
  readonly requested: SuspendMode | undefined;
};

/** The number of requests and exemptions that remain for one capacity. */
type Quota = { requests: number; exemptions: number; readonly isExhausted: boolean };

/** One pass over the idle attempts, which must be visited oldest first. */
export class IdleSuspensionSelector {
  readonly #quotas = new Map<AttemptCapacity, Quota>();

  /** Returns the request to send, "later" if the attempt has not been idle for long enough, or undefined. */
  select({ capacities, idleMs, journalLength, requested }: IdleAttempt): SuspendMode | "later" | undefined {
    if (requested === "provisional") return undefined;
    const quotas = capacities.map((capacity) => this.#quotaOf(capacity));
    const isFirst = requested === undefined;
    if (!isFirst) for (const quota of quotas) quota.exemptions -= 1;
    const isNeeded = ({ requests, exemptions, isExhausted }: Quota): boolean =>
      requests > 0 && (isFirst || (isExhausted && exemptions < 0));
    if (!quotas.some(isNeeded)) return undefined;
    const request = isFirst ? "if-blocked" : "provisional";
    if (idleMs < idleMsBeforeSuspension(request, journalLength)) return "later";
    for (const quota of quotas) quota.requests -= 1;
    return request;
  }

  #quotaOf(capacity: AttemptCapacity): Quota {
    let quota = this.#quotas.get(capacity);
    if (quota === undefined) {
      const { used, limit, excess } = capacity;
      const isExhausted = used >= limit * EXHAUSTED_SHARE;
      quota = { requests: excess, exemptions: Math.ceil(limit * EXEMPT_SHARE), isExhausted };
      this.#quotas.set(capacity, quota);
    }
    return quota;
  }
}
