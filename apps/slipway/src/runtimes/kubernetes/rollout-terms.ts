import { objectsOf, type Program, type Site } from "./objects.ts";

/** What a version's settings and patch say about the size and the rollout of one of its processes. */
export interface RolloutTerms {
  readonly count: number;
  readonly autoscaler: { readonly min: number; readonly max: number } | undefined;
  readonly minReadyMs: number;
}

const known = new WeakMap<Program, RolloutTerms>();

/** Reads the objects that Slipway applies, so the terms are known without the API server. */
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

/** The API server rejects other types, and its message reaches the user. */
function numberOr(value: unknown, fallback: number): number {
  return typeof value === "number" ? value : fallback;
}
