/** Groups the failures of a period, and finds the release that introduced each group. */

import { releaseHistory, deployedRelease, type StoredRelease, type Tables } from "@holdfast/engine";
import { maskMessageValues, type FailureGroupInfo, type FailureReport } from "@holdfast/protocol";
import {
  mergeFailureGroups,
  type FailureGroup,
  type FailureGroupQuery,
  type FailureGroupScan,
  type InvocationCount,
} from "@holdfast/storage";

import { toIso } from "../../../base/index.ts";
import { callAllPartitions, type EngineAccess, type Rpc } from "../../../runtime/index.ts";
import { servesHandler } from "../registry/deployment-lookup.ts";
import { awaitFreshStore } from "./invocation-counts.ts";

const PARTS = 24;
/**
 * The maximum number of invocations examined. The store caches what it has read, so requests after the first take about a
 * tenth of a second.
 */
const SCANNED_MAX = 50_000;

type OwnFailures = {
  readonly isUpToDate: boolean;
  readonly found: FailureGroupScan;
  readonly counts: readonly InvocationCount[];
};

export const GROUP_FAILURES_RPC: Rpc<FailureGroupQuery, OwnFailures> = {
  name: "admin.failures",
  run: async (engine, query) => ({
    isUpToDate: await awaitFreshStore(engine),
    found: await engine.store.findFailures(query),
    counts: engine.store.countInvocations(),
  }),
};

export async function reportFailureGroups(
  engine: EngineAccess,
  query: Omit<FailureGroupQuery, "parts" | "limit">,
): Promise<FailureReport> {
  const { after, until } = query;
  const all = await callAllPartitions(engine, GROUP_FAILURES_RPC, {
    ...query,
    parts: PARTS,
    limit: SCANNED_MAX,
    ...(engine.partitions === undefined ? {} : { isWhole: true }),
  });
  const [own, other] = all;
  const found =
    own !== undefined && other === undefined ? own.found : mergeFailureGroups(all.map((each) => each.found));
  const originOf = originFinder(
    engine.tables,
    found,
    all.flatMap(({ counts }) => counts),
  );
  const last = latestRelease(engine.tables);
  return {
    after: toIso(after),
    until: toIso(until),
    // Do not attribute a failure to a release when filtering by tag. A subset, such as one customer's failures, does not
    // show when the failure began.
    items: found.groups.map((group) =>
      groupInfo(group, query.tags === undefined ? originOf(group) : undefined),
    ),
    ...(last === undefined ? {} : { lastDeployment: { id: last.deployment, at: toIso(last.registeredAt) } }),
    ...(found.completeFrom > after ? { completeSince: toIso(found.completeFrom) } : {}),
    ...(all.every(({ isUpToDate }) => isUpToDate) ? {} : { isOld: true }),
  };
}

/** Returns the newest release of any service, or undefined if there has been only one registration. */
function latestRelease(tables: Tables): StoredRelease | undefined {
  const releases = [...tables.services.keys()]
    .flatMap((name) => releaseHistory(tables, name)?.releases ?? [])
    .toSorted((a, b) => a.registeredAt - b.registeredAt);
  const last = releases.at(-1);
  const isEarlier = ({ deployment, registeredAt }: StoredRelease): boolean =>
    deployment !== last?.deployment || registeredAt !== last.registeredAt;
  return releases.some(isEarlier) ? last : undefined;
}

function groupInfo(group: FailureGroup, began: StoredRelease | undefined): FailureGroupInfo {
  const { where, first, newest, deployments, ...same } = group;
  return {
    ...same,
    ...(where === "" ? {} : { where }),
    since: toIso(first),
    newest: toIso(newest),
    deployments: deployments
      .filter(({ id }) => id !== "")
      .toSorted((a, b) => a.first - b.first)
      .map(({ id, count, first: since }) => ({ id, count, since: toIso(since) })),
    ...(began === undefined ? {} : { newWith: { id: began.deployment, at: toIso(began.registeredAt) } }),
  };
}

function messageOf({ service, handler, message }: FailureGroup): string {
  return JSON.stringify([service, handler, maskMessageValues(message)]);
}

/**
 * Finds the release that introduced a failure. Reports none unless the handler is known to have run without that failure
 * before.
 */
function originFinder(
  tables: Tables,
  { groups, completeFrom }: FailureGroupScan,
  counts: readonly InvocationCount[],
): (group: FailureGroup) => StoredRelease | undefined {
  const completed = counts.filter(({ status }) => status === "completed");
  const ran = new Set(
    completed.map(({ service, handler, deployment }) => `${service}/${handler}/${deployment}`),
  );
  // The command is ignored, because it is no longer known once the journal has been removed.
  const alike = Map.groupBy(groups, messageOf);
  return (group) => {
    const { service, handler, first, byRequest } = group;
    const history = releaseHistory(tables, service);
    if (byRequest === true || history === undefined) return undefined;
    const seenOn = (alike.get(messageOf(group)) ?? [])
      .flatMap(({ deployments }) => deployments.filter(({ id }) => id !== ""))
      .map((seen) =>
        history.releases.findLastIndex(
          ({ deployment, registeredAt }) => deployment === seen.id && registeredAt <= seen.first,
        ),
      );
    // This is -1 if the failure also occurred on a release that is not in the history.
    const index = Math.min(...seenOn);
    const began = history.releases[index];
    if (began === undefined || first < began.registeredAt || completeFrom > began.registeredAt)
      return undefined;
    const before = history.releases.slice(0, index);
    const hasRun = (deployment: string): boolean => ran.has(`${service}/${handler}/${deployment}`);
    const wasCalled = ({ handlers }: StoredRelease): boolean =>
      handlers.some((own) => own.handler === handler);
    const hasWorked = before.some(
      (release) => hasRun(release.deployment) && (release.reconstructed === true || wasCalled(release)),
    );
    const registered = before.filter(
      (release) =>
        deployedRelease(history, release.deployment) === release &&
        tables.deployments.get(release.deployment) !== undefined,
    );
    const isNewHandler =
      registered.length > 0 &&
      !before.some(wasCalled) &&
      !registered.some(({ deployment }) => servesHandler(tables, deployment, group));
    return isNewHandler || hasWorked ? began : undefined;
  };
}
