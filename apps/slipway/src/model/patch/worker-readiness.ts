import { documentsFor, fieldsAt, itemsOf, type PatchDocument } from "../cluster-patch.ts";

/** Returns the names of the patch fields that define a worker's readiness. Workers do not inherit the web process's probes. */
export function readinessFieldsOf(
  patch: readonly PatchDocument[] | undefined,
  worker: string,
): readonly string[] {
  const documents = documentsFor(patch ?? [], "Deployment", worker);
  const containers = documents
    .filter(({ metadata }) => metadata?.name === worker)
    .flatMap(({ spec }) => [
      ...itemsOf(spec?.template?.spec?.containers),
      ...itemsOf(spec?.template?.spec?.initContainers),
    ]);
  const probes = ["startupProbe", "readinessProbe"].filter((probe) =>
    containers.some((each) => probe in each),
  );
  const seconds = documents
    .map((each) => fieldsAt(each, "spec")["minReadySeconds"])
    .findLast((each) => each !== undefined);
  return Number(seconds) > 0 ? [...probes, "minReadySeconds"] : probes;
}
