import type { BlockedBy, InvocationSummary } from "@holdfast/protocol";

import type { CliOutput } from "../output/output.ts";

const COLUMNS = [
  { title: "ID" },
  { title: "TARGET", shrinks: true },
  { title: "REASON", shrinks: true },
] as const;

/** Prints a chain of invocations with their ids. Each invocation is waiting for the next one. */
export function printBlockingChain({ chain, circleFrom }: BlockedBy, out: CliOutput): void {
  out.heading(circleFrom === undefined ? "Blocking chain" : "Blocking chain (deadlock)");
  const rows = chain.map(({ invocation }) => toRow(invocation));
  const back = circleFrom === undefined ? undefined : chain[circleFrom]?.invocation;
  if (back !== undefined) rows.push([back.id, back.target, "(cycle)"]);
  out.table(COLUMNS, rows);
}

export function showSlotHolders(holders: readonly InvocationSummary[], out: CliOutput): void {
  out.heading("Slot holders");
  out.table(COLUMNS, holders.map(toRow));
}

function toRow({ id, target, reason }: InvocationSummary): string[] {
  return [id, target, reason?.text ?? "running"];
}
