/**
 * Extracts information that is available only in a pod's events. Permission to list events is optional. Without it, the
 * event list is empty.
 */

import { setTimeout as sleep } from "node:timers/promises";

import { isK8sApiError } from "./cluster-api.ts";
import type { K8sNamespaceCache } from "./namespace-cache.ts";
import { CONTAINER, type ContainerExit } from "./resource-kinds.ts";

const ATTEMPTS_MAX = 6;
const PAUSE_MS = 500;
const MESSAGE_LETTERS = 300;

export interface PodEvent {
  readonly reason?: string;
  readonly message?: string;
  readonly lastTimestamp?: string | null;
  readonly involvedObject?: { readonly fieldPath?: string };
}

/**
 * Lists a pod's events. Retries while the API server is slow or unavailable, because a missed event could make an evicted
 * release command count as successful.
 */
export async function listPodEvents(
  { api, name }: Pick<K8sNamespaceCache, "api" | "name">,
  uid: string | undefined,
  signal: AbortSignal,
): Promise<readonly PodEvent[]> {
  if (uid === undefined) return [];
  const query = { fieldSelector: `involvedObject.uid=${uid}` };
  for (let attempt = 1; ; attempt++) {
    try {
      const { items = [] } = await api.call<{ readonly items?: readonly PodEvent[] }>(
        `/api/v1/namespaces/${name}/events`,
        { query, signal },
      );
      return items.toSorted((one, other) =>
        (one.lastTimestamp ?? "").localeCompare(other.lastTimestamp ?? ""),
      );
    } catch (error) {
      signal.throwIfAborted();
      if (isK8sApiError(error, 403, 404) || attempt === ATTEMPTS_MAX) return [];
      await sleep(attempt * PAUSE_MS, undefined, { signal });
    }
  }
}

/**
 * Returns the kubelet's latest message for each kind of failed probe. A readiness probe never stops a container, so its
 * failure is omitted for a program that has exited.
 */
export function probeFailures(events: readonly PodEvent[], hasExited: boolean): readonly string[] {
  const messages = events.filter(({ reason }) => reason === "Unhealthy").map(eventMessage);
  const byKind = new Map(messages.map((message) => [message.split(" ")[0], message]));
  if (hasExited) byKind.delete("Readiness");
  return [...byKind.values()];
}

/**
 * Returns the reason the kubelet stopped the application's container, if it did. Events are needed for this, because a pod
 * that is evicted for exceeding a storage limit and then exits with 0 shows no trace of the eviction in its status.
 */
export function podStopReason(events: readonly PodEvent[]): string | undefined {
  if (!events.some(isStopOfApp)) return undefined;
  const eviction = events.find(({ reason }) => reason === "Evicted");
  return eviction
    ? `its pod was evicted by its node (${eventMessage(eviction)})`
    : "its node stopped its container";
}

/** Returns the kubelet's reason for stopping one run of the application's container, such as a failed liveness probe. */
export function podRestartCause(events: readonly PodEvent[], run: ContainerExit): string | undefined {
  const { startedAt = "", finishedAt = "" } = run;
  const stop = events.filter(isStopOfApp).findLast(({ lastTimestamp }) => {
    const at = Date.parse(lastTimestamp ?? "");
    return at > Date.parse(startedAt) && at <= Date.parse(finishedAt);
  });
  return stop && `The kubelet reported: ${eventMessage(stop)}`;
}

function isStopOfApp({ reason, involvedObject }: PodEvent): boolean {
  return reason === "Killing" && involvedObject?.fieldPath === `spec.containers{${CONTAINER}}`;
}

function eventMessage({ message = "" }: PodEvent): string {
  return message
    .slice(0, MESSAGE_LETTERS)
    .replaceAll(/[\s\p{Cc}]+/gu, " ")
    .replace(/[.: ]+$/, "");
}
