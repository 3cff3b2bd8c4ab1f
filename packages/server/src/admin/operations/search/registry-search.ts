/** Searches services, handlers, schedules and deployments by name. */

import { IN_PROCESS_SCHEME, releaseHistory, deployedRelease } from "@holdfast/engine";
import type { SearchResult } from "@holdfast/protocol";

import type { EngineAccess } from "../../../runtime/index.ts";
import { allDeployments } from "../deployments/deployment-lookup.ts";
import { matchNames, prefixRank, SEARCH_RESULTS_MAX, type SearchMatch } from "./match-ranking.ts";

/** The number of schedules that are searched by substring. Any others are found only by prefix. */
const SCHEDULES_MAX = 1_000;
/** All ids share their first characters, so a prefix must be longer. */
export const DEPLOYMENT_ID_START: RegExp = /^dp_1./;

export async function matchServices(engine: EngineAccess, text: string): Promise<readonly SearchMatch[]> {
  const [services, handlers]: readonly [SearchMatch[], SearchMatch[]] = [[], []];
  for (const [service, row] of engine.tables.services) {
    await engine.pause();
    services.push(...matchNames({ kind: "service", service }, [service], text));
    // Without a slash, the name of a service does not match all of its handlers.
    const path = text.includes("/") ? `${service}/` : "";
    for (const handler of row.handlers.keys())
      handlers.push(...matchNames({ kind: "service", service, handler }, [path + handler], text));
  }
  return [...services, ...handlers];
}

export async function matchSchedules(engine: EngineAccess, text: string): Promise<readonly SearchMatch[]> {
  const { schedules } = engine.tables;
  const matches: SearchMatch[] = [];
  const look = async (prefix: string, most: number): Promise<void> => {
    let seen = 0;
    await engine.pause();
    for (const { name } of schedules.all(prefix)) {
      matches.push(...matchNames({ kind: "schedule", name }, [name], text));
      if (++seen === most) return;
      await engine.pause();
    }
  };
  await look("", SCHEDULES_MAX);
  if (schedules.totals.schedules > SCHEDULES_MAX) await look(text, SEARCH_RESULTS_MAX);
  return matches;
}

/** Returns the matching deployments, newest first. */
export async function matchDeployments(engine: EngineAccess, text: string): Promise<readonly SearchMatch[]> {
  const { tables } = engine;
  const matches: SearchMatch[] = [];
  for (const { id, url, manifest } of allDeployments(tables)) {
    await engine.pause();
    const stored = manifest.services.map(({ name }) => deployedRelease(releaseHistory(tables, name), id));
    const release = stored.map((each) => each?.label ?? each?.reported).find(Boolean) ?? manifest.release;
    const result: SearchResult = {
      kind: "deployment",
      id,
      ...(url.startsWith(IN_PROCESS_SCHEME) ? {} : { url }),
      ...(release === undefined ? {} : { release }),
    };
    if (DEPLOYMENT_ID_START.test(text) && id.startsWith(text))
      matches.push({ rank: prefixRank(id, text), result });
    else if (release !== undefined) matches.push(...matchNames(result, [release], text));
  }
  return matches;
}
