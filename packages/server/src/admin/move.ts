/** The action `move`: the code of the other deployment judges the journal first, and the record holds only for what it has judged. */

import type { Invocation, MoveRecord } from "@holdfast/engine";
import { HoldfastError, type InvocationActionResponse, type Verdict } from "@holdfast/protocol";

import type { EngineAccess } from "../engine/engine-access.ts";
import type { ActionRequest, Verdicts } from "./action-request.ts";
import { checkInvocations } from "./check.ts";
import { deploymentFor, requireDeployment } from "./deployment-lookup.ts";

/** Most ids in one check: a filter looks through them for each row. */
const IDS_MAX = 1_000;

/** Adds the verdicts that a move needs and does not have yet. */
export async function judgeMoves(
  engine: EngineAccess,
  request: ActionRequest,
  ids: Iterable<string>,
  verdicts: Verdicts,
): Promise<void> {
  const { tables } = engine;
  const wanted: Array<{ readonly id: string; readonly deployment: string; readonly service: string }> = [];
  for (const id of ids) {
    await engine.pause();
    const row = tables.invocations.get(id);
    if (row === undefined || tables.service(row.target.service) === undefined) continue;
    const deployment = targetOf(engine, row, request);
    if (deployment !== row.deployment && verdictFor(engine, row, deployment, verdicts) === undefined)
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
        },
      });
    }
  }
}

/** The answer if it is there already, or would begin there. */
export function movedBefore(
  engine: EngineAccess,
  row: Readonly<Invocation>,
  request: ActionRequest,
): InvocationActionResponse | undefined {
  if (request.action !== "move" || row.status === "completed") return undefined;
  if (row.status === "paused" && request.resume === true) return undefined;
  const present = row.deployment ?? engine.tables.service(row.target.service)?.deployment;
  return present === targetOf(engine, row, request)
    ? { id: row.id, action: "move", outcome: "unchanged" }
    : undefined;
}

export function prepareMove(
  engine: EngineAccess,
  row: Readonly<Invocation>,
  request: ActionRequest,
): { readonly record: MoveRecord; readonly reason?: string } {
  const { id, journalLength, status, target } = row;
  const deployment = targetOf(engine, row, request);
  const revision = requireDeployment(engine.tables, deployment).revisions[target.service] ?? 0;
  const record = {
    kind: "move",
    id,
    deployment,
    revision,
    journalLength,
    resumes: request.resume === true,
  } as const;
  // The fold says why these cannot be moved.
  if (status === "completed" || revision === 0) return { record };
  const about = { invocationId: id, deploymentId: deployment };
  if (status === "running") {
    const hint =
      "Pause it first: holdfast invocations pause <id> && holdfast invocations move <id> --on <deployment> --resume";
    throw new HoldfastError("invocation-runs-elsewhere", about, { hint });
  }
  const stays = status === "paused" && !record.resumes ? "; it stays paused" : "";
  const moved = { record, reason: `bound to ${deployment}${stays}` };
  if (deployment === row.deployment) return moved;
  const verdict = verdictFor(engine, row, deployment, request.verdicts);
  if (verdict?.kind === "goes-on") return moved;
  if (verdict?.kind === "stops")
    throw new HoldfastError("move-would-stop", { ...about, reason: verdict.reason });
  if (request.unchecked === true) return { record, reason: `bound to ${deployment} without a check${stays}` };
  throw new HoldfastError("move-unchecked", { ...about, reason: verdict?.reason ?? "it went on meanwhile" });
}

function targetOf(
  { tables }: EngineAccess,
  row: Readonly<Invocation>,
  { deployment = "latest" }: ActionRequest,
): string {
  return deploymentFor(tables, row, deployment) ?? deploymentFor(tables, row, "latest") ?? "";
}

/** Undefined if the journal or the code has changed since. */
function verdictFor(
  { tables }: EngineAccess,
  { id, journalLength, target }: Readonly<Invocation>,
  deployment: string,
  verdicts: Verdicts | undefined,
): Verdict | undefined {
  const judged = verdicts?.get(id);
  const revision = tables.deployments.get(deployment)?.revisions[target.service];
  const holds =
    judged?.deployment === deployment &&
    judged.revision === revision &&
    judged.journalLength === journalLength;
  return holds ? judged.verdict : undefined;
}
