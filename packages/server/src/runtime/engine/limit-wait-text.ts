/** Describes where a ready invocation is queued, and why. */

import {
  callGroupKey,
  isInBacklog,
  estimateQueueWait,
  deploymentThrottle,
  awaitedFailureHandlerOf,
  isHeldRestart,
  partialJournalKind,
  type Invocation,
  type LimitRule,
  type QueueWaitEstimate,
  type Tables,
  restartBlocker,
} from "@holdfast/engine";
import { formatDuration, truncateText, formatRate, formatLimitPattern } from "@holdfast/protocol";

export type LimitWaitDescription = {
  readonly detail: string;
  readonly sentence: string;
  /** The time at which the rate limits will let the invocation start, unless other invocations overtake it. */
  readonly until?: number;
  /** The invocation that must complete first. */
  readonly invocationId?: string;
};

const ERROR_LENGTH_MAX = 200;
const ORDINALS = ["first", "second", "third", "fourth", "fifth", "sixth", "seventh", "eighth", "ninth"];

export function formatOrdinal(place: number): string {
  const word = ORDINALS[place - 1];
  if (word !== undefined) return word;
  const isTeen = Math.floor(place / 10) % 10 === 1;
  return `${place}${(isTeen ? undefined : ["th", "st", "nd", "rd"][place % 10]) ?? "th"}`;
}

export function limitWaitText(tables: Tables, row: Readonly<Invocation>, now: number): LimitWaitDescription {
  if (isInBacklog(row)) return backlogWaitText(tables, row);
  const wait = estimateQueueWait(tables, row, now);
  if (wait === undefined) return unqueuedWaitText(tables, row);
  const { rule, scope, startAt, shared } = wait;
  const isPartial = scope === undefined && tables.partitions.placement !== undefined;
  const queue = `${wait.isExact ? "" : "about "}${formatOrdinal(wait.place)} in ${isPartial ? "this partition's" : "the"} queue`;
  if (shared !== undefined) {
    const rules = shared
      .map((each) => `rule "${formatLimitPattern(each.pattern)}" (${limitsOf(each)})`)
      .join(" and ");
    return {
      detail: `capacity under ${rules}, which all partitions share`,
      sentence: `${queue} of ${rules}, which all partitions share`,
    };
  }
  const name = formatLimitPattern(rule.pattern);
  const within = scope === undefined || scope === name ? "" : ` for ${scope}`;
  const place = `${queue} of rule "${name}"${within}`;
  if (wait.inFlight !== undefined) {
    const limit = `${rule.inFlight} in flight${wait.inFlight === "counting" ? ", still counting the started invocations" : ""}`;
    return {
      detail: `an in-flight slot: the rule "${name}" allows ${limit}`,
      sentence: `${place} (${limit})`,
    };
  }
  const because = rule.description === "" ? "" : `: ${rule.description.replaceAll(/\s+/g, " ")}`;
  if (rule.concurrency === 0)
    return {
      detail: `the pause of "${name}" to end${because}`,
      sentence: `${place}, which is paused${because}`,
    };
  const allows = allowedBy(wait);
  const what = wait.isFull
    ? `a concurrency slot in ${scope ?? name}`
    : `rate limit capacity in ${scope ?? name}`;
  const detail = `${what}: the rule "${name}" allows ${allows}`;
  if (startAt === undefined) return { detail, sentence: `${place} (${allows})` };
  const time = formatDuration(Math.max(1, Math.round((startAt - now) / 1_000)) * 1_000, 2);
  return {
    detail,
    until: startAt,
    sentence: `${place} (${allows}), starts in ${wait.isFull ? "at least" : "about"} ${time}`,
  };
}

function backlogWaitText(tables: Tables, { deployment = "" }: Readonly<Invocation>): LimitWaitDescription {
  const throttle = deploymentThrottle(tables, deployment);
  const detail =
    throttle === undefined || (!throttle.isDown && throttle.credit > 0)
      ? `server capacity (session.attemptsMax is ${tables.settings.attemptsMax})`
      : `its deployment to accept more attempts (last error: ${truncateText(throttle.message.replaceAll(/\s+/g, " "), ERROR_LENGTH_MAX)})`;
  return { detail, sentence: `waiting for ${detail}` };
}

function limitsOf({ concurrency, rate }: LimitRule): string {
  const limits = [
    concurrency === undefined ? undefined : `${concurrency} at a time`,
    rate && formatRate(rate),
  ];
  return limits.filter((limit) => limit !== undefined).join(", ");
}

function allowedBy({ rule: { concurrency, rate }, isFull }: QueueWaitEstimate): string {
  return isFull || rate === undefined ? `${concurrency} at a time` : formatRate(rate);
}

/** Returns true if a newer call in its group can still supersede this scheduled call. */
export function canCallBeSuperseded(tables: Tables, row: Readonly<Invocation>): boolean {
  const key = callGroupKey(row);
  return key !== undefined && tables.groups.get(key)?.debounced === row.id;
}

function unqueuedWaitText(tables: Tables, row: Readonly<Invocation>): LimitWaitDescription {
  if (isHeldRestart(row)) {
    const startsAfter = awaitedFailureHandlerOf(row);
    const detail =
      startsAfter === undefined
        ? `${restartBlocker(tables, row)}, which has the same key or singleton group`
        : `the failure handler ${startsAfter} to complete`;
    return { detail, sentence: `waiting for ${detail}` };
  }
  if (partialJournalKind(row) !== undefined) {
    const detail = `the journal of ${row.source.id} to be copied`;
    return { detail, sentence: `waiting for ${detail}` };
  }
  const key = callGroupKey(row);
  const group = key === undefined ? undefined : tables.groups.get(key);
  if (group?.next !== row.id)
    return { detail: "capacity under the limit rules", sentence: "waiting for capacity" };
  const detail = `the completion of ${group.active}, which it replaces`;
  return { detail, sentence: `waiting for ${detail}`, invocationId: group.active };
}
