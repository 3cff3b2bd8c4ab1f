/**
 * Adds the suggestion of a repair to an incident. It is not part of the stored finding, because it needs the incident's ID, and
 * because a cluster cannot repair while it writes an earlier format.
 */

import type { Tables } from "@holdfast/engine";
import { cliCommandText, type Incident, type IncidentAction, repairArguments } from "@holdfast/protocol";

import { consoleHref } from "./finding.ts";

/** Identifies the action that a repair replaces. Stored findings contain it. */
export const RESTART_PREVIEW_LABEL = "Preview a restart";

/** A repair covers a whole handler, so an incident about a few poisoned calls keeps its narrower actions. */
export function withRepairSuggestion(tables: Tables, incident: Incident): Incident {
  const { id, kind, actions } = incident;
  const index = actions.findIndex((action) =>
    kind === "failed"
      ? action.label === RESTART_PREVIEW_LABEL
      : kind === "failing" && action.kind === "resume",
  );
  if (index === -1 || !tables.hasBehavior("repairs")) return incident;
  const selection = { incident: id };
  const command = cliCommandText(...repairArguments(selection));
  const repair: IncidentAction = {
    kind: "repair",
    label: "Repair",
    selection,
    page: consoleHref(["incidents", id]),
    command,
    dryRunCommand: `${command} --dry-run`,
    caution: "Fix the cause first. The repair shows its plan before it changes anything.",
  };
  return { ...incident, actions: actions.toSpliced(index, kind === "failed" ? 1 : 0, repair) };
}
