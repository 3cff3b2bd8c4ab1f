import { get } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";

import { podAdminPort, UP_TO_DATE_HEADER } from "../../runtimes/kubernetes/edge/admin-protocol.ts";
import type { ClusterObject } from "../../runtimes/kubernetes/resource-kinds.ts";

const CHECK_MS = 1_000;
const REQUEST_MS_MAX = 2_000;
/** Twice the longest delay with which a watch reconnects, so that the end of a general outage does not count as isolation. */
const ISOLATED_MS = 10_000;

export interface ApiServerLossOptions {
  readonly region: string;
  /** Returns true if this replica has routes, but its view of the cluster is not current. */
  readonly isStale: () => boolean;
  /** Returns the last known pods of the region's replicas. */
  readonly peers: () => Iterable<ClusterObject>;
  readonly isolatedMs?: number | undefined;
}

/**
 * Resolves with true when this replica has lost the API server while another replica has not. Resolves with false when
 * `signal` aborts. If all replicas have lost the API server, none is isolated, and all keep serving.
 */
export async function whenApiServerLost(
  options: ApiServerLossOptions,
  signal: AbortSignal,
): Promise<boolean> {
  const { region, isStale, peers, isolatedMs = ISOLATED_MS } = options;
  let since: number | undefined = undefined;
  while (!signal.aborted) {
    const isBehind =
      isStale() && (await Promise.all([...peers()].map((pod) => isCurrent(pod, region)))).includes(true);
    since = isBehind && isStale() ? (since ?? performance.now()) : undefined;
    if (since !== undefined && performance.now() - since >= isolatedMs) return true;
    await sleep(CHECK_MS, undefined, { signal }).catch(() => undefined);
  }
  return false;
}

/** Relies on a header instead of the status, because the address of a deleted replica may now belong to another program. */
function isCurrent(pod: ClusterObject, region: string): Promise<boolean> {
  const host = pod.status?.podIP;
  if (host === undefined) return Promise.resolve(false);
  const signal = AbortSignal.timeout(REQUEST_MS_MAX);
  return new Promise((resolve) => {
    get({ host, port: podAdminPort(pod), path: "/live", agent: false, signal }, (response) => {
      response.on("error", () => undefined).resume();
      resolve(response.headers[UP_TO_DATE_HEADER] === region);
    }).on("error", () => resolve(false));
  });
}
