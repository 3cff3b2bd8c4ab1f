/** When each service got new code. The tables only know when a deployment was first registered: not a roll back, nor new code at its address. */

import type { Tables } from "@holdfast/engine";
import type { Release } from "@holdfast/protocol";

import { documentText, keepDocuments } from "../engine/documents.ts";
import { HISTORY_KEPT_MS, type HistoryEngine } from "./history.ts";

const KEY = "history/releases";
const RELEASES_MAX = 2_000;

type Noted = Release & { readonly revision: number };

/** Keeps what has changed since the last call. */
export function noteReleases(engine: HistoryEngine): void {
  const text = JSON.stringify(releasesOf(engine));
  if (text !== notedText(engine.tables)) keepDocuments(engine, [{ key: KEY, text }]);
}

function notedText(tables: Tables): string {
  return documentText(tables, KEY) ?? "[]";
}

/**
 * The oldest first. The newest of each service stays, however old it is. One that is not noted yet is of now, unless its deployment is
 * new.
 */
export function releasesOf(engine: Pick<HistoryEngine, "tables" | "now">): readonly Noted[] {
  const { tables } = engine;
  const known = JSON.parse(notedText(tables)) as Noted[];
  const newest = new Map(known.map((release) => [release.service, release]));
  const now = engine.now();
  const added = [...tables.services].flatMap(([service, { deployment, revision }]): Noted[] => {
    const last = newest.get(service);
    if (last?.deployment === deployment && last.revision === revision) return [];
    const createdAt = tables.deployments.get(deployment)?.createdAt ?? now;
    const isNew = last === undefined || (createdAt > last.at && deployment !== last.deployment);
    const release = { at: isNew ? createdAt : now, service, deployment, revision };
    newest.set(service, release);
    return [release];
  });
  if (added.length === 0) return known;
  const all = [...known, ...added].toSorted((a, b) => a.at - b.at);
  return all.filter((release, place) =>
    newest.get(release.service) === release
      ? tables.services.has(release.service)
      : release.at > now - HISTORY_KEPT_MS && place >= all.length - RELEASES_MAX,
  );
}
