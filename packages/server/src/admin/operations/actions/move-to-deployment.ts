/**
 * Implements the `move` action. The journal is first checked against the target deployment's code. The move takes effect
 * only if neither the journal nor the code has changed since that check.
 */

import type { Invocation, MoveInvocationRecord } from "@holdfast/engine";
import { HoldfastError, type InvocationActionResponse, type Verdict } from "@holdfast/protocol";

import type { EngineAccess } from "../../../runtime/index.ts";
import type { ActionRequest, ReplayVerdicts } from "../invocations/action-request.ts";
import { resolveDeployment, requireDeployment } from "../registry/deployment-lookup.ts";

/** Returns the move's target deployment if the invocation is already pinned to it or would start on it. */
export function noopMoveTargetId(
  engine: EngineAccess,
  row: Readonly<Invocation>,
  request: ActionRequest,
): string | undefined {
  if (request.action !== "move" || row.status === "completed") return undefined;
  const present = row.deployment ?? engine.tables.service(row.target.service)?.deployment;
  return present === resolveMoveDeployment(engine, row, request) ? present : undefined;
}

/** Returns true if the move also resumes the invocation. It does so even if the invocation is already on the target. */
export function moveAlsoResumes(row: Readonly<Invocation>, request: ActionRequest): boolean {
  return row.status === "paused" && request.resume === true;
}

/** Returns the response if the move has nothing to do. */
export function noopMoveResponse(
  engine: EngineAccess,
  row: Readonly<Invocation>,
  request: ActionRequest,
): InvocationActionResponse | undefined {
  if (moveAlsoResumes(row, request) || noopMoveTargetId(engine, row, request) === undefined) return undefined;
  return { id: row.id, action: "move", outcome: "unchanged" };
}

export function prepareInvocationMove(
  engine: EngineAccess,
  row: Readonly<Invocation>,
  request: ActionRequest,
): { readonly record: MoveInvocationRecord; readonly reason?: string } {
  const { id, journalLength, status, target } = row;
  const deployment = resolveMoveDeployment(engine, row, request);
  const revision = requireDeployment(engine.tables, deployment).revisions[target.service] ?? 0;
  const record = {
    kind: "move",
    id,
    deployment,
    revision,
    journalLength,
    resumes: request.resume === true,
  } as const;
  // The state machine rejects these moves and reports the reason.
  if (status === "completed" || revision === 0) return { record };
  const about = { invocationId: id, deploymentId: deployment };
  if (status === "running") {
    const hint =
      "Pause it first: holdfast invocations pause <id> && holdfast invocations move <id> --on <deployment> --resume";
    throw new HoldfastError("invocation-runs-elsewhere", about, { hint });
  }
  if (deployment === row.deployment) return { record };
  const stays = status === "paused" && !record.resumes ? "; it stays paused" : "";
  const moved = { record, reason: `pinned to ${deployment}${stays}` };
  const verdict = cachedMoveVerdict(engine, row, deployment, request.verdicts);
  if (verdict?.kind === "stops")
    throw new HoldfastError("move-would-stop", { ...about, reason: verdict.reason });
  if (verdict?.kind === "goes-on") return moved;
  if (request.unchecked === true)
    return { record, reason: `pinned to ${deployment} without a compatibility check${stays}` };
  throw new HoldfastError("move-unchecked", {
    ...about,
    reason: verdict?.reason ?? "the invocation made progress during the check",
  });
}

export function resolveMoveDeployment(
  { tables }: EngineAccess,
  row: Readonly<Invocation>,
  { deployment = "latest" }: ActionRequest,
): string {
  return resolveDeployment(tables, row, deployment) ?? resolveDeployment(tables, row, "latest") ?? "";
}

/**
 * Returns the cached verdict for an invocation, or undefined if its journal or the deployment's code has changed since the
 * check.
 */
export function cachedMoveVerdict(
  { tables }: EngineAccess,
  { id, journalLength, target }: Readonly<Invocation>,
  deployment: string,
  verdicts: ReplayVerdicts | undefined,
): Verdict | undefined {
  const cached = verdicts?.get(id);
  const revision = tables.deployments.get(deployment)?.revisions[target.service];
  const holds =
    cached?.deployment === deployment &&
    cached.revision === revision &&
    cached.journalLength === journalLength;
  return holds ? cached.verdict : undefined;
}
