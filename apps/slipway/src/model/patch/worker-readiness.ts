import { selectPatches, objectAt, objectItems, type PatchDocument } from "./cluster-patch.ts";

/** Returns the names of the patch fields that define a worker's readiness. Workers do not inherit the web process's probes. */
export function readinessFields(
  patch: readonly PatchDocument[] | undefined,
  worker: string,
): readonly string[] {
  const documents = selectPatches(patch ?? [], "Deployment", worker);
  const containers = documents
    .filter(({ metadata }) => metadata?.name === worker)
    .flatMap(({ spec }) => [
      ...objectItems(spec?.template?.spec?.containers),
      ...objectItems(spec?.template?.spec?.initContainers),
    ]);
  const probes = ["startupProbe", "readinessProbe"].filter((probe) =>
    containers.some((each) => probe in each),
  );
  const seconds = documents
    .map((each) => objectAt(each, "spec")["minReadySeconds"])
    .findLast((each) => each !== undefined);
  return Number(seconds) > 0 ? [...probes, "minReadySeconds"] : probes;
}
