import {
  formatDuration,
  toSingleLine,
  invocationStatusNote,
  pickTagColumns,
  getTag,
  type InvocationStatus,
  type InvocationSummary,
} from "@holdfast/protocol";

import type { AnsiStyle } from "../output/colors.ts";
import { relativeTime } from "../output/format-time.ts";
import type { CliListColumn, CliOutput } from "../output/output.ts";
import type { CliCell } from "../output/table.ts";

export type ExtraInvocationColumn = "duration" | "reason" | "deployment";
type Column = CliListColumn<InvocationSummary>;

/** Optional columns. Each is shown only if the list is sorted or filtered by that column. */
const EXTRAS: Readonly<Record<ExtraInvocationColumn, Column>> = {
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
  out: CliOutput,
  extras: readonly ExtraInvocationColumn[] = [],
): void {
  const tagColumn = (name: string): Column => [
    name.toUpperCase(),
    ({ tags }) => getTag(tags, name),
    "shrinks",
  ];
  out.list(summaries, [
    ["ID", ({ id }) => id],
    ["TARGET", ({ target }) => target, "shrinks"],
    ...pickTagColumns(summaries).map(tagColumn),
    ["STATUS", invocationStatusCell],
    ["CREATED", ({ createdAt }) => relativeTime(createdAt, out.now)],
    ...extras.map((name) => EXTRAS[name]),
    ["NOTE", (summary) => toSingleLine(invocationStatusNote(summary)), "shrinks"],
  ]);
}

const STYLES: Readonly<Record<InvocationStatus, AnsiStyle>> = {
  scheduled: "blue",
  queued: "blue",
  ready: "blue",
  running: "cyan",
  "backing-off": "yellow",
  suspended: "dim",
  paused: "magenta",
  completed: "green",
};

/** Older servers send no `ending`, so all of their failures appear as "failed". */
export function invocationStatusCell({
  status,
  result,
  ending = "failed",
  cleanupFailed = false,
}: Pick<InvocationSummary, "status" | "result" | "ending" | "cleanupFailed">): Extract<CliCell, object> {
  if (status !== "completed" || result !== "failure") return { text: status, style: STYLES[status] };
  const isError = ending === "failed" || ending === "timed-out" || cleanupFailed;
  return { text: ending, style: isError ? "red" : "dim" };
}
