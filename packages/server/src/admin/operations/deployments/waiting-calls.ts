/** Finds the accepted work that is not pinned to a deployment yet, but needs one that no longer receives new calls. */

import { EVENT_POSITIONS_PER_MS, releaseHistory, type HandlerTarget, type Tables } from "@holdfast/engine";
import { type HandlerManifest, OPEN_STATUSES } from "@holdfast/protocol";

import { earlierDeployments, type EngineAccess, readDocument } from "../../../runtime/index.ts";
import { countInvocations } from "../invocations/invocation-counts.ts";
import { eachOpenEventBatch } from "../triggers/list-triggers.ts";

type Work = Pick<HandlerTarget, "service" | "handler"> & {
  readonly acceptedAt: number;
  readonly isBatch: boolean;
};

/** Returns true if calls may be replayed against the service's current release. Activations and removals run no check. */
export function allowsReplays(tables: Tables, service: string): boolean {
  const history = releaseHistory(tables, service);
  const change = history?.changes.at(-1);
  if (change === undefined || change.cause === "activation" || change.cause === "removal") return false;
  return history?.releases.find(({ number }) => number === change.release)?.checksCalls === true;
}

/** Returns the document that is stored when the service's waiting calls have been checked against its current release. */
export function checkedCallsDocument(
  tables: Tables,
  service: string,
): { readonly key: string; readonly text: string } {
  const change = releaseHistory(tables, service)?.changes.at(-1);
  const text = `${tables.service(service)?.deployment} ${change?.release} ${change?.at}`;
  return { key: `checked-calls/${service}`, text };
}

function isCheckPending(tables: Tables, service: string): boolean {
  const { key, text } = checkedCallsDocument(tables, service);
  return allowsReplays(tables, service) && readDocument(tables, key) !== text;
}

/** Returns the deployments that may drain when this partition has checked its waiting calls. */
export function deploymentsAwaitingCheck(tables: Tables): readonly string[] {
  return [...tables.services.keys()]
    .filter((service) => isCheckPending(tables, service))
    .flatMap((service) => earlierDeployments(tables, service, 0));
}

/** Counts this partition's calls and open batches by the deployment that they need. Yields to other work. */
export async function countWaitingCalls(engine: EngineAccess): Promise<ReadonlyMap<string, number>> {
  const { tables } = engine;
  const counts = new Map<string, number>();
  const add = (work: Work, count: number): void => {
    for (const id of neededDeployments(tables, work)) counts.set(id, (counts.get(id) ?? 0) + count);
  };
  // Read batches before invocations, so that a batch that starts in between is not missed.
  if (affectedServices(tables, true).size > 0) {
    for await (const { target, events } of eachOpenEventBatch(engine)) {
      const acceptedAt = Math.floor((events.at(-1)?.position ?? 0) / EVENT_POSITIONS_PER_MS);
      add({ ...target, acceptedAt, isBatch: true }, 1);
    }
  }
  for (const service of affectedServices(tables, false)) {
    const current = tables.service(service);
    await countInvocations(engine, { service, status: [...OPEN_STATUSES] }, (group, count, oldest) => {
      const { handler, deployment, status } = group;
      const isRemoved = current?.handlers.has(handler) !== true;
      // A call is briefly pinned to the current deployment before it falls back to an earlier one.
      const isFallingBack = isRemoved && status === "running" && deployment === current?.deployment;
      // The invocation of a batch is created later than its events were accepted.
      const acceptedAt = isRemoved ? 0 : oldest;
      if (deployment === "" || isFallingBack) add({ service, handler, acceptedAt, isBatch: false }, count);
    });
  }
  return counts;
}

/** Returns the services that can have such work, so that most requests read no batches or invocations. */
function affectedServices(tables: Tables, isBatch: boolean): ReadonlySet<string> {
  const affected = new Set<string>();
  const seen = new Set<string>();
  for (const row of tables.deploymentRows()) {
    for (const { name: service, handlers } of row.manifest.services) {
      for (const { name: handler, batch } of handlers) {
        if ((isBatch && batch === undefined) || seen.has(`${service}/${handler}`)) continue;
        seen.add(`${service}/${handler}`);
        if (neededDeployments(tables, { service, handler, acceptedAt: 0, isBatch }).length > 0)
          affected.add(service);
      }
    }
  }
  return affected;
}

/** Returns the deployments that may run the work instead of an active one. See `FirstAttemptReplayGate`. */
function neededDeployments(
  tables: Tables,
  { service, handler, acceptedAt, isBatch }: Work,
): readonly string[] {
  const route = tables.service(service);
  if (route === undefined) return [];
  const handlerOn = (id: string): HandlerManifest | undefined =>
    tables.deployments
      .get(id)
      ?.manifest.services.find(({ name }) => name === service)
      ?.handlers.find(({ name, batch }) => name === handler && (!isBatch || batch !== undefined));
  const earlier = (): string[] =>
    earlierDeployments(tables, service, acceptedAt).filter((id) => handlerOn(id) !== undefined);
  const current = handlerOn(route.deployment);
  if (current === undefined) return earlier().slice(0, 1);
  if (route.retiredAt !== undefined) return [route.deployment];
  if (!allowsReplays(tables, service)) return [];
  // A batch is checked only when it starts.
  if (isBatch) return earlier().filter((id) => inputSchemaText(handlerOn(id)) !== inputSchemaText(current));
  return isCheckPending(tables, service) ? earlier() : [];
}

function inputSchemaText(handler: HandlerManifest | undefined): string {
  return JSON.stringify([handler?.inputSchema, handler?.certain?.fingerprints?.input]);
}
