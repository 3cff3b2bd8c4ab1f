/**
 * Compares a replica's definitions with the leader's, by capabilities first and then by rank. See `handover-planner.ts`.
 *
 * In an election, a replica that is not preferred only waits longer, so a dead replica blocks nothing. The wrong replica can therefore
 * win. That costs one more handover, and `held-requests.ts` keeps other replicas' work away from it meanwhile.
 */

import { type DocumentChange, findDeploymentByUrl, IN_PROCESS_SCHEME, type Tables } from "@holdfast/engine";
import { HoldfastError } from "@holdfast/protocol";

import type { FollowerReport } from "../../../cluster/index.ts";
import { EMBEDDED_ENDPOINT, readDocument } from "../../../runtime/index.ts";
import { type Capabilities, capabilitiesOf, covers } from "./capabilities.ts";
import {
  DEFINITION_HISTORY,
  type DefinitionHistory,
  type Definitions,
  definitionsOf,
  fingerprintOf,
  NO_SERVICES_RANK,
  rankOf,
  withDefinitions,
} from "./definition-history.ts";
import type { LeaderPreference, RankedDefinitions } from "./handover-planner.ts";

const HISTORY_DOCUMENT = "embedded-definitions";
/** The head start that a replica gives the others if its definitions are older or covered, and if they share no service with the log, in ms. */
const [OLDER_DELAY_MS, UNRELATED_DELAY_MS] = [2_000, 4_000];
/** The interval between handovers to the same definitions doubles within these bounds, in ms. */
const [REPEAT_MS_MIN, REPEAT_MS_MAX] = [5_000, 60_000];
/** Less than the distance between any two ranks. */
const RANK_MARGIN = 0.25;

/** Compares a replica's definitions with those that the most recent leader with services has registered. */
export type DefinitionComparison = {
  readonly own: Definitions;
  readonly registered: Definitions;
  readonly fingerprint: string;
  readonly rank: number;
  readonly registeredRank: number;
  readonly capabilities: Capabilities | undefined;
  readonly coversRegistered: boolean;
  readonly isCovered: boolean;
};

export type RecordedDefinitions = RankedDefinitions & {
  readonly documents: readonly DocumentChange[];
  /** If set, the leader must deliver the events after this position before it stores the documents. */
  readonly earlyEventsAfter?: number | undefined;
};

/** Reads the history. Release 0.5 recorded none, so it starts with the registered definitions. */
function readDefinitions(tables: Tables): {
  registered: Definitions;
  history: DefinitionHistory | HoldfastError;
} {
  const registered = definitionsOf(findDeploymentByUrl(tables, IN_PROCESS_SCHEME + EMBEDDED_ENDPOINT));
  const text = readDocument(tables, HISTORY_DOCUMENT);
  const history =
    text === undefined
      ? withDefinitions({ entries: [], registeredRank: NO_SERVICES_RANK }, registered)
      : DEFINITION_HISTORY.tryRead(HISTORY_DOCUMENT, text);
  return { registered, history };
}

/** Without a readable history, all replicas with services are equal. */
function rankIn(history: DefinitionHistory | HoldfastError, definitions: Definitions): number {
  if (history instanceof HoldfastError) return definitions.length === 0 ? NO_SERVICES_RANK : 0;
  return rankOf(history, definitions);
}

/** `own` is undefined until a `services` function has been called. Such a replica displaces only a leader without services. */
export function compareDefinitions(tables: Tables, own: Definitions | undefined): DefinitionComparison {
  const { registered, history } = readDefinitions(tables);
  const registeredRank =
    history instanceof HoldfastError ? rankIn(history, registered) : history.registeredRank;
  const rank = own === undefined ? Math.max(0, registeredRank) : rankIn(history, own);
  const [capabilities, others] = [own && capabilitiesOf(own), capabilitiesOf(registered)];
  return {
    own: own ?? [],
    registered,
    fingerprint: fingerprintOf(own ?? registered),
    rank,
    registeredRank,
    capabilities,
    coversRegistered: covers(capabilities, others),
    isCovered: covers(others, capabilities),
  };
}

/** Returns true if a follower must expect the leader to hand over. Only the leader knows whether a third replica prevents that. */
export function awaitsHandover(own: DefinitionComparison, { rank, plan }: LeaderPreference): boolean {
  if (rank === undefined) return false;
  if (rank === NO_SERVICES_RANK) return own.rank > rank;
  if (own.isCovered || plan?.passedOver.includes(own.fingerprint) === true) return false;
  return own.rank > rank || (own.coversRegistered && plan !== undefined);
}

export function definitionsReport(
  own: DefinitionComparison,
  leader: LeaderPreference & { readonly epoch: number },
  isStandingBy: boolean,
): FollowerReport["definitions"] {
  const { rank, fingerprint, capabilities } = own;
  const { epoch, plan } = leader;
  if (plan !== undefined) {
    const isNeeded = capabilities !== undefined && fingerprint !== plan.fingerprint;
    return { epoch, rank, fingerprint, isStandingBy, capabilities: isNeeded ? [...capabilities] : undefined };
  }
  if (leader.rank === undefined || !isStandingBy) return undefined;
  // A leader of release 0.6.0 hands over to any higher rank, so a replica that it covers reports a lower one.
  const isDeclining = rank > leader.rank && !awaitsHandover(own, leader);
  return { epoch, rank: isDeclining ? leader.rank - RANK_MARGIN : rank, fingerprint };
}

/** Returns a new leader's rank, and the changes that record it. Call this before the leader registers its definitions. */
export function recordDefinitions(
  tables: Tables,
  own: Definitions,
  onWarning: (message: string) => void,
): RecordedDefinitions {
  const { registered, history } = readDefinitions(tables);
  warnOfRemovedServices(registered, own, onWarning);
  const identity = { fingerprint: fingerprintOf(own), capabilities: capabilitiesOf(own) };
  if (history instanceof HoldfastError) {
    onWarning(`Replicas with newer definitions are not preferred as the leader: ${history.message}`);
    return { ...identity, rank: rankIn(history, own), documents: [] };
  }
  const hasNoServices = own.length === 0 && history.entries.length === 0;
  const next = hasNoServices
    ? { ...history, earlyEventsAfter: history.earlyEventsAfter ?? tables.events.log.position }
    : withDefinitions(history, own);
  return {
    ...identity,
    earlyEventsAfter: hasNoServices ? undefined : history.earlyEventsAfter,
    rank: rankOf(next, own),
    documents: [{ key: HISTORY_DOCUMENT, text: DEFINITION_HISTORY.write(next) }],
  };
}

export function electionDelayMs(comparison: DefinitionComparison): number {
  const { own, registered, rank, registeredRank, coversRegistered, isCovered } = comparison;
  if (coversRegistered || (!isCovered && rank !== NO_SERVICES_RANK && rank >= registeredRank)) return 0;
  return sharesService(own, registered) ? OLDER_DELAY_MS : UNRELATED_DELAY_MS;
}

/** Returns true if another release of the same application leads, and will not hand over to this one. */
export function isSuperseded(comparison: DefinitionComparison, leader: LeaderPreference): boolean {
  const { own, registered, rank } = comparison;
  const isOther = leader.rank !== undefined && leader.rank !== rank;
  return isOther && !awaitsHandover(comparison, leader) && sharesService(own, registered);
}

function sharesService(own: Definitions, others: Definitions): boolean {
  return own.some(({ name }) => others.some((other) => other.name === name));
}

/** The log cannot distinguish a release that deletes a service from a process that was given only some of the services. */
function warnOfRemovedServices(
  registered: Definitions,
  own: Definitions,
  onWarning: (message: string) => void,
): void {
  const removed = registered.filter((service) => !sharesService([service], own));
  if (own.length === 0 || removed.length === 0) return;
  onWarning(
    `This replica leads without the services ${removed.map(({ name }) => `"${name}"`).join(", ")}, so their subscribers and declared schedules stop. ` +
      "Unless you meant to remove them, give every replica all services, or `services: []` if it only sends work",
  );
}

/** Spaces out handovers, so that a release that crashes whenever it leads leaves the older replicas time to work. */
export class HandoverBackoff {
  #last: { readonly fingerprint: string; readonly intervalMs: number; readonly at: number } | undefined;

  /** Returns true if the leader should hand over now, and counts that attempt. `now` is a `Clock.elapsed` time. */
  admit(ownRank: number, fingerprint: string, now: number): boolean {
    const last = this.#last?.fingerprint === fingerprint ? this.#last : undefined;
    if (last !== undefined && now - last.at < last.intervalMs) return false;
    // A leader without services does no work in the meantime.
    const doubledMs = ownRank === NO_SERVICES_RANK ? 0 : 2 * (last?.intervalMs ?? 0);
    this.#last = {
      fingerprint,
      at: now,
      intervalMs: Math.min(Math.max(REPEAT_MS_MIN, doubledMs), REPEAT_MS_MAX),
    };
    return true;
  }
}
