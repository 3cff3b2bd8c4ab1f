import {
  formatDuration,
  inOneLine,
  invocationNote,
  type InvocationStatus,
  type InvocationSummary,
} from "@holdfast/protocol";

import type { Style } from "../output/paint.ts";
import type { Cell, Column } from "../output/table.ts";
import { relativeTime } from "../output/time.ts";

export type ExtraColumn = "duration" | "reason" | "deployment";
type Extra = { readonly column: Column; readonly cell: (summary: InvocationSummary) => string };

/** Columns that a list has only if it is about them. */
const EXTRAS: Readonly<Record<ExtraColumn, Extra>> = {
  duration: {
    column: { title: "TOOK", align: "right" },
    cell: ({ createdAt, completedAt }) =>
      completedAt === undefined ? "" : formatDuration(Date.parse(completedAt) - Date.parse(createdAt), 2),
  },
  reason: { column: { title: "REASON" }, cell: ({ reason }) => reason?.kind ?? "" },
  deployment: { column: { title: "DEPLOYMENT" }, cell: ({ deployment }) => deployment ?? "" },
};

export function summaryColumns(extras: readonly ExtraColumn[] = []): readonly Column[] {
  return [
    { title: "ID" },
    { title: "TARGET", shrinks: true },
    { title: "STATUS" },
    { title: "CREATED" },
    ...extras.map((name) => EXTRAS[name].column),
    { title: "NOTE", shrinks: true },
  ];
}

export function summaryRow(
  summary: InvocationSummary,
  now: number,
  extras: readonly ExtraColumn[] = [],
): readonly Cell[] {
  const { id, target, createdAt } = summary;
  return [
    id,
    target,
    statusCell(summary),
    relativeTime(createdAt, now) ?? "",
    ...extras.map((name) => EXTRAS[name].cell(summary)),
    inOneLine(invocationNote(summary)),
  ];
}

const STYLES: Readonly<Record<InvocationStatus, Style>> = {
  scheduled: "blue",
  queued: "blue",
  ready: "blue",
  running: "cyan",
  "backing-off": "yellow",
  suspended: "dim",
  paused: "magenta",
  completed: "green",
};

export function statusCell({
  status,
  result,
}: Pick<InvocationSummary, "status" | "result">): Extract<Cell, object> {
  if (status === "completed" && result === "failure") return { text: "failed", style: "red" };
  return { text: status, style: STYLES[status] };
}
