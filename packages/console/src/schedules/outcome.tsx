/** Shows the outcome of an occurrence as a badge, with the reason if it did not run. */
import type { ScheduleTime } from "@holdfast/client";
import { counted } from "@holdfast/protocol";
import { Badge, Name, type State } from "@holdfast/ui";
import type { JSX } from "preact";

import { CANCELLED, DONE, FAILED, RUNS } from "../parts/invocation-state.ts";

export function Outcome({ time }: { readonly time: ScheduleTime }): JSX.Element {
  const { count, countIsMinimum, reason } = time;
  return (
    <span>
      <Badge {...stateOf(time)} />{" "}
      <Name>
        {[
          count === undefined
            ? undefined
            : `${countIsMinimum ? "at least " : ""}${counted(count, "occurrence")}`,
          reason,
        ]
          .filter(Boolean)
          .join(": ")}
      </Name>
    </span>
  );
}

function stateOf({ outcome, result }: ScheduleTime): State {
  if (outcome === "missed") return { word: "Missed", mark: "fail" };
  if (outcome === "skipped") return { word: "Skipped", mark: "cancelled" };
  if (outcome === "waiting") return { word: "Waiting", mark: "queue" };
  if (result === "cancelled") return CANCELLED;
  return result === undefined ? RUNS : result === "failed" ? FAILED : DONE;
}
