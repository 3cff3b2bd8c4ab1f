/** Shows what a restart would keep and what it would repeat. */
import type { InvocationActionResponse, RestartStep } from "@holdfast/protocol";

const SHOWN_MAX = 10;

/**
 * Returns the lines of a restart plan. Outside a dry run, returns nothing unless the restart would repeat work that
 * succeeded, or needs a warning.
 */
export function formatRestartPlan(
  { reason, plan }: InvocationActionResponse,
  isDryRun: boolean,
  isFromFailure = false,
): readonly string[] {
  if (plan === undefined) return [];
  const { kept, keptCount, again, againCount, changes = [] } = plan;
  const warnings = [...kept, ...again.filter(({ sameKey }) => sameKey)]
    .flatMap(warningText)
    .slice(0, SHOWN_MAX);
  if (!isDryRun && !again.some(({ succeeded }) => succeeded)) return warnings;
  return [
    ...(reason === undefined
      ? []
      : [`Restarts${plan.fromCommand === 0 && keptCount === 0 ? " from the beginning" : ""}: ${reason}`]),
    ...(changes.length === 0 ? [] : ["Input:"]),
    ...changes.map(({ path, before = "(none)", after = "(none)" }) => `  ${path}  ${before} → ${after}`),
    ...stepLines("Kept:", kept, keptCount),
    ...stepLines("Repeated:", again, againCount),
    ...warnings,
    ...(isFromFailure && kept.some(({ choiceName, succeeded }) => succeeded && choiceName !== undefined)
      ? ["To repeat a kept step, add --repeat-step with its number or name."]
      : []),
  ];
}

/** Warns about a step that keeps its result or its idempotency key although its effect may have been reversed. */
function warningText({ commandIndex, name, undo }: RestartStep): readonly string[] {
  if (undo === undefined) return [];
  const step = `step ${commandIndex}${name === undefined ? "" : ` (${name})`}`;
  return [
    undo === "succeeded"
      ? `Warning: ${step} was undone, but the restart does not repeat its effect.`
      : `Warning: the undo of ${step} failed or has an unknown outcome. If the step was reversed, even manually, the restart does not repeat its effect.`,
  ];
}

function stepLines(title: string, steps: readonly RestartStep[], count: number): readonly string[] {
  if (count === 0) return [];
  const lines = steps
    .slice(0, SHOWN_MAX)
    .map(
      ({ commandIndex, type, name, detail, failure, sameKey }) =>
        `  ${commandIndex}  ${detail ?? `${type} ${name ?? ""}`}${sameKey === true ? "  with the same idempotency key" : ""}${failure === undefined ? "" : `  failed: ${failure}`}`,
    );
  return [title, ...lines, ...(count > lines.length ? [`  … and ${count - lines.length} more`] : [])];
}
