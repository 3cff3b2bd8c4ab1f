/** Prints a schedule. */

import {
  scheduleOutcomeText,
  scheduleStatusText,
  scheduleTargetText,
  scheduleTimingText,
  escapeLine,
  type ScheduleInfo,
} from "@holdfast/protocol";

import { formatTimeWithRelative, relativeTime } from "../output/format-time.ts";
import type { CliOutput } from "../output/output.ts";

const NEXT_AFTER_CHANGE = 3;

function changedLine(out: CliOutput, info: ScheduleInfo): string {
  const state =
    info.status === "active"
      ? `next ${formatTimeWithRelative(info.next[0], out.now) ?? "never"}`
      : scheduleStatusText(info);
  return escapeLine(`${info.name}: ${scheduleTargetText(info)}, ${scheduleTimingText(info)}, ${state}`);
}

/** Prints a one-line summary after a change. */
export function showScheduleChange(out: CliOutput, info: ScheduleInfo): void {
  out.result(info, () => out.print(changedLine(out, info)));
  out.warnings(info.warnings);
}

/**
 * Prints the summary and the next occurrences. Used after a schedule's timing has been set, so that the user can spot a
 * mistake immediately.
 */
export function printNextOccurrences(out: CliOutput, info: ScheduleInfo): void {
  out.result(info, () => {
    out.print(changedLine(out, info));
    if (info.meaning !== undefined) out.print(escapeLine(info.meaning));
    showNext(out, info, NEXT_AFTER_CHANGE);
  });
  out.warnings(info.warnings);
}

export function showSchedule(out: CliOutput, info: ScheduleInfo): void {
  const { ran, skipped, missed } = info.counts;
  const overridden =
    info.overridden.length === 0 ? "" : `; overridden by an operator: ${info.overridden.join(", ")}`;
  out.fields([
    ["Name", info.name],
    ["Description", info.description],
    ["Status", scheduleStatusText(info)],
    ["Declared", info.declared ? `in code${overridden}` : undefined],
    ["Target", scheduleTargetText(info)],
    ["Input", info.input === undefined ? undefined : JSON.stringify(info.input)],
    ["Scope", info.scope],
    ["Limit key", info.limitKey],
    ["Timing", scheduleTimingText(info)],
    ["Meaning", info.meaning],
    ["Start", info.start],
    ["End", info.end],
    ["Jitter", info.jitter],
    ["Overlap", info.overlap ?? "skip"],
    ["Catch-up", info.catchUp ?? "1 minute; the most recent occurrence always runs"],
    ["On failure", info.pauseOnFailure === true ? "pause" : undefined],
    ["Occurrences", `${ran} ran, ${skipped} skipped, ${missed} missed`],
    ["Running", info.running.length === 0 ? undefined : info.running.join(", ")],
    ["Waiting", info.waiting === 0 ? undefined : String(info.waiting)],
  ]);
  out.warnings(info.warnings);
  showNext(out, info, info.next.length);
  if (info.times.length === 0) return;
  out.heading("Outcomes, newest first");
  out.list(info.times, [
    ["DUE", ({ due, lastDue }) => (lastDue === undefined ? due : `${due} to ${lastDue}`)],
    ["BY", ({ by }) => by ?? "schedule"],
    ["INVOCATION", ({ invocationId }) => invocationId],
    ["OUTCOME", scheduleOutcomeText],
  ]);
}

function showNext(out: CliOutput, info: ScheduleInfo, count: number): void {
  if (info.next.length === 0) return;
  out.heading(info.status === "paused" ? "Next occurrences, if resumed" : "Next occurrences");
  out.list(info.next.slice(0, count), [
    ["DUE", (due) => due],
    ["SCHEDULE TIME ZONE", (due) => wallTime(due, info.zone)],
    ["RELATIVE", (due) => relativeTime(due, out.now)],
  ]);
}

/**
 * Formats a time in the given time zone. Returns undefined if this machine does not support the zone, even though the server
 * does.
 */
function wallTime(iso: string, timeZone = "UTC"): string | undefined {
  try {
    return new Date(iso).toLocaleString("en-GB", { timeZone, dateStyle: "full", timeStyle: "medium" });
  } catch {
    return undefined;
  }
}
