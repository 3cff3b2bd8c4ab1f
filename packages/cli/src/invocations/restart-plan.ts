/** Shows what a restart would keep and what it would repeat. */
import type { InvocationActionResponse, RestartStep } from "@holdfast/protocol";

const SHOWN_MAX = 10;

/**
 * Returns the lines of a restart plan. Outside a dry run, returns nothing unless the restart would repeat work that
 * succeeded.
 */
export function planText({ reason, plan }: InvocationActionResponse, isDryRun: boolean): readonly string[] {
  if (plan === undefined) return [];
  const { kept, keptCount, again, againCount, changes = [] } = plan;
  if (!isDryRun && !again.some(({ succeeded }) => succeeded)) return [];
  return [
    ...(reason === undefined
      ? []
      : [`Restarts${plan.fromCommand === 0 ? " from the beginning" : ""}: ${reason}`]),
    ...(changes.length === 0 ? [] : ["Input:"]),
    ...changes.map(({ path, before = "(none)", after = "(none)" }) => `  ${path}  ${before} → ${after}`),
    ...stepLines("Kept:", kept, keptCount),
    ...stepLines("Repeated:", again, againCount),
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
