/** Applies `holdfast check --keep-in-flight` to a report. */
import type { CompatibilityReport } from "@holdfast/protocol";

import { type CliError, usageError } from "../cli-error.ts";

export type KeptCounts = { readonly incompatible: number; readonly unknown: number };

/** Counts the invocations whose verdicts do not fail the check. Both counts are 0 without the option. */
export function countKept({ groups }: CompatibilityReport): KeptCounts {
  const counts = { incompatible: 0, unknown: 0 };
  for (const { isKept, verdict, count } of groups) if (isKept === true) counts[verdict] += count;
  return counts;
}

export function keepInFlightUnsupported(): CliError {
  return usageError("--keep-in-flight requires a server, or a journal export, of Holdfast 0.7 or later", {
    hint: "Upgrade the server and repeat any export, or remove --keep-in-flight.",
  });
}
