/** Describes an environment's plan, for the CLI, `git push` and the dashboard. */

import type { EnvironmentPlan, PlannedRequest } from "../model/environment-plan.ts";
import { requestText } from "./wait-reasons.ts";

const NAME_WIDTH = 12;

/** Returns the plan as labeled rows. Returns no rows if nothing is in flight and nothing was abandoned. */
export function planRows(
  plan: EnvironmentPlan | undefined,
): readonly (readonly [label: string, text: string])[] {
  if (plan === undefined || (plan.next === undefined && plan.abandoned.length === 0)) return [];
  const { live = "nothing", isStopped, next, replaced, abandoned } = plan;
  return [
    ["live", isStopped === true ? `${live} (stopped)` : live],
    ["will be live", next === undefined ? "no change" : nextText(next, plan)],
    ...replaced.map((request) => ["replaces", requestText(request)] as const),
    ...abandoned.map((request) => ["abandoned", requestText(request)] as const),
  ];
}

function nextText(next: PlannedRequest, { canary }: EnvironmentPlan): string {
  const { kind, deployment } = next;
  if (deployment === undefined) return `nothing, after the ${requestText(next)}`;
  if (deployment === canary) return `${deployment}, if its canary rollout succeeds`;
  return kind === "deploy" ? deployment : `${deployment}, after the ${requestText(next)}`;
}

export function planLines(plan: EnvironmentPlan | undefined): readonly string[] {
  return planRows(plan).map(([label, text]) => `  ${label.padEnd(NAME_WIDTH)}  ${text}`);
}

/** Returns the plan of a new deployment if that deployment affects other requests. */
export function deployImpactLines(plan: EnvironmentPlan | undefined): readonly string[] {
  return plan === undefined || plan.replaced.length + plan.abandoned.length === 0 ? [] : planLines(plan);
}
