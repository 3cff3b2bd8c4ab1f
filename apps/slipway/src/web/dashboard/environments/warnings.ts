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
  held: "It will be held, and goes live only if you promote it. If this action fails or is cancelled, no hold applies.",
  resumed: "After the cancellation, it can go live automatically.",
  released: "Without the hold, it can go live automatically.",
};

const OVERRULED = "An earlier stop or promotion holds it, so it goes live only if you promote it.";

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
    for (const { number, isOverruled = false } of inFlight) {
      const isHeld = number <= (held?.upTo ?? 0);
      const isAffected =
        deployments === "released" ? isHeld : deployments !== "resumed" || !(isHeld || isOverruled);
      const consequence = isOverruled && deployments !== "superseded" ? OVERRULED : CONSEQUENCES[deployments];
      if (isAffected) warnings.push(`Deployment #${number} is in flight. ${consequence}`);
    }
  }
  return warnings;
}
