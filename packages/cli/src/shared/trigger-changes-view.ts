import { formerTriggerName, TRIGGER_KIND_LABELS, type TriggerChange } from "@holdfast/protocol";

import type { CliOutput } from "../output/output.ts";

const STYLES = {
  added: "green",
  renamed: "green",
  changed: "yellow",
  "left-behind": "yellow",
  removed: "red",
  doubled: "red",
  stopped: "yellow",
} as const;

/** Prints what a release does to triggers, without the warnings. */
export function showTriggerChanges(triggers: readonly TriggerChange[] = [], out: CliOutput): void {
  if (triggers.length === 0) return;
  out.heading("Triggers");
  out.list(triggers, [
    ["CHANGE", ({ change }) => ({ text: change.replace("-", " "), style: STYLES[change] })],
    ["KIND", ({ kind }) => TRIGGER_KIND_LABELS[kind]],
    ["NAME", ({ name }) => name],
    ["HANDLER", ({ service, handler }) => `${service}/${handler}`],
    ["", (trigger) => (trigger.renamedFrom === undefined ? "" : `was ${formerTriggerName(trigger)}`)],
  ]);
}
