/** A stacked bar that breaks down an invocation's total duration. */
import type { InvocationDetail } from "@holdfast/client";
import {
  TIME_SPENT_LABELS,
  BREAKDOWN_ENTRIES_MAX,
  capitalize,
  timeSpent,
  type TimeSpentKind,
} from "@holdfast/protocol";
import { formatElapsed, type BarFill } from "@holdfast/ui";
import type { JSX } from "preact";

import { BarWithLegend } from "../components/stacked-bar.tsx";
import { useJournalEntries } from "./use-journal-entries.ts";

const FILLS: Readonly<Record<TimeSpentKind, BarFill>> = {
  steps: "run",
  retry: "retry",
  queue: "queue",
  call: "call",
  decision: "ask",
  sleep: "sleep",
  paused: "stop",
  other: "rest",
  unread: "rest",
};

type TimeSpentProps = { readonly detail: InvocationDetail; readonly now: number };

export function TimeBreakdown({ detail, now }: TimeSpentProps): JSX.Element | null {
  // If the journal cannot be fetched, the bar shows the unaccounted time as "unread".
  const { entries } = useJournalEntries(detail, BREAKDOWN_ENTRIES_MAX);
  if (detail.breaks === undefined || !detail.journalKept) return null;
  const { totalMs, parts } = timeSpent(detail, entries, now);
  if (parts.length === 0) return null;
  const bar = parts.map(({ kind, ms }) => ({
    title: capitalize(TIME_SPENT_LABELS[kind]),
    fill: FILLS[kind],
    amount: ms,
  }));
  return (
    <section class="card time-spent">
      <h2>
        Time breakdown <span>{formatElapsed(totalMs)} total</span>
      </h2>
      <BarWithLegend parts={bar} shown={formatElapsed} />
    </section>
  );
}
