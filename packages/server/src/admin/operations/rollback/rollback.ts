/** Routes new calls to an earlier release, and moves compatible in-flight invocations to it. */

import type { DeploymentRow, RecordBody } from "@holdfast/engine";
import { HANDLER_RULE_PREFIX, HoldfastError, type EndpointManifest, type RollBack } from "@holdfast/protocol";

import { toIso } from "../../../base/index.ts";
import { requireActiveService } from "../../../ingress/index.ts";
import { type EngineAccess, type PartitionJob, broadcastJob } from "../../../runtime/index.ts";
import type { OperatorInfo } from "../access/operator-auth.ts";
import { compareDeclarations } from "../declarations/compare-declarations.ts";
import { DeploymentPatcher } from "../deployments/deployment-updater.ts";
import { loadDeploymentUsage } from "../deployments/deployment-usage.ts";
import type { ServiceReleases } from "../history/release-health.ts";
import { countInvocations } from "../invocations/invocation-counts.ts";
import { activePauseRules } from "../limits/limit-rule-usage.ts";
import { sumBy } from "../pagination/merge-pages.ts";
import {
  requireDeployment,
  expandDeploymentId,
  requireServiceReleases,
  releaseActivationError,
} from "../registry/deployment-lookup.ts";
import { describeRoutingPlan } from "../triggers/compare.ts";
import { planRouting, withStops } from "../triggers/plan-routing.ts";
import { limitRuleRenameWarnings, triggerRenames } from "../triggers/rename-warnings.ts";
import { findFailuresSinceRelease } from "./failed-since-release.ts";
import {
  type RollbackExecutor,
  type RollbackSpec,
  PREVIEW_ROLLBACK_JOB,
  mergeRollbackVerdicts,
} from "./rollback-executor.ts";
import { chooseRollbackTarget, verifyReleaseServed } from "./rollback-target.ts";
import { remainingInvocationWarnings, buildRollbackWarnings } from "./rollback-warnings.ts";
import {
  rolledBackRelease,
  planServiceRollbacks,
  releaseReplacedAt,
  rollbackReversalSteps,
  type ServiceRollback,
} from "./service-rollbacks.ts";

type Dependencies = {
  readonly engine: EngineAccess;
  readonly deployments: DeploymentPatcher;
  readonly rollBacks: RollbackExecutor;
};

type RollbackOptions = {
  readonly service: string;
  readonly operator: OperatorInfo;
  readonly to?: string | undefined;
  readonly from?: string | undefined;
} & { readonly [Flag in "breaking" | "unchecked" | "dryRun"]?: boolean | undefined };

/** `isStopped` ends a dry run early. */
export async function runRollback(
  deps: Dependencies,
  options: RollbackOptions,
  isStopped: () => boolean,
): Promise<RollBack> {
  const started = await begin(deps, options);
  try {
    return await finish(deps, started, isStopped);
  } catch (error) {
    if (
      started.order === undefined ||
      !(error instanceof HoldfastError) ||
      error.code !== "partition-unavailable"
    )
      throw error;
    const hint =
      "The rollback has started: new calls go to the target, and in-flight invocations move when all partitions respond. Run holdfast health to find the cause, and then repeat the command to see the result.";
    throw new HoldfastError(error.code, error.details, { hint });
  }
}

async function finish(
  { engine, rollBacks }: Dependencies,
  { planned, rollbacks, code, spec, order }: Awaited<ReturnType<typeof begin>>,
  isStopped: () => boolean,
): Promise<RollBack> {
  const services = rollbacks.map(({ history }) => history.service);
  const counting = countUnstarted(engine, rollbacks, code.manifest);
  const [verdicts, notStarted] = await Promise.all([
    order === undefined
      ? broadcastJob(engine, PREVIEW_ROLLBACK_JOB, { code, wanted: spec }, isStopped).then(
          mergeRollbackVerdicts,
        )
      : rollBacks.execute(order),
    counting,
  ]);
  return {
    ...planned,
    ...verdicts,
    ...notStarted,
    warnings: [
      ...planned.warnings,
      ...(await remainingInvocationWarnings(engine, rollbacks, code.manifest)),
      ...limitRuleRenameWarnings(engine.tables, triggerRenames(planned.triggers ?? [])),
    ],
    failed: await findFailuresSinceRelease(engine, rollbacks),
    pauses: services.flatMap(
      (service) => activePauseRules(engine.tables, `${HANDLER_RULE_PREFIX}${service}/`).pauses ?? [],
    ),
  };
}

/**
 * Chooses and verifies the target. Except in a dry run, new calls are routed to the target and the rollback order is durable
 * by the time the promise resolves.
 */
async function begin({ engine, deployments, rollBacks }: Dependencies, input: RollbackOptions) {
  const { tables } = engine;
  const { dryRun = false, breaking = false, unchecked = false } = input;
  const usage = (await loadDeploymentUsage(engine, { withReleases: true })).requireComplete();
  requireActiveService(tables, input.service);
  const initial = requireServiceReleases(usage, input.service);
  const chosen = chooseRollbackTarget(tables, initial, input.to).target;
  requireUnchanged(engine, initial, chosen.info.id, input.from);
  return await deployments.change(
    () => requireDeployment(tables, chosen.info.deployment),
    async (to) => {
      const found = await verifyReleaseServed(engine, initial, chosen);
      return async () => {
        // Check again, because the history may have changed during discovery. No other deployment change can start now.
        const history = requireServiceReleases(usage, initial.service);
        requireUnchanged(engine, history, chosen.info.id, initial.current.info.id);
        const { target, why, skipped } = chooseRollbackTarget(tables, history, input.to);
        if (target.info.id !== chosen.info.id) throw contended(history);
        const rollbacks = planServiceRollbacks(usage, history, target, to);
        const code = { ...to, manifest: found };
        const record = registrationOf(code, rollbacks);
        const tried =
          record && (await engine.propose({ ...record, breaking: breaking || dryRun, dryRun: true }));
        if (tried?.ok === false) throw releaseActivationError(tried, { url: to.url });
        const only = record?.release?.services ?? [];
        const proposed = { services: found.services, deployment: to.id, only, isReturn: true };
        const routing = planRouting(tables, proposed);
        const triggers = await describeRoutingPlan(engine, routing);
        const declarations = await compareDeclarations(engine, found, only);
        const planned = {
          dryRun,
          to: { id: to.id, url: to.url, createdAt: toIso(to.createdAt) },
          releases: {
            to: target.info,
            from: rolledBackRelease(rollbacks[0]).info,
            why,
            skipped: skipped.map(({ info }) => info),
            sources: rollbacks[0].sources.map(({ info }) => info),
            isVerified:
              found.release !== undefined &&
              [target.stored.reported, target.stored.label].includes(found.release),
          },
          services: rollbacks.map((rollback) => ({
            service: rollback.history.service,
            from: rolledBackRelease(rollback).info.deployment,
            wasBack: rollback.history.current === rollback.target,
          })),
          breaks: tried?.detail?.notes ?? [],
          ...(triggers.length > 0 && { triggers }),
          ...(declarations.length > 0 && { declarations }),
          warnings: [
            ...buildRollbackWarnings(usage, rollbacks, found),
            ...declarations.map(({ warning }) => warning),
            ...triggers.flatMap(({ warning }) => warning ?? []),
          ],
          undo: rollbackReversalSteps(rollbacks),
        };
        const spec = toRollbackSpec(to.id, rollbacks, unchecked);
        const order = dryRun
          ? undefined
          : await rollBacks.begin(
              spec,
              input.operator,
              record && withStops({ ...record, breaking }, routing),
            );
        return { planned, rollbacks, code, spec, order };
      };
    },
  );
}

/**
 * Throws if the current release is not `expected`, the release or deployment that the caller saw as current. A concurrent
 * rollback to the same target is not a conflict.
 */
function requireUnchanged(
  { tables }: EngineAccess,
  history: ServiceReleases,
  target: string,
  expected: string | undefined,
): void {
  const { id, name, deployment } = history.current.info;
  if (expected === undefined || [id, name, deployment].includes(expandDeploymentId(tables, expected))) return;
  // Clients that predate the release history send the service's previous deployment.
  const isRepeated = history.isRolledBack || expected === history.previous?.info.deployment;
  if (id !== target || !isRepeated) throw contended(history);
}

function contended({ service, current: { info } }: ServiceReleases): HoldfastError {
  return new HoldfastError(
    "deployment-contended",
    { url: info.url ?? info.deployment },
    {
      hint: `Nothing was changed. New calls to ${service} now go to release ${info.name}. Review the plan again.`,
    },
  );
}

/** Builds the record that routes new calls to the target. Returns undefined if all of the services are already routed there. */
function registrationOf(
  { id, url, manifest, metadata, headers }: Readonly<DeploymentRow>,
  rollbacks: readonly [ServiceRollback, ...ServiceRollback[]],
): Extract<RecordBody, { readonly kind: "register-deployment" }> | undefined {
  const services = rollbacks.flatMap(({ history, target }) =>
    history.current === target ? [] : [history.service],
  );
  if (services.length === 0) return undefined;
  const [{ history, target }] = rollbacks;
  const intent = target.stored.number > history.current.stored.number ? "activation" : "rollback";
  const flags = { force: true, breaking: false, dryRun: false };
  return {
    kind: "register-deployment",
    id,
    url,
    manifest,
    metadata,
    headers,
    ...flags,
    release: { intent, services },
  };
}

type UnstartedCounts = { notBegun: number; delayed: number };
/** `handlers` are those of the target. Delayed calls are counted only if `createdAfter` is set. */
type Counted = {
  readonly service: string;
  readonly handlers: readonly string[];
  readonly createdAfter: number | undefined;
};

export const COUNT_UNSTARTED_JOB: PartitionJob<readonly Counted[], UnstartedCounts> = {
  job: "not-begun",
  async run(engine, services) {
    const sums = { notBegun: 0, delayed: 0 };
    for (const { service, handlers, createdAfter } of services) {
      const add = (field: keyof typeof sums, filter: Parameters<typeof countInvocations>[1]) =>
        countInvocations(engine, { service, ...filter }, ({ deployment, handler }, count) => {
          if (deployment === "" && handlers.includes(handler)) sums[field] += count;
        });
      await add("notBegun", { status: ["queued", "ready"] });
      if (createdAfter !== undefined) await add("delayed", { status: ["scheduled"], createdAfter });
    }
    return sums;
  },
};

/**
 * Counts the calls that have not started. Omits calls to handlers that the target does not have, because a separate warning
 * reports those calls.
 */
async function countUnstarted(
  engine: EngineAccess,
  rollbacks: readonly ServiceRollback[],
  target: EndpointManifest,
): Promise<Pick<RollBack, "notBegun" | "delayed">> {
  const services = rollbacks.map((rollback): Counted => {
    const { service, current } = rollback.history;
    const handlers = target.services.find(({ name }) => name === service)?.handlers ?? [];
    const createdAfter = current === rollback.target ? undefined : releaseReplacedAt(rollback) - 1;
    return { service, handlers: handlers.map(({ name }) => name), createdAfter };
  });
  const parts = await broadcastJob(engine, COUNT_UNSTARTED_JOB, services);
  return { notBegun: sumBy(parts, (part) => part.notBegun), delayed: sumBy(parts, (part) => part.delayed) };
}

function toRollbackSpec(to: string, rollbacks: readonly ServiceRollback[], unchecked: boolean): RollbackSpec {
  const sources = rollbacks.flatMap(({ history: { service }, sources: releases }) =>
    releases.map(({ info }) => ({ service, from: info.deployment })),
  );
  return { to, services: rollbacks.map(({ history }) => history.service), sources, unchecked };
}
