/** Describes what an action does to the work in flight in its environment. */
import type { EnvironmentView } from "../../../operations/views.ts";
import { requestText } from "../../../text/waiting.ts";

export type Impact = {
  /** What happens to the deployments in flight. Undefined if they are not affected. */
  readonly deployments?: keyof typeof CONSEQUENCES;
  /** The requests in flight that the action supersedes: all rollbacks, promotions, restarts and stops, or only a stop. */
  readonly supersedes?: "requests" | "stop";
  /** The deployment that the action starts. The action does not override a request for the same deployment. */
  readonly target?: string | undefined;
};

const CONSEQUENCES = {
  superseded: "The redeployment supersedes it, even if it has newer code.",
  held: "It will be held, and goes live only if you promote it.",
  released: "Without the hold, it can go live automatically.",
};

export function warningsOf(environment: EnvironmentView, impact: Impact): readonly string[] {
  const { inFlight = [], requests = [], isStopping = false, held } = environment;
  const { deployments, supersedes, target } = impact;
  const warnings: string[] = [];
  if (supersedes === "requests") {
    const others = requests.filter(({ deployment }) => deployment !== target);
    for (const request of others)
      warnings.push(
        `The ${requestText(request)} by ${request.actor} is in flight. This action supersedes it.`,
      );
  }
  if (supersedes !== undefined && isStopping)
    warnings.push("A stop is in flight. This action supersedes it.");
  if (deployments !== undefined) {
    const upTo = deployments === "released" ? (held?.upTo ?? 0) : Infinity;
    for (const { number } of inFlight.filter((each) => each.number <= upTo))
      warnings.push(`Deployment #${number} is in flight. ${CONSEQUENCES[deployments]}`);
  }
  return warnings;
}
