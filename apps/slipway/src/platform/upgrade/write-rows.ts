import type { Insertable } from "kysely";

import type { DbTransaction } from "../../database/database.ts";
import { addProjectEvent } from "../../database/event-log.ts";
import { insertRow } from "../../database/queries.ts";
import type { DeploymentDbTable } from "../../database/tables.ts";
import type { DeploymentStatus } from "../../model/deployment-status.ts";
import { PRODUCTION } from "../../model/environment-names.ts";
import type { DeployFailureCode } from "../../model/failure-codes.ts";
import type { BuildResult } from "../../model/interfaces/builder.ts";
import type { DirTreeRef } from "../../model/interfaces/file-tree-store.ts";
import { createRunPlan } from "../../model/run-plan.ts";
import { newId } from "../../operations/deploy-destinations.ts";
import type {
  LegacySlipwayState,
  LegacyDeployment,
  LegacyDomain,
  LegacyTrafficSwitch,
} from "./legacy-state.ts";
import type { LegacyStep } from "./legacy-step-log.ts";

/** How long the old version kept a replaced or failed deployment. */
const REMOVAL_DELAY_MS = 3 * 24 * 3_600_000;
/**
 * A deployment whose removal is overdue is kept for this long after the upgrade, so that a rollback to it does not race with
 * its removal.
 */
const OVERDUE_DELAY_MS = 3_600_000;
const ACTOR = "local";

/** An old deployment, with the information found outside the engine. */
export interface LegacyDeploymentDetail extends LegacyDeployment {
  readonly steps: readonly LegacyStep[];
  readonly built?: BuildResult;
  /** The source archive, if it had been created. */
  readonly tree?: DirTreeRef;
  /** The application's directory within the source. Set if the source archive had not been created yet. */
  readonly folder?: string;
}

export interface LegacyUpgradeInput {
  readonly old: LegacySlipwayState;
  readonly deployments: readonly LegacyDeploymentDetail[];
  /** Returns an application's name under the current naming rules. */
  readonly nameOf: (deployment: LegacyDeployment) => string;
  readonly regions: readonly string[];
  readonly at: number;
}

/**
 * Writes the rows as if the current version had deployed everything. Each application becomes a project with a production
 * environment.
 */
export async function writeUpgradedRows(change: DbTransaction, parts: LegacyUpgradeInput): Promise<void> {
  for (const host of new Set(parts.deployments.map((deployment) => deployment.host)))
    await writeProject(change, parts, host);
}

async function writeProject(change: DbTransaction, parts: LegacyUpgradeInput, host: string): Promise<void> {
  const { old, at } = parts;
  const own = parts.deployments.filter((deployment) => deployment.host === host);
  const [first] = own;
  const domain = old.domains.get(host);
  if (first === undefined || domain === undefined) return;
  const live = own.find(({ deployment }) => deployment === domain.live);
  const latest = live ?? own.at(-1) ?? first;
  const projectId = newId("project");
  const environmentId = newId("env");
  const { app, createdAt } = first;
  await insertRow(change, "project", {
    id: projectId,
    name: parts.nameOf(latest),
    // If two applications had the same name, the second took over the first one's host name. Keep only the most recent
    // directory as the origin. A deployment from the other directory is then rejected until the user chooses another name.
    origins: JSON.stringify([latest.directory]),
    createdAt,
  });
  await insertRow(change, "environment", {
    id: environmentId,
    projectId,
    name: PRODUCTION,
    label: app,
    liveId: live?.deployment ?? null,
    routeVersion: domain.version,
    latestNumber: Math.max(old.counters[app] ?? 0, ...own.map(({ number }) => number)),
    ...holdColumns(domain, live),
    createdAt,
  });
  for (const deployment of own) {
    await insertRow(change, "deployment", deploymentRow(parts, environmentId, domain, deployment));
    await writeSteps(change, deployment);
    const { deployment: deploymentId, number } = deployment;
    const to = toStatus(domain, deployment);
    const detail = { from: null, to, number, trigger: "upgrade", actor: ACTOR };
    await addProjectEvent(change, { at, projectId, environmentId, deploymentId, kind: "status", detail });
  }
  for (const made of domain.history) await writeSwitch(change, environmentId, made);
}

/**
 * Returns the environment's rollback hold columns. If the environment was rolled back, the hold prevents its existing
 * deployments from going live automatically.
 */
function holdColumns({ newest, history }: LegacyDomain, live: LegacyDeploymentDetail | undefined) {
  const isHeld = live !== undefined && live.number < newest;
  return isHeld
    ? { heldUpTo: newest, heldBy: ACTOR, heldReason: null, heldAt: history.at(-1)?.at ?? live.createdAt }
    : { heldUpTo: null, heldBy: null, heldReason: null, heldAt: null };
}

function toStatus(
  domain: LegacyDomain,
  { deployment, status, tree }: LegacyDeploymentDetail,
): DeploymentStatus {
  // A deployment that received traffic before its final check counts as live.
  if (domain.live === deployment) return "ready";
  if (status === "open") return tree === undefined ? "awaiting_upload" : "queued";
  return status === "live" ? "stopped" : status;
}

function deploymentRow(
  { regions, at }: LegacyUpgradeInput,
  environmentId: string,
  domain: LegacyDomain,
  known: LegacyDeploymentDetail,
): Insertable<DeploymentDbTable> {
  const { deployment: id, number, createdAt, directory, folder, tree, built, reason = null } = known;
  const status = toStatus(domain, known);
  const plan =
    built === undefined || status === "queued"
      ? undefined
      : createRunPlan(
          built,
          regions.map((name) => ({ name })),
        );
  const wasLive = status === "ready" || status === "stopped";
  const replacedAt = domain.history.findLast(({ from }) => from === id)?.at;
  const lastAt = known.steps.at(-1)?.endedAt ?? known.steps.at(-1)?.begunAt ?? createdAt;
  const isInFlight = status === "queued" || status === "awaiting_upload";
  return {
    id,
    environmentId,
    number,
    status,
    source: JSON.stringify({ kind: "directory", directory, ...(folder === undefined ? {} : { folder }) }),
    sourceDigest: known.source ?? tree?.digest ?? null,
    plan: plan === undefined ? null : JSON.stringify(plan),
    instances: plan === undefined ? 0 : plan.regions.length * plan.settings.instances,
    variables: "",
    failureCode: failureCode(known),
    failureMessage: reason,
    trigger: "command",
    actor: ACTOR,
    createdAt,
    endedAt: isInFlight ? null : lastAt,
    liveAt: wasLive ? (domain.history.findLast(({ to }) => to === id)?.at ?? lastAt) : null,
    removeAt:
      status === "ready" || isInFlight
        ? null
        : Math.max((replacedAt ?? lastAt) + REMOVAL_DELAY_MS, at + OVERDUE_DELAY_MS),
  };
}

/** Derives a failure code from the last failed step, because the old version stored only the message. */
function failureCode({ status, steps }: LegacyDeploymentDetail): DeployFailureCode | null {
  if (status === "superseded") return "superseded_by_newer";
  if (status !== "failed") return null;
  const failed = steps.findLast((step) => step.status === "failed")?.name ?? "";
  if (failed === "upload") return "source_not_found";
  if (failed === "build") return "build_command_failed";
  if (failed === "visit") return "smoke_failed";
  return failed.startsWith("healthy") ? "region_unhealthy" : "internal";
}

async function writeSteps(
  change: DbTransaction,
  { deployment: deploymentId, steps }: LegacyDeploymentDetail,
): Promise<void> {
  for (const { key: stepKey, result, ...step } of steps) {
    const row = { ...step, deploymentId, stepKey, result: JSON.stringify(result) ?? null };
    await insertRow(change, "step", row);
  }
}

async function writeSwitch(
  change: DbTransaction,
  environmentId: string,
  made: LegacyTrafficSwitch,
): Promise<void> {
  const { version: routeVersion, kind, from, to, at } = made;
  if (to === undefined) return; // The only deployment had failed, so the host name had no target.
  const reason = kind === "undo" ? `${from} had failed.` : null;
  await insertRow(change, "activation", {
    id: `${environmentId}:${routeVersion}`,
    environmentId,
    routeVersion,
    kind: kind === "deploy" ? "deploy" : "rollback",
    outcome: "switch",
    fromId: from ?? null,
    toId: to,
    actor: ACTOR,
    reason,
    at,
  });
}
