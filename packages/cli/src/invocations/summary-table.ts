import {
  formatDuration,
  toSingleLine,
  invocationStatusNote,
  tagColumns,
  getTag,
  type InvocationStatus,
  type InvocationSummary,
} from "@holdfast/protocol";

import type { TextStyle } from "../output/colors.ts";
import { relativeTime } from "../output/format-time.ts";
import type { Output } from "../output/output.ts";
import type { Cell, Column } from "../output/table.ts";

export type ExtraColumn = "duration" | "reason" | "deployment";
type Extra = { readonly column: Column; readonly cell: (summary: InvocationSummary) => string };

/** Optional columns. Each is shown only if the list is sorted or filtered by that column. */
const EXTRAS: Readonly<Record<ExtraColumn, Extra>> = {
  duration: {
    column: { title: "DURATION", align: "right" },
    cell: ({ createdAt, completedAt }) =>
      completedAt === undefined ? "" : formatDuration(Date.parse(completedAt) - Date.parse(createdAt), 2),
  },
  reason: { column: { title: "REASON" }, cell: ({ reason }) => reason?.kind ?? "" },
  deployment: { column: { title: "DEPLOYMENT" }, cell: ({ deployment }) => deployment ?? "" },
};

export function showSummaries(
  summaries: readonly InvocationSummary[],
  out: Output,
  extras: readonly ExtraColumn[] = [],
): void {
  const tags = tagColumns(summaries);
  const columns: readonly Column[] = [
    { title: "ID" },
    { title: "TARGET", shrinks: true },
    ...tags.map((name) => ({ title: name.toUpperCase(), shrinks: true })),
    { title: "STATUS" },
    { title: "CREATED" },
    ...extras.map((name) => EXTRAS[name].column),
    { title: "NOTE", shrinks: true },
  ];
  const rows = summaries.map((summary) => [
    summary.id,
    summary.target,
    ...tags.map((name) => getTag(summary.tags, name) ?? ""),
    statusCell(summary),
    relativeTime(summary.createdAt, out.now) ?? "",
    ...extras.map((name) => EXTRAS[name].cell(summary)),
    toSingleLine(invocationStatusNote(summary)),
  ]);
  out.table(columns, rows);
}

const STYLES: Readonly<Record<InvocationStatus, TextStyle>> = {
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
