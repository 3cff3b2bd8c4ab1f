/** Passes on what a remote callee cannot look up: the ingress principal, and the last event that its caller had seen. */
import type { Invocation, InvocationExtras } from "../../rows.ts";
import type { Tables } from "../../tables/tables.ts";

/** The maximum number of restarts that are followed to their original. */
const RESTARTS_MAX = 100;

/** Every callee gets these extras if there are several partitions, so that no call has to follow the chain of its callers. */
export function calleeExtras(
  tables: Tables,
  caller: Readonly<Invocation>,
  extras: InvocationExtras | undefined,
): InvocationExtras | undefined {
  if (tables.partitions.placement === undefined) return extras;
  const principal = findPrincipal(tables, caller);
  const eventsSeen = tables.events.log.position;
  return principal === undefined ? { ...extras, eventsSeen } : { ...extras, eventsSeen, principal };
}

function findPrincipal({ invocations }: Tables, caller: Readonly<Invocation>): string | undefined {
  let row: Readonly<Invocation> | undefined = caller;
  for (let count = 0; row?.source.kind === "restart" && count < RESTARTS_MAX; count++)
    row = invocations.get(row.source.id);
  return row?.source.kind === "ingress" ? row.source.id || undefined : row?.extras?.principal;
}
