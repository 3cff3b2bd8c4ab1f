/** Admin API bodies for replay checks of new code, and the aggregation of verdicts into a report. */

import type { InvocationFilter } from "../invocation-filter.ts";
import type { ReplayBaseline } from "../replay-check-baseline.ts";
import type { EndpointManifest } from "../wire/manifest.ts";
import { activeSchedules } from "../wire/renamed-handlers.ts";
import type { ReplayFinding, ReplayCheckSubject, Verdict } from "../wire/replay-check-verdict.ts";
import type { EventWaitQuery } from "../wire/replay-look-ahead-data.ts";
import type { DeclarationChange } from "./declarations.ts";
import { isAvoidedByPinning } from "./pinned-findings.ts";

/** The body of `POST /check`. Specify exactly one of `deployment` and `url`. */
export type CompatibilityRequest = {
  readonly deployment?: string;
  /** The URL of an endpoint, which does not have to be registered. */
  readonly url?: string;
  readonly additionalHeaders?: Readonly<Record<string, string>>;
  /** Defaults to all in-flight invocations. */
  readonly filter?: InvocationFilter;
  /** Sets `isKept` on the groups that a release at this address does not affect. Servers before 0.7 reject this field. */
  readonly keepInFlight?: boolean;
};

export type CompatibilityReport = {
  /** The number of in-flight invocations that were checked. It is the sum of the next three fields. */
  readonly total: number;
  readonly compatible: number;
  readonly incompatible: number;
  readonly unknown: number;
  /** Legacy names for `compatible`, `incompatible` and `unknown`. */
  readonly goOn: number;
  readonly stop: number;
  readonly cannotTell: number;
  /** The number of compatible invocations whose check stopped at a wait, because the awaited value is not known yet. */
  readonly upToWait: number;
  /** The kinds of change that a compatible verdict does not rule out. Absent if nothing is compatible. */
  readonly notChecked?: readonly string[];
  /** A legacy field that equals `compatible`, because no check compares the values that steps have used. */
  readonly valuesNotCompared: number;
  /** Compatible invocations that fail in the same way with their current code. At most 1,000 are listed. */
  readonly alreadyFailing: { readonly count: number; readonly invocations: readonly CheckedInvocation[] };
  readonly schedules: ScheduleCompatibility;
  /** Absent if there are none. */
  readonly declarations?: readonly DeclarationChange[];
  /**
   * The invocations whose verdict is incompatible or unknown, in groups. Incompatible groups come before unknown ones, and
   * each kind is sorted largest first.
   */
  readonly groups: readonly IncompatibleGroup[];
  /** For each service that the checked code does not serve, the number of in-flight invocations that were therefore skipped. */
  readonly otherServices: Readonly<Record<string, number>>;
};

export type ScheduleCompatibility = {
  /** The number of schedules that were checked. It is the sum of the next three fields. */
  readonly total: number;
  readonly compatible: number;
  readonly incompatible: number;
  readonly unknown: number;
  /** Compatible schedules whose next run fails in the same way with the current code. At most 1,000 are listed. */
  readonly alreadyFailing: { readonly count: number; readonly names: readonly string[] };
  /** At most 1,000 incompatible schedules, then at most 1,000 unknown ones. */
  readonly findings: readonly ScheduleVerdict[];
  /** For each service that the checked code does not serve, the number of schedules that were therefore skipped. */
  readonly otherServices: Readonly<Record<string, number>>;
};

type Finding = ReplayFinding & {
  /** The user-facing form of `kind`. */
  readonly verdict: "incompatible" | "unknown";
  readonly service: string;
  readonly handler: string;
  /**
   * The invocations finish on another deployment, where the finding has no effect. Set only in a check with `keepInFlight`,
   * and never for a schedule.
   */
  readonly isKept?: true;
};

export type ScheduleVerdict = Finding & { readonly name: string };

/** A group of invocations of one handler that failed the check for the same reason. `detail` comes from the first invocation. */
export type IncompatibleGroup = Finding & {
  readonly count: number;
  /** The invocations in the group, limited to 1,000. */
  readonly invocations: readonly CheckedInvocation[];
  readonly tags: TagValueFrequencies;
};

/** The values of each tag, most frequent first and limited to 1,000. `distinct` counts all values. */
export type TagValueFrequencies = ReadonlyArray<{
  readonly name: string;
  readonly distinct: number;
  readonly values: ReadonlyArray<{ readonly value: string; readonly count: number }>;
}>;

export type CheckedInvocation = {
  readonly id: string;
  /** The key, for an object or workflow. */
  readonly key?: string;
  readonly tags?: Readonly<Record<string, string>>;
};

/**
 * A line in the response of `POST /journals`: an in-flight invocation with everything that a replay check needs. The last
 * line is `JOURNAL_EXPORT_END`.
 */
export type JournalExportLine = CheckedInvocation &
  ReplayCheckSubject & {
    /** The frames of the Start message and the journal entries, in base64. */
    readonly frames: string;
    readonly baseline?: ReplayBaseline;
    /** True if the invocation stays on its deployment when code is registered at a new address. Absent before 0.7. */
    readonly isPinned?: boolean;
  };

/** The body of `POST /journals`, without its filter. */
export type JournalExportOptions = {
  /** Adds the stored state, promises and lists that a look-ahead needs, and a line for each schedule. */
  readonly lookAhead?: boolean;
  /** Replays each journal on its current deployment, and adds the result as `baseline`. */
  readonly baselines?: boolean;
  /** The retained events to add, by the `id` of a line. A baseline also adds the events that the current code waits for. */
  readonly events?: Readonly<Record<string, readonly EventWaitQuery[]>>;
  /** Returns only these schedules, and no invocations. */
  readonly schedules?: readonly string[];
};

/** Returns true for a declared schedule that would end if this code were registered, because the code no longer declares it. */
export function isScheduleNoLongerDeclared(manifest: EndpointManifest, subject: ReplayCheckSubject): boolean {
  const { schedule } = subject;
  if (schedule?.isDeclared !== true) return false;
  return !activeSchedules(manifest.services).some(({ name, formerNames }) =>
    [name, ...formerNames].includes(schedule.name),
  );
}

export const JOURNAL_EXPORT_END = '{"end":true}';

const LISTED_MAX = 1_000;

const NOT_CHECKED: readonly string[] = [
  "code inside steps or after the next step",
  "values that completed steps have used",
  "step results without an output schema",
  "the order of unnamed random values and awakeables",
  "errors that the handler catches",
  "code that reads external state between steps",
];

type Subject = Pick<ReplayCheckSubject, "service" | "handler" | "schedule">;

type FindingGroup = Finding & {
  count: number;
  readonly invocations: CheckedInvocation[];
  readonly tags: TagCounter;
};

export class VerdictAggregator {
  #compatible = 0;
  #upToWait = 0;
  readonly #alreadyFailing = { count: 0, invocations: [] as CheckedInvocation[] };
  readonly #groups = new Map<string, FindingGroup>();
  readonly #otherServices = new Map<string, number>();
  readonly #schedules = new ScheduleTally();

  /** @param staysPinned True if the caller has asked to keep in-flight work, and the invocation will not reach the code. */
  add(subject: Subject, invocation: CheckedInvocation, verdict: Verdict, staysPinned = false): void {
    if (subject.schedule !== undefined) this.#schedules.add(subject, subject.schedule.name, verdict);
    else if (verdict.kind === "goes-on") this.#addCompatible(invocation, verdict);
    else {
      const isKept = staysPinned && isAvoidedByPinning(verdict);
      this.#addFinding(invocation, { ...toFinding(subject, verdict), ...(isKept && { isKept }) });
    }
  }

  #addCompatible(invocation: CheckedInvocation, verdict: Verdict): void {
    const { outlook, failsAlready, replays } = verdict;
    this.#compatible += 1;
    if (outlook?.isPartial === true || replays === true) this.#upToWait += 1;
    if (failsAlready === true && (this.#alreadyFailing.count += 1) <= LISTED_MAX)
      this.#alreadyFailing.invocations.push(invocation);
  }

  #addFinding(invocation: CheckedInvocation, finding: Finding): void {
    const name = findingGroupKey(finding);
    const group: FindingGroup = this.#groups.get(name) ?? {
      ...finding,
      count: 0,
      invocations: [],
      tags: new TagCounter(),
    };
    this.#groups.set(name, group);
    group.count += 1;
    if (group.invocations.length < LISTED_MAX) group.invocations.push(invocation);
    group.tags.add(invocation.tags);
  }

  /** Counts an invocation or a schedule of a service that the code does not serve. */
  addOther({ service, schedule }: Subject): void {
    increased(schedule === undefined ? this.#otherServices : this.#schedules.otherServices, service);
  }

  report(): CompatibilityReport {
    const groups = Array.from(this.#groups.values(), toCheckGroup).toSorted(
      (a, b) => Number(b.kind === "stops") - Number(a.kind === "stops") || b.count - a.count,
    );
    const sum = (requested: ReplayFinding["kind"]): number =>
      groups.reduce((total, { kind, count }) => total + (kind === requested ? count : 0), 0);
    const [compatible, incompatible, unknown] = [this.#compatible, sum("stops"), sum("cannot-tell")];
    const schedules = this.#schedules.report();
    return {
      total: compatible + incompatible + unknown,
      compatible,
      incompatible,
      unknown,
      goOn: compatible,
      stop: incompatible,
      cannotTell: unknown,
      upToWait: this.#upToWait,
      valuesNotCompared: compatible,
      ...(compatible + schedules.compatible > 0 && { notChecked: NOT_CHECKED }),
      alreadyFailing: { ...this.#alreadyFailing },
      groups,
      otherServices: Object.fromEntries(this.#otherServices),
      schedules,
    };
  }
}

class ScheduleTally {
  readonly otherServices = new Map<string, number>();
  readonly #counts = { compatible: 0, incompatible: 0, unknown: 0 };
  readonly #alreadyFailing = { count: 0, names: [] as string[] };
  readonly #findings = { incompatible: [] as ScheduleVerdict[], unknown: [] as ScheduleVerdict[] };

  add(subject: Subject, name: string, verdict: Verdict): void {
    if (verdict.kind === "goes-on") {
      this.#counts.compatible += 1;
      if (verdict.failsAlready === true && (this.#alreadyFailing.count += 1) <= LISTED_MAX)
        this.#alreadyFailing.names.push(name);
      return;
    }
    const finding = toFinding(subject, verdict);
    if ((this.#counts[finding.verdict] += 1) <= LISTED_MAX)
      this.#findings[finding.verdict].push({ name, ...finding });
  }

  report(): ScheduleCompatibility {
    const { compatible, incompatible, unknown } = this.#counts;
    return {
      total: compatible + incompatible + unknown,
      ...this.#counts,
      alreadyFailing: { ...this.#alreadyFailing },
      findings: [...this.#findings.incompatible, ...this.#findings.unknown],
      otherServices: Object.fromEntries(this.otherServices),
    };
  }
}

/** Returns the name that all findings of one group share. */
export function findingGroupKey(finding: Finding): string {
  const { service, handler, kind, cause, at = "", place, reason, isKept } = finding;
  // Ignore digits when grouping, because steps in a loop often have a number in their name.
  return JSON.stringify([
    service,
    handler,
    kind,
    cause,
    place,
    isKept,
    `${at} ${reason}`.replace(/\d+/g, ""),
  ]);
}

function toFinding({ service, handler }: Subject, verdict: Verdict & ReplayFinding): Finding {
  const { since: _since, outlook: _outlook, replays: _replays, ...finding } = verdict;
  return { verdict: finding.kind === "stops" ? "incompatible" : "unknown", ...finding, service, handler };
}

function increased(counts: Map<string, number>, name: string): Map<string, number> {
  return counts.set(name, (counts.get(name) ?? 0) + 1);
}

function toCheckGroup(group: FindingGroup): IncompatibleGroup {
  return { ...group, tags: group.tags.counts() };
}

export class TagCounter {
  readonly #tags = new Map<string, Map<string, number>>();

  add(tags: CheckedInvocation["tags"] = {}): void {
    for (const [tag, value] of Object.entries(tags))
      this.#tags.set(tag, increased(this.#tags.get(tag) ?? new Map<string, number>(), value));
  }

  counts(): TagValueFrequencies {
    return Array.from(this.#tags, ([name, counts]) => ({
      name,
      distinct: counts.size,
      values: Array.from(counts, ([value, count]) => ({ value, count }))
        .toSorted((a, b) => b.count - a.count || (a.value < b.value ? -1 : 1))
        .slice(0, LISTED_MAX),
    }));
  }
}
