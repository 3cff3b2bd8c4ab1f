import { selectPatches, objectAtPath, objectsInArray, type K8sPatch } from "./kubernetes-patch.ts";

/** Returns the names of the patch fields that define a worker's readiness. Workers do not inherit the web process's probes. */
export function workerReadinessFields(
  patch: readonly K8sPatch[] | undefined,
  worker: string,
): readonly string[] {
  const documents = selectPatches(patch ?? [], "Deployment", worker);
  const containers = documents
    .filter(({ metadata }) => metadata?.name === worker)
    .flatMap(({ spec }) => [
      ...objectsInArray(spec?.template?.spec?.containers),
      ...objectsInArray(spec?.template?.spec?.initContainers),
    ]);
  const probes = ["startupProbe", "readinessProbe"].filter((probe) =>
    containers.some((each) => probe in each),
  );
  const seconds = documents
    .map((each) => objectAtPath(each, "spec")["minReadySeconds"])
    .findLast((each) => each !== undefined);
  return Number(seconds) > 0 ? [...probes, "minReadySeconds"] : probes;
}
