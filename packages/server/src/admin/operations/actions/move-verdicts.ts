/** Runs replay checks to determine whether the invocations to be moved are compatible with their target deployment. */

import type { Invocation, Tables } from "@holdfast/engine";
import type { InvocationActionResponse, Verdict } from "@holdfast/protocol";

import type { EngineAccess } from "../../../runtime/index.ts";
import { runCompatCheck } from "../check/compatibility-check.ts";
import type { ActionRequest, ReplayVerdicts } from "../invocations/action-request.ts";
import { requireInvocation } from "../invocations/invocation-lookup.ts";
import { requireDeployment } from "../registry/deployment-lookup.ts";
import { runCallAction } from "./invocation-actions.ts";
import { resolveMoveDeployment, cachedMoveVerdict } from "./move-to-deployment.ts";

/** The maximum number of ids in one check, because the filter scans the ids for each row. */
const IDS_MAX = 1_000;

/** Computes the verdicts that a move still needs, and adds them to `verdicts`. */
export async function addMoveVerdicts(
  engine: EngineAccess,
  request: ActionRequest,
  ids: readonly string[],
  verdicts: ReplayVerdicts,
): Promise<void> {
  await engine.suspendHeldAttempts(ids);
  const { tables } = engine;
  const unchecked: Array<{ readonly id: string; readonly deployment: string; readonly service: string }> = [];
  for (const id of ids) {
    await engine.pause();
    const row = tables.invocations.get(id);
    if (row === undefined || tables.service(row.target.service) === undefined) continue;
    const deployment = resolveMoveDeployment(engine, row, request);
    if (deployment !== row.deployment && cachedMoveVerdict(engine, row, deployment, verdicts) === undefined)
      unchecked.push({ id, deployment, service: row.target.service });
  }
  for (const [deployment, some] of Map.groupBy(unchecked, (each) => each.deployment)) {
    for (let at = 0; at < some.length; at += IDS_MAX) {
      const code = requireDeployment(tables, deployment);
      const services = new Map(some.slice(at, at + IDS_MAX).map(({ id, service }) => [id, service]));
      await runCompatCheck(engine, code, {
        filter: { ids: [...services.keys()] },
        onVerdict: ({ id, journalLength, verdict }) => {
          const revision = code.revisions[services.get(id) ?? ""] ?? 0;
          verdicts.set(id, { deployment, revision, journalLength, verdict });
          recordMoveVerdict(tables, id, deployment, verdict);
        },
      });
    }
  }
}

/** Performs the action on one invocation, identified by its id or a prefix of it. */
export async function actOnInvocationById(
  engine: EngineAccess,
  input: string,
  request: ActionRequest,
): Promise<InvocationActionResponse> {
  const row = requireInvocation(engine, input);
  if (request.action !== "move") return runCallAction(engine, row, request);
  const verdicts: ReplayVerdicts = new Map();
  await addMoveVerdicts(engine, request, [row.id], verdicts);
  return runCallAction(engine, requireInvocation(engine, row.id), { ...request, verdicts });
}

// Tracks the invocations for which a move to the current deployment was rejected, so that incidents do not suggest that move
// again. This state is not durable.

/**
 * The maximum number of tracked rejections per service. Later rejections can be dropped, because both moves and incidents
 * process the oldest invocations first.
 */
const REJECTED_MAX = 10_000;

/** `commandCounts` has each invocation's command count at the time of the verdict, by invocation id. */
type Rejected = { readonly code: string; readonly commandCounts: Map<string, number> };

/** The rejections, by service. */
const rejected = new WeakMap<Tables, Map<string, Rejected>>();

/** Returns a key that changes when the service gets a different deployment, or different code at the same address. */
function currentCodeOf(tables: Tables, service: string): string {
  const id = tables.service(service)?.deployment ?? "";
  return `${id} ${tables.deployments.get(id)?.revisions[service]}`;
}

/**
 * Records a verdict, replacing any earlier one. An unknown verdict can later become compatible, for example when the
 * invocation's current deployment is reachable again.
 */
function recordMoveVerdict(tables: Tables, id: string, deployment: string, verdict: Verdict): void {
  if (verdict.kind !== "goes-on" && verdict.cause === "unreachable") return;
  const row = tables.invocations.get(id);
  if (row === undefined || tables.service(row.target.service)?.deployment !== deployment) return;
  const { service } = row.target;
  const services = rejected.get(tables) ?? new Map<string, Rejected>();
  rejected.set(tables, services);
  const code = currentCodeOf(tables, service);
  if (services.get(service)?.code !== code) services.set(service, { code, commandCounts: new Map() });
  const counts = services.get(service)?.commandCounts;
  counts?.delete(id);
  const isRejected = verdict.kind !== "goes-on";
  if (isRejected && counts !== undefined && counts.size < REJECTED_MAX) counts.set(id, row.commandCount);
}

/**
 * Returns true if moving the invocation to the current deployment was rejected. The rejection expires when the invocation
 * records another command or the current code changes.
 */
export function wasMoveRejected(tables: Tables, { id, target, commandCount }: Readonly<Invocation>): boolean {
  const known = rejected.get(tables)?.get(target.service);
  return (
    known?.commandCounts.get(id) === commandCount && known.code === currentCodeOf(tables, target.service)
  );
}
