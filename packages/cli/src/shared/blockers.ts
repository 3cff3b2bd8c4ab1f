import type { BlockedBy, InvocationSummary } from "@holdfast/protocol";

import type { Output } from "../output/output.ts";

const COLUMNS = [
  { title: "ID" },
  { title: "TARGET", shrinks: true },
  { title: "WHY", shrinks: true },
] as const;

/** Prints a chain of invocations with their ids. Each invocation waits for the next one. */
export function showBlockers({ chain, circleFrom }: BlockedBy, out: Output): void {
  out.heading(circleFrom === undefined ? "Who blocks whom" : "Who blocks whom: a deadlock");
  const rows = chain.map(({ invocation }) => rowOf(invocation));
  const back = circleFrom === undefined ? undefined : chain[circleFrom]?.invocation;
  if (back !== undefined) rows.push([back.id, back.target, "again"]);
  out.table(COLUMNS, rows);
}

export function showSlotHolders(holders: readonly InvocationSummary[], out: Output): void {
  out.heading("Who holds the slots");
  out.table(COLUMNS, holders.map(rowOf));
}

function rowOf({ id, target, reason }: InvocationSummary): string[] {
  return [id, target, reason?.text ?? "runs"];
}
