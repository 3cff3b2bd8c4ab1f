import type { ScheduleInfo, ScheduleTime } from "@holdfast/client";
import { countNoun } from "@holdfast/protocol";
import { Badge, type BadgeState, StatusIcon, SafeText } from "@holdfast/ui";
import type { JSX } from "preact";

import { TimestampLabel } from "../components/inline-labels.tsx";
import {
  CANCELLED_BADGE,
  SUCCEEDED_BADGE,
  FAILED_BADGE,
  RUNNING_BADGE,
} from "../components/invocation-badges.ts";

export const SCHEDULE_BADGES: Readonly<Record<ScheduleInfo["status"], BadgeState>> = {
  active: { word: "Active", mark: "done" },
  paused: { word: "Paused", mark: "pause" },
  ended: { word: "Ended", mark: "stopped" },
};

export function ScheduleWarnings({
  warnings = [],
}: {
  readonly warnings: readonly string[] | undefined;
}): JSX.Element {
  return (
    <>
      {warnings.map((text) => (
        <p key={text} role="note">
          <StatusIcon mark="warn" /> <b>Warning:</b> <bdi>{text}</bdi>
        </p>
      ))}
    </>
  );
}

type NextOccurrencesProps = { readonly times: readonly string[]; readonly now: number };

export function NextOccurrenceList({ times, now }: NextOccurrencesProps): JSX.Element | null {
  if (times.length === 0) return null;
  return (
    <>
      <h2>
        Next occurrences <span>in your browser's time zone</span>
      </h2>
      <ol class="next-times">
        {times.map((at) => (
          <li key={at}>
            <TimestampLabel at={at} now={now} />
          </li>
        ))}
      </ol>
    </>
  );
}

/** Shows the outcome of an occurrence as a badge, with the reason if it did not run. */
export function OccurrenceBadge({ time }: { readonly time: ScheduleTime }): JSX.Element {
  const { count, countIsMinimum, reason } = time;
  return (
    <span>
      <Badge {...outcomeState(time)} />{" "}
      <SafeText>
        {[
          count === undefined
            ? undefined
            : `${countIsMinimum ? "at least " : ""}${countNoun(count, "occurrence")}`,
          reason,
        ]
          .filter(Boolean)
          .join(": ")}
      </SafeText>
    </span>
  );
}

function outcomeState({ outcome, result }: ScheduleTime): BadgeState {
  if (outcome === "missed") return { word: "Missed", mark: "fail" };
  if (outcome === "skipped") return { word: "Skipped", mark: "cancelled" };
  if (outcome === "waiting") return { word: "Waiting", mark: "queue" };
  if (result === "cancelled") return CANCELLED_BADGE;
  return result === undefined ? RUNNING_BADGE : result === "failed" ? FAILED_BADGE : SUCCEEDED_BADGE;
}
