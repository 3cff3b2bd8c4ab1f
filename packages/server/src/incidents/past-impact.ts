/** Describes the impact of an incident that has ended. */

import { counted } from "@holdfast/protocol";

import type { Finding } from "./finding.ts";

/** The stored sentence is kept if it reports completed work. A sentence about in-flight calls is no longer true. */
export function pastImpact({
  kind,
  impact,
  calls,
  state,
  requiresAcknowledgement,
}: Finding): Pick<Finding, "impact"> {
  if (impact === undefined) return {};
  if (
    kind === "rejected" ||
    kind === "slowdown" ||
    state?.isFinal === true ||
    requiresAcknowledgement === true
  )
    return { impact };
  const unit = kind === "schedule" ? "occurrence" : "call";
  return { impact: `${counted(calls, `${unit} was`, `${unit}s were`)} affected at the peak` };
}
