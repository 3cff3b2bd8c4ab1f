import type { ScheduleInfo } from "@holdfast/client";
import type { State } from "@holdfast/ui";

export const SCHEDULE_STATES: Readonly<Record<ScheduleInfo["status"], State>> = {
  active: { word: "Active", mark: "done" },
  paused: { word: "Paused", mark: "pause" },
  ended: { word: "Ended", mark: "stopped" },
};
