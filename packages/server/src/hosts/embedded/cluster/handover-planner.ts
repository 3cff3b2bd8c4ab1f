/**
 * The leader's choice of a successor. The preferred replica is the one with the highest rank that no live replica covers.
 *
 * A leader hands over in two cases: to a replica that covers it, and to a higher rank that is not known to be covered. A cycle would
 * need a handover of the first kind. Its source is then known to be covered, so only another handover of that kind can return to it.
 * By induction, all handovers of the cycle would add capabilities, which is impossible.
 *
 * A new leader does not see every replica at first, so it inherits this knowledge from the `HandoverPlan` of its predecessor.
 *
 * A replica of release 0.6.0 knows only ranks. It hands over to any higher rank, and is not ready under a lower one. While such a
 * replica is live, every handover therefore goes to a higher rank.
 */

import type { RankedFollower } from "../../../cluster/index.ts";
import { type Capabilities, covers } from "./capabilities.ts";
import { NO_SERVICES_RANK } from "./definition-history.ts";

/** How long a leader relies on its predecessor's plan, in ms. The predecessor does not report until it has reloaded its data. */
const INHERITED_MS = 30_000;

/** A leader stores its plan before it acts on it. The lists contain sorted fingerprints. */
export type HandoverPlan = {
  /** The leader's own definitions. */
  readonly fingerprint: string;
  /** The definitions that a live replica covers. */
  readonly covered: readonly string[];
  /** The definitions whose replicas must not wait, because the leader will hand over neither to them nor to a replica that covers them. */
  readonly passedOver: readonly string[];
  readonly hasRankOnlyReplica: boolean;
};

/** The part of a leader's document that concerns handovers. Release 0.6.0 omits `plan`, and release 0.5 also `rank`. */
export type LeaderPreference = { readonly rank?: number; readonly plan?: HandoverPlan };

export type RankedDefinitions = {
  readonly rank: number;
  readonly fingerprint: string;
  readonly capabilities: Capabilities | undefined;
};

type Follower = Omit<RankedFollower, "capabilities"> & RankedDefinitions;

export type HandoverDecision = {
  readonly plan: HandoverPlan;
  /** The follower that should lead instead, and can take over now. */
  readonly preferred: Follower | undefined;
  /** The name of the follower that should win the election if the leader resigns now. */
  readonly successor: string | undefined;
};

export class HandoverPlanner {
  readonly #own: RankedDefinitions;
  readonly #inherited: Pick<HandoverPlan, "covered" | "hasRankOnlyReplica">;
  readonly #inheritedUntil: number;

  /** All times are `Clock.elapsed` times. */
  constructor(own: RankedDefinitions, predecessor: LeaderPreference | undefined, now: number) {
    const { rank = NO_SERVICES_RANK, plan } = predecessor ?? {};
    this.#own = own;
    this.#inherited = plan ?? { covered: [], hasRankOnlyReplica: rank !== NO_SERVICES_RANK };
    this.#inheritedUntil = now + INHERITED_MS;
  }

  decide(reports: readonly RankedFollower[], now: number): HandoverDecision {
    const own = this.#own;
    const followers = reports.map((report) => this.#withCapabilities(report));
    const inherited = now < this.#inheritedUntil ? this.#inherited : undefined;
    const fit = [own, ...followers.filter(({ isFit }) => isFit)];
    const covered = new Set([
      ...(inherited?.covered ?? []),
      ...[own, ...followers].filter((each) => isCoveredBy(fit, each)).map(({ fingerprint }) => fingerprint),
    ]);
    const hasRankOnlyReplica =
      inherited?.hasRankOnlyReplica === true ||
      followers.some((each) => isRankOnly(each) && each.rank !== NO_SERVICES_RANK);
    const candidates = followers.filter((follower) => {
      const outranks = follower.rank > own.rank;
      if (own.rank === NO_SERVICES_RANK || isRankOnly(follower)) return outranks;
      if (!covers(follower.capabilities, own.capabilities))
        return outranks && !covered.has(follower.fingerprint);
      return outranks || (follower.isFit && !hasRankOnlyReplica);
    });
    const passedOver = new Set([own, ...followers].map(({ fingerprint }) => fingerprint));
    // A replica that the next leader covers must also wait, or its events would skip the subscribers that this leader lacks.
    const fitCandidates = candidates.filter(({ isFit }) => isFit);
    const waiting = [...candidates, ...followers.filter((each) => isCoveredBy(fitCandidates, each))];
    for (const { fingerprint } of waiting) passedOver.delete(fingerprint);
    const [preferred, best] = [bestOf(candidates), bestOf(followers)];
    return {
      plan: {
        fingerprint: own.fingerprint,
        covered: [...covered].toSorted(),
        passedOver: [...passedOver].toSorted(),
        hasRankOnlyReplica,
      },
      preferred,
      // Replicas with the same definitions already have a head start, and a named one might be stopping too.
      successor: preferred?.name ?? (best?.rank === own.rank ? undefined : best?.name),
    };
  }

  #withCapabilities(report: RankedFollower): Follower {
    const reported = report.capabilities && new Set(report.capabilities);
    const isSame = report.fingerprint === this.#own.fingerprint;
    return { ...report, capabilities: isSame ? this.#own.capabilities : reported };
  }
}

function isRankOnly({ isStandingBy }: Follower): boolean {
  return isStandingBy === undefined;
}

function isCoveredBy(others: readonly RankedDefinitions[], { capabilities }: RankedDefinitions): boolean {
  return others.some((other) => covers(other.capabilities, capabilities));
}

function bestOf(followers: readonly Follower[]): Follower | undefined {
  const available = followers.filter(
    ({ isAvailable, isStandingBy }) => isAvailable && isStandingBy !== false,
  );
  return available.filter((each) => !isCoveredBy(available, each)).toSorted((a, b) => b.rank - a.rank)[0];
}
