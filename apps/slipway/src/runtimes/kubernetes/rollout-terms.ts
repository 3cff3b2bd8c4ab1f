import { objectsOf, type Program, type Site } from "./objects.ts";

/** The size and rollout parameters of one process, derived from a version's settings and patch. */
export interface RolloutTerms {
  readonly count: number;
  readonly autoscaler: { readonly min: number; readonly max: number } | undefined;
  readonly minReadyMs: number;
}

const known = new WeakMap<Program, RolloutTerms>();

/** Derives the terms from the objects that Slipway applies, so no request to the API server is needed. */
export function rolloutTermsOf(site: Site, program: Program): RolloutTerms {
  const terms = known.get(program) ?? read(site, program);
  known.set(program, terms);
  return terms;
}

function read(site: Site, program: Program): RolloutTerms {
  const objects = objectsOf(site, program, { reference: program.spec.image ?? "" });
  const deployment = objects.find(({ kind }) => kind === "Deployment")?.spec;
  const autoscaler = objects.find(({ kind }) => kind === "HorizontalPodAutoscaler")?.spec;
  return {
    count: numberOr(deployment?.["replicas"], 1),
    autoscaler: autoscaler && {
      min: Math.max(1, numberOr(autoscaler["minReplicas"], 1)),
      max: numberOr(autoscaler["maxReplicas"], 1),
    },
    minReadyMs: 1_000 * numberOr(deployment?.["minReadySeconds"], 0),
  };
}

/**
 * Returns the value if it is a number, and `fallback` otherwise. Invalid types need no error here, because the API server
 * rejects them with a message that the user sees.
 */
function numberOr(value: unknown, fallback: number): number {
  return typeof value === "number" ? value : fallback;
}
