/** Shows the outcome of an occurrence as a badge, with the reason if it did not run. */
import type { ScheduleTime } from "@holdfast/client";
import { countNoun } from "@holdfast/protocol";
import { Badge, UserText, type BadgeState } from "@holdfast/ui";
import type { JSX } from "preact";

import { CANCELLED, SUCCEEDED, FAILED, RUNNING } from "../components/invocation-state.ts";

export function OccurrenceOutcome({ time }: { readonly time: ScheduleTime }): JSX.Element {
  const { count, countIsMinimum, reason } = time;
  return (
    <span>
      <Badge {...outcomeState(time)} />{" "}
      <UserText>
        {[
          count === undefined
            ? undefined
            : `${countIsMinimum ? "at least " : ""}${countNoun(count, "occurrence")}`,
          reason,
        ]
          .filter(Boolean)
          .join(": ")}
      </UserText>
    </span>
  );
}

function outcomeState({ outcome, result }: ScheduleTime): BadgeState {
  if (outcome === "missed") return { word: "Missed", mark: "fail" };
  if (outcome === "skipped") return { word: "Skipped", mark: "cancelled" };
  if (outcome === "waiting") return { word: "Waiting", mark: "queue" };
  if (result === "cancelled") return CANCELLED;
  return result === undefined ? RUNNING : result === "failed" ? FAILED : SUCCEEDED;
}
