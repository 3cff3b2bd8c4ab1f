/** Merges the events of an incident with the releases of its service and the actions of operators. */

import { releaseHistory, type Tables } from "@holdfast/engine";
import {
  auditActionText,
  capitalize,
  DAY,
  HANDLER_RULE_PREFIX,
  toReleaseId,
  type AuditEntry,
  type Incident,
  type IncidentEvent,
  type InvocationFilter,
  type ReleaseSwitchCause,
} from "@holdfast/protocol";

import { toIso } from "../../../base/index.ts";
import type { EngineAccess } from "../../../runtime/index.ts";
import { AuditLog } from "../audit/audit-log.ts";
import { BulkJobManager } from "../bulk/bulk-actions.ts";
import { nameOfRelease } from "../history/release-health.ts";

/** The last release before an incident is listed if it is at most this much older. */
const RELEASE_BEFORE_MS = DAY;
const RELEASES_MAX = 20;
const ACTIONS_MAX = 50;
/** The number of audit entries from the time of an incident that are examined, newest first. */
const ENTRIES_MAX = 1_000;

const RELEASE_TEXTS: Readonly<Record<ReleaseSwitchCause, (name: string) => string>> = {
  registration: (name) => `Released ${name}`,
  reconstructed: (name) => `Released ${name}`,
  replacement: (name) => `Release ${name} replaced the code at the same address`,
  activation: (name) => `Release ${name} was activated`,
  rollback: (name) => `Rolled back to ${name}`,
  removal: (name) => `Release ${name} became current, because a deployment was removed`,
};

/** The service and the duration of an incident, in epoch milliseconds. Both ends are included. */
type Extent = { readonly service: string; readonly from: number; readonly to: number };

type Sources = { readonly engine: EngineAccess; readonly audit: AuditLog; readonly bulk: BulkJobManager };

export async function incidentTimeline(
  sources: Sources,
  { service, since, healedAt }: Incident,
  events: readonly TimelineEvent[],
): Promise<readonly IncidentEvent[]> {
  const { engine } = sources;
  const period = {
    from: Date.parse(since),
    to: healedAt === undefined ? engine.now() : Date.parse(healedAt),
  };
  const releases = service === undefined ? [] : releasesDuring(engine.tables, { service, ...period });
  const actions = service === undefined ? [] : await actionsDuring(sources, { service, ...period });
  // The sort is stable, so a release precedes a failure in the same millisecond.
  return [...releases, ...events, ...actions]
    .toSorted((a, b) => a.at - b.at)
    .map((event) => ({ ...event, at: toIso(event.at) }));
}

function releasesDuring(tables: Tables, { service, from, to }: Extent): readonly TimelineEvent[] {
  const { changes = [], releases = [] } = releaseHistory(tables, service) ?? {};
  const before = changes.filter(({ at }) => at <= from && at >= from - RELEASE_BEFORE_MS).slice(-1);
  const during = changes.filter(({ at }) => at > from && at <= to).slice(-RELEASES_MAX);
  return [...before, ...during].map(({ at, release, cause }) => {
    const stored = releases.find(({ number }) => number === release);
    const name = stored === undefined ? toReleaseId(release) : nameOfRelease(stored);
    return { at, kind: "release", text: RELEASE_TEXTS[cause](name) };
  });
}

/** Every role may read the audit log, except for the `value` of an entry. The events omit that field. */
async function actionsDuring(
  { engine, audit, bulk }: Sources,
  { service, from, to }: Extent,
): Promise<readonly TimelineEvent[]> {
  const { items } = await audit.list({ after: from, before: to + 1 }, { limit: ENTRIES_MAX });
  const filters = new Map(bulk.list().map(({ id, filter }) => [id, filter]));
  const actions: TimelineEvent[] = [];
  for (const entry of items) {
    await engine.pause();
    const isAbout =
      entry.jobId === undefined
        ? namesService(entry.target, service)
        : serviceOf(engine.tables, filters.get(entry.jobId)) === service;
    if (isAbout && actions.push(actionEvent(entry)) === ACTIONS_MAX) break;
  }
  return actions.reverse();
}

/** The target of an audit entry is a list of names, such as `cart/ada/add`, `cart, shop` or `handler:cart/*`. */
function namesService(target: string, service: string): boolean {
  const paths = [`${service}/`, `${HANDLER_RULE_PREFIX}${service}/`];
  return target.split(", ").some((name) => name === service || paths.some((path) => name.startsWith(path)));
}

/** A list of ids counts as an action on the service of its first invocation. */
function serviceOf(tables: Tables, { service, ids: [id] = [] }: InvocationFilter = {}): string | undefined {
  return service ?? (id === undefined ? undefined : tables.invocations.get(id)?.target.service);
}

function actionEvent({ at, name, action, target, detail, reason }: AuditEntry): TimelineEvent {
  const change = `${capitalize(auditActionText(action))} ${target}${detail === undefined ? "" : `: ${detail}`}`;
  const text = reason === undefined ? change : `${change}. Reason: ${reason}`;
  return { at: Date.parse(at), kind: "action", text, ...(name === undefined ? {} : { by: name }) };
}

/** An event of an incident, with its time in epoch milliseconds. */
export type TimelineEvent = Omit<IncidentEvent, "at"> & { readonly at: number };
