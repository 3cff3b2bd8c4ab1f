/** Remembers the invocations that a move to the current deployment has rejected, so that incidents do not suggest that move again. Not durable. */

import type { Invocation, Tables } from "@holdfast/engine";
import type { Verdict } from "@holdfast/protocol";

/** For each service. Later ones are not remembered, because both moves and incidents begin with the oldest invocations. */
const REJECTED_MAX = 10_000;

/** `commandCounts`: by invocation id, at the time of the verdict. */
type Rejected = { readonly code: string; readonly commandCounts: Map<string, number> };

/** By service. */
const rejected = new WeakMap<Tables, Map<string, Rejected>>();

/** Changes when the service gets another deployment, or other code at the same address. */
function currentCodeOf(tables: Tables, service: string): string {
  const id = tables.service(service)?.deployment ?? "";
  return `${id} ${tables.deployments.get(id)?.revisions[service]}`;
}

/** The newest verdict counts: an unknown one can become compatible, for example when the invocation's own code responds again. */
export function noteMoveVerdict(tables: Tables, id: string, deployment: string, verdict: Verdict): void {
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
  const isRejected = verdict.kind !== "goes-on" && verdict.valuesNotCompared !== true;
  if (isRejected && counts !== undefined && counts.size < REJECTED_MAX) counts.set(id, row.commandCount);
}

/** False again once the invocation has recorded a command, or the current code has changed. */
export function wasMoveRejected(tables: Tables, { id, target, commandCount }: Readonly<Invocation>): boolean {
  const known = rejected.get(tables)?.get(target.service);
  return (
    known?.commandCounts.get(id) === commandCount && known.code === currentCodeOf(tables, target.service)
  );
}
