/** Runs replay checks to determine whether the invocations to be moved are compatible with their target deployment. */

import type { InvocationActionResponse } from "@holdfast/protocol";

import type { EngineAccess } from "../../../runtime/index.ts";
import { checkInvocations } from "../check/compatibility-check.ts";
import { requireDeployment } from "../deployments/deployment-lookup.ts";
import type { ActionRequest, ReplayVerdicts } from "../invocations/action-request.ts";
import { requireInvocation } from "../invocations/invocation-lookup.ts";
import { performAction } from "./invocation-actions.ts";
import { resolveMoveTarget, cachedVerdict } from "./move.ts";
import { recordMoveVerdict } from "./rejected-moves.ts";

/** The maximum number of ids in one check, because the filter scans the ids for each row. */
const IDS_MAX = 1_000;

/** Computes the verdicts that a move still needs, and adds them to `verdicts`. */
export async function addMoveVerdicts(
  engine: EngineAccess,
  request: ActionRequest,
  ids: Iterable<string>,
  verdicts: ReplayVerdicts,
): Promise<void> {
  const { tables } = engine;
  const wanted: Array<{ readonly id: string; readonly deployment: string; readonly service: string }> = [];
  for (const id of ids) {
    await engine.pause();
    const row = tables.invocations.get(id);
    if (row === undefined || tables.service(row.target.service) === undefined) continue;
    const deployment = resolveMoveTarget(engine, row, request);
    if (deployment !== row.deployment && cachedVerdict(engine, row, deployment, verdicts) === undefined)
      wanted.push({ id, deployment, service: row.target.service });
  }
  for (const [deployment, some] of Map.groupBy(wanted, (each) => each.deployment)) {
    for (let at = 0; at < some.length; at += IDS_MAX) {
      const code = requireDeployment(tables, deployment);
      const services = new Map(some.slice(at, at + IDS_MAX).map(({ id, service }) => [id, service]));
      await checkInvocations(engine, code, {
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
export async function performActionById(
  engine: EngineAccess,
  input: string,
  request: ActionRequest,
): Promise<InvocationActionResponse> {
  const row = requireInvocation(engine, input);
  if (request.action !== "move") return performAction(engine, row, request);
  const verdicts: ReplayVerdicts = new Map();
  await addMoveVerdicts(engine, request, [row.id], verdicts);
  return performAction(engine, requireInvocation(engine, row.id), { ...request, verdicts });
}
