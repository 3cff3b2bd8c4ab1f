/** Bodies of the admin API about checks of new code, and how verdicts become a report. */

import { counted, numberText } from "../counted.ts";
import type { InvocationFilter } from "../invocation-filter.ts";
import type { Objection, TrialSubject, Verdict } from "../verdict.ts";

/** `POST /check`. Exactly one of `deployment` and `url`. */
export type CheckRequest = {
  readonly deployment?: string;
  /** An endpoint, which need not be registered. */
  readonly url?: string;
  readonly additionalHeaders?: Readonly<Record<string, string>>;
  /** Default: all open invocations. */
  readonly filter?: InvocationFilter;
};

export type CheckReport = {
  /** Open invocations that were judged: the sum of the next three. */
  readonly total: number;
  readonly goOn: number;
  readonly stop: number;
  readonly cannotTell: number;
  /** Those that stop first, and the largest first. */
  readonly groups: readonly CheckGroup[];
  /** Numbers of open invocations that were not judged, because the code does not serve their service. By service. */
  readonly otherServices: Readonly<Record<string, number>>;
};

/** Invocations of one handler with the same objection. Its `detail` is that of the first one. */
export type CheckGroup = Objection & {
  readonly service: string;
  readonly handler: string;
  readonly count: number;
  /** At most 1,000. */
  readonly invocations: readonly CheckedInvocation[];
  readonly tags: TagCounts;
};

/** For each tag its values, the most frequent first, and at most 1,000. `distinct` counts them all. */
export type TagCounts = ReadonlyArray<{
  readonly name: string;
  readonly distinct: number;
  readonly values: ReadonlyArray<{ readonly value: string; readonly count: number }>;
}>;

export type CheckedInvocation = {
  readonly id: string;
  /** Of an object or a workflow. */
  readonly key?: string;
  readonly tags?: Readonly<Record<string, string>>;
};

/** A line of `POST /journals`: an open invocation with all that a trial needs. The last line is `JOURNALS_END`. */
export type JournalLine = CheckedInvocation &
  TrialSubject & {
    /** Frames of the Start and of the journal's entries, in base64. */
    readonly frames: string;
  };

export const JOURNALS_END = '{"end":true}';

const LISTED_MAX = 1_000;

type Gathered = Objection & {
  readonly service: string;
  readonly handler: string;
  count: number;
  readonly invocations: CheckedInvocation[];
  readonly tags: TagTally;
};

/** Gathers verdicts. */
export class CheckTally {
  #goOn = 0;
  readonly #groups = new Map<string, Gathered>();
  readonly #otherServices = new Map<string, number>();

  add(
    { service, handler }: { service: string; handler: string },
    invocation: CheckedInvocation,
    verdict: Verdict,
  ): void {
    if (verdict.kind === "goes-on") {
      this.#goOn += 1;
      return;
    }
    const { since: _since, ...objection } = verdict;
    const { kind, cause, at = "", place, reason } = objection;
    // Steps in a loop often have a number in their name.
    const name = JSON.stringify([
      service,
      handler,
      kind,
      cause,
      place,
      `${at} ${reason}`.replace(/\d+/g, ""),
    ]);
    const group: Gathered = this.#groups.get(name) ?? {
      ...objection,
      service,
      handler,
      count: 0,
      invocations: [],
      tags: new TagTally(),
    };
    this.#groups.set(name, group);
    group.count += 1;
    if (group.invocations.length < LISTED_MAX) group.invocations.push(invocation);
    group.tags.add(invocation.tags);
  }

  /** Counts an invocation of a service that the code does not serve. */
  addOther(service: string): void {
    increased(this.#otherServices, service);
  }

  report(): CheckReport {
    const groups = Array.from(this.#groups.values(), groupOf).toSorted(
      (a, b) => Number(b.kind === "stops") - Number(a.kind === "stops") || b.count - a.count,
    );
    const sum = (wanted: Objection["kind"]): number =>
      groups.reduce((total, { kind, count }) => total + (kind === wanted ? count : 0), 0);
    const [goOn, stop, cannotTell] = [this.#goOn, sum("stops"), sum("cannot-tell")];
    const otherServices = Object.fromEntries(this.#otherServices);
    return { total: goOn + stop + cannotTell, goOn, stop, cannotTell, groups, otherServices };
  }
}

function increased(counts: Map<string, number>, name: string): Map<string, number> {
  return counts.set(name, (counts.get(name) ?? 0) + 1);
}

function groupOf(group: Gathered): CheckGroup {
  return { ...group, tags: group.tags.counts() };
}

/** Counts the values of the tags of invocations. */
export class TagTally {
  readonly #tags = new Map<string, Map<string, number>>();

  add(tags: CheckedInvocation["tags"] = {}): void {
    for (const [tag, value] of Object.entries(tags))
      this.#tags.set(tag, increased(this.#tags.get(tag) ?? new Map<string, number>(), value));
  }

  counts(): TagCounts {
    return Array.from(this.#tags, ([name, counts]) => ({
      name,
      distinct: counts.size,
      values: Array.from(counts, ([value, count]) => ({ value, count }))
        .toSorted((a, b) => b.count - a.count || (a.value < b.value ? -1 : 1))
        .slice(0, LISTED_MAX),
    }));
  }
}

/** E.g. "1,204 of 1,210 go on." */
export function checkHeadline({ total, goOn }: CheckReport): string {
  if (total === 0) return "No invocation of these services is open.";
  return `${numberText(goOn)} of ${numberText(total)} ${goOn === 1 ? "goes" : "go"} on.`;
}

/** E.g. "6 stop at `migrate` (deploy.ts:41): the new code calls `backup` first." */
export function checkSentence({ kind, count, at, place, reason }: CheckGroup): string {
  const what = kind === "stops" ? counted(count, "stops", "stop") : `Cannot tell for ${numberText(count)}`;
  return `${what}${at === undefined ? "" : ` at ${at}`}${place === undefined ? "" : ` (${place})`}: ${reason}.`;
}
