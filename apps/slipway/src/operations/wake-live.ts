import type { OperationDeps } from "./dependencies.ts";

/** Starts a live deployment that has stopped, unless a user has stopped it. Concurrent calls start it only once. */
export async function wakeLive(
  { database, engine, services }: OperationDeps,
  deployment: string,
  actor: string,
): Promise<void> {
  const row = await database.read
    .selectFrom("deployment")
    .innerJoin("environment", "environment.liveId", "deployment.id")
    .innerJoin("project", "project.id", "environment.projectId")
    .select(["environment.id", "deployment.statusVersion"])
    .where("deployment.id", "=", deployment)
    .where("deployment.status", "=", "stopped")
    .where("environment.isStopped", "=", 0)
    .where("project.deletionId", "is", null)
    .executeTakeFirst();
  if (row === undefined) return;
  const id = `visit:${deployment}:${row.statusVersion}`;
  const requested = { id, kind: "wake", deployment, actor } as const;
  await engine.send(services.environment.activate, row.id, requested, { idempotencyKey: id });
}
