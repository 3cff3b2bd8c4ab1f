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
import type { ItemColumn, Output } from "../output/output.ts";
import type { Cell } from "../output/table.ts";

export type InvocationColumn = "duration" | "reason" | "deployment";
type Column = ItemColumn<InvocationSummary>;

/** Optional columns. Each is shown only if the list is sorted or filtered by that column. */
const EXTRAS: Readonly<Record<InvocationColumn, Column>> = {
  duration: [
    "DURATION",
    ({ createdAt, completedAt }) =>
      completedAt === undefined ? "" : formatDuration(Date.parse(completedAt) - Date.parse(createdAt), 2),
    "right",
  ],
  reason: ["REASON", ({ reason }) => reason?.kind],
  deployment: ["DEPLOYMENT", ({ deployment }) => deployment],
};

export function printInvocations(
  summaries: readonly InvocationSummary[],
  out: Output,
  extras: readonly InvocationColumn[] = [],
): void {
  const tagColumn = (name: string): Column => [
    name.toUpperCase(),
    ({ tags }) => getTag(tags, name),
    "shrinks",
  ];
  out.list(summaries, [
    ["ID", ({ id }) => id],
    ["TARGET", ({ target }) => target, "shrinks"],
    ...tagColumns(summaries).map(tagColumn),
    ["STATUS", statusCell],
    ["CREATED", ({ createdAt }) => relativeTime(createdAt, out.now)],
    ...extras.map((name) => EXTRAS[name]),
    ["NOTE", (summary) => toSingleLine(invocationStatusNote(summary)), "shrinks"],
  ]);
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
