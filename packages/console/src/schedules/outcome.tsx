/** Shows the outcome of an occurrence as an icon and text. */
import type { ScheduleTime } from "@holdfast/client";
import { scheduleOutcomeText } from "@holdfast/protocol";
import { Name, StateMark, type State } from "@holdfast/ui";
import type { JSX } from "preact";

import { DONE, FAILED, RUNS, waitState } from "../parts/invocation-state.ts";

export function Outcome({ time }: { readonly time: ScheduleTime }): JSX.Element {
  return (
    <span>
      <StateMark {...markOf(time)} /> <Name>{scheduleOutcomeText(time)}</Name>
    </span>
  );
}

function markOf({ outcome, result }: ScheduleTime): Pick<State, "mark" | "tone"> {
  if (outcome === "missed" || result === "failed") return FAILED;
  if (outcome === "skipped" || result === "cancelled") return { mark: "off", tone: "calm" };
  if (outcome === "waiting") return waitState("key");
  return result === undefined ? RUNS : DONE;
}
