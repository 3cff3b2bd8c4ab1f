import type { ScheduleInfo } from "@holdfast/client";
import type { BadgeState } from "@holdfast/ui";

export const SCHEDULE_STATES: Readonly<Record<ScheduleInfo["status"], BadgeState>> = {
  active: { word: "Active", mark: "done" },
  paused: { word: "Paused", mark: "pause" },
  ended: { word: "Ended", mark: "stopped" },
};
