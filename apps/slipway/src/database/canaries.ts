/** Reads and writes the state of canary rollouts. */

import { endCanary, parseCanary, splitOf, type Canary } from "../model/canary.ts";
import type { EdgeCanary } from "../model/interfaces/edge.ts";
import type { Change, Reader } from "./database.ts";
import { appendEvent } from "./event-log.ts";
import { endRequests } from "./requests.ts";

export async function readCanary(reader: Reader, deployment: string): Promise<Canary | undefined> {
  const row = await reader
    .selectFrom("deployment")
    .select("canary")
    .where("id", "=", deployment)
    .executeTakeFirst();
  return parseCanary(row?.canary ?? null);
}

/** Stores the state. If `at` is given, also appends an event, which makes dashboard pages reload the deployment. */
export async function writeCanary(
  change: Change,
  deployment: string,
  canary: Canary,
  at?: number,
): Promise<void> {
  await change
    .updateTable("deployment")
    .set({ canary: JSON.stringify(canary) })
    .where("id", "=", deployment)
    .execute();
  if (at === undefined) return;
  const place = await change
    .selectFrom("deployment")
    .innerJoin("environment", "environment.id", "deployment.environmentId")
    .select(["deployment.environmentId", "environment.projectId"])
    .where("deployment.id", "=", deployment)
    .executeTakeFirstOrThrow();
  const detail = { state: canary.state, step: canary.current };
  await appendEvent(change, { at, ...place, deploymentId: deployment, kind: "canary", detail });
}

/**
 * Returns the traffic split of each environment with a canary, by environment ID. A split ends with the transaction that
 * changes the deployment's status, ends its request or replaces its baseline. Of two canaries, the newer one gets the traffic.
 */
export async function canarySplits(reader: Reader): Promise<ReadonlyMap<string, EdgeCanary>> {
  const rows = await reader
    .selectFrom("request")
    .innerJoin("deployment", "deployment.id", "request.id")
    .innerJoin("environment", "environment.id", "deployment.environmentId")
    .select(["deployment.id", "deployment.canary", "deployment.environmentId", "environment.liveId"])
    .where("request.endedAs", "is", null)
    .where("deployment.status", "=", "verifying")
    .where("deployment.canary", "is not", null)
    .orderBy("deployment.number")
    .execute();
  return new Map(
    rows.flatMap(({ id, environmentId, liveId, canary: text }) => {
      const canary = parseCanary(text);
      const split = canary?.baseline === liveId ? splitOf(id, canary) : undefined;
      return split === undefined ? [] : [[environmentId, split] as const];
    }),
  );
}

/** Returns the state of a deployment's rollout if the rollout is running. */
export async function runningCanary(reader: Reader, deployment: string): Promise<Canary | undefined> {
  const row = await reader
    .selectFrom("deployment")
    .select("canary")
    .where("id", "=", deployment)
    .where("status", "=", "verifying")
    .executeTakeFirst();
  const canary = parseCanary(row?.canary ?? null);
  return canary?.state === "running" ? canary : undefined;
}

/**
 * Takes all traffic from a running canary and prevents it from going live. The deployment's workflow then drains the canary
 * and cancels the deployment. Returns false if the rollout is not running.
 */
export async function abortCanary(
  change: Change,
  deployment: string,
  reason: string,
  at: number,
): Promise<boolean> {
  const canary = await runningCanary(change, deployment);
  if (canary === undefined) return false;
  endCanary(canary, "aborted", reason);
  await writeCanary(change, deployment, canary, at);
  await endRequests(change, [{ id: deployment }], "cancelled");
  return true;
}

/**
 * Removes the rollouts from the later requests that request `id` would yield to. A rollout can last for hours, so only another
 * canary deployment waits for it. Any other request continues, and the rollout restarts if that request replaces its baseline.
 */
export async function withoutRollouts<Row extends { readonly id: string; readonly kind: string }>(
  reader: Reader,
  id: string,
  later: readonly Row[],
): Promise<readonly Row[]> {
  if (later.every(({ kind }) => kind !== "deploy")) return later;
  const own = await readCanary(reader, id);
  if (own !== undefined && own.state !== "skipped") return later;
  const others: Row[] = [];
  for (const row of later) {
    const state = (await readCanary(reader, row.id))?.state;
    if (state !== "running" && state !== "rolled-back" && state !== "aborted") others.push(row);
  }
  return others;
}
