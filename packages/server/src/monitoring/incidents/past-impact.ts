/** Describes the impact of an incident that has ended. */

import { countNoun } from "@holdfast/protocol";

import type { Finding } from "./finding.ts";

/** The stored sentence is kept if it reports completed work. A sentence about in-flight calls is no longer true. */
export function pastImpact(finding: Finding): Pick<Finding, "impact"> {
  const { kind, impact, calls } = finding;
  if (impact === undefined) return {};
  if (reportsCompletedWork(finding)) return { impact };
  const unit = kind === "schedule" ? "occurrence" : "call";
  return { impact: `${countNoun(calls, `${unit} was`, `${unit}s were`)} affected at the peak` };
}

/** The impact of such a finding must be worded so that it is still true after the incident has ended. */
export function reportsCompletedWork({ kind, state, requiresAcknowledgement }: Finding): boolean {
  return (
    kind === "rejected" || kind === "slowdown" || state?.isFinal === true || requiresAcknowledgement === true
  );
}
