/** What became of a due time, as a mark and in words. */
import type { ScheduleTime } from "@holdfast/client";
import { scheduleOutcomeText } from "@holdfast/protocol";
import type { JSX } from "preact";

import { Name } from "../parts/names.tsx";
import { DONE, FAILED, RUNS, StateMark, waitState, type State } from "../parts/state-mark.tsx";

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
