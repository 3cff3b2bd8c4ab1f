/**
 * Tracks the invocations for which a move to the current deployment was rejected, so that incidents do not suggest that move
 * again. This state is not durable.
 */

import type { Invocation, Tables } from "@holdfast/engine";
import type { Verdict } from "@holdfast/protocol";

/**
 * The maximum number of tracked rejections per service. Later rejections can be dropped, because both moves and incidents
 * process the oldest invocations first.
 */
const REJECTED_MAX = 10_000;

/** `commandCounts` has each invocation's command count at the time of the verdict, by invocation id. */
type Rejected = { readonly code: string; readonly commandCounts: Map<string, number> };

/** The rejections, by service. */
const rejected = new WeakMap<Tables, Map<string, Rejected>>();

/** Returns a key that changes when the service gets a different deployment, or different code at the same address. */
function currentCodeOf(tables: Tables, service: string): string {
  const id = tables.service(service)?.deployment ?? "";
  return `${id} ${tables.deployments.get(id)?.revisions[service]}`;
}

/**
 * Records a verdict, replacing any earlier one. An unknown verdict can later become compatible, for example when the
 * invocation's current deployment is reachable again.
 */
export function recordMoveVerdict(tables: Tables, id: string, deployment: string, verdict: Verdict): void {
  if (verdict.kind !== "goes-on" && verdict.cause === "unreachable") return;
  const row = tables.invocations.get(id);
  if (row === undefined || tables.service(row.target.service)?.deployment !== deployment) return;
  const { service } = row.target;
  const services = rejected.get(tables) ?? new Map<string, Rejected>();
  rejected.set(tables, services);
  const code = currentCodeOf(tables, service);
  if (services.get(service)?.code !== code) services.set(service, { code, commandCounts: new Map() });
  const counts = services.get(service)?.commandCounts;
  counts?.delete(id);
  const isRejected = verdict.kind !== "goes-on";
  if (isRejected && counts !== undefined && counts.size < REJECTED_MAX) counts.set(id, row.commandCount);
}

/**
 * Returns true if moving the invocation to the current deployment was rejected. The rejection expires when the invocation
 * records another command or the current code changes.
 */
export function wasMoveRejected(tables: Tables, { id, target, commandCount }: Readonly<Invocation>): boolean {
  const known = rejected.get(tables)?.get(target.service);
  return (
    known?.commandCounts.get(id) === commandCount && known.code === currentCodeOf(tables, target.service)
  );
}
