import type { Selectable } from "kysely";

import type { EnvironmentRequestRow } from "../database/environment-state.ts";
import { readLinkMatcher } from "../database/project-links.ts";
import { deploymentsWithEnvironment, deploymentsWithProject } from "../database/queries.ts";
import { projectRevisionDigest, environmentRevisionDigest } from "../database/revision-digests.ts";
import type { TrafficSwitchTable, DeploymentDbTable } from "../database/tables.ts";
import { canRollBackTo, allowedDeploymentActions, type DeploymentAction } from "../model/allowed-actions.ts";
import { diffDeployments, type DeploymentDifference, type VersionToDiff } from "../model/deployment-diff.ts";
import { isProjectDeployment } from "../model/deployment-id.ts";
import { sourceWarnings, type DeploymentSource } from "../model/deployment-source.ts";
import { DEPLOYING_STATUSES, type DeploymentStatus } from "../model/deployment-status.ts";
import { plannedLiveVersion } from "../model/environment-plan.ts";
import type { DeploymentFailure, RollbackHold } from "../model/environment-state.ts";
import { DEPLOY_FAILURES, type DeployFailureCode, type DeployFailureKind } from "../model/failure-codes.ts";
import type { GitConnectionView, PullRequestView } from "../model/git-connection.ts";
import type { AppInstance, InstanceFailure, WorkerReadiness } from "../model/interfaces/region.ts";
import { workerReadinessFields } from "../model/patch/worker-readiness.ts";
import { projectUrlVariable } from "../model/project-links.ts";
import { environmentHosts, appPublicHost } from "../model/public-hosts.ts";
import { parseRunPlan, type RunPlan } from "../model/run-plan.ts";
import type { ScheduledCommandView } from "../model/schedules/schedule-view.ts";
import { isInTokenScope, type ProjectScope } from "../model/token-scope.ts";
import { shouldDeploymentRun, unexpectedStopText } from "../model/unexpected-stop.ts";
import type { AppWorker } from "../model/workers.ts";
import { decryptVariables } from "../workflows/desired-state.ts";
import { readBranchFolder, readDeployedBranches, type DeployedBranch } from "./branches.ts";
import { canaryView, type CanaryReport } from "./canary-view.ts";
import { type OperationDeps, unknownDeploymentError } from "./dependencies.ts";
import { findExistingEnvironment, type EnvironmentRef } from "./deploy-destinations.ts";
import { readDeployActionInfo, readTrafficSwitchHistory, listRollbackTargets } from "./deployment-history.ts";
import { deploymentRegionReport } from "./deployment-region-report.ts";
import {
  blockingEnvironmentRequest,
  type EnvironmentPendingWork,
  readEnvironmentActivityView,
  readInFlightEnvironmentRequests,
  type EnvironmentRequestView,
} from "./environment-request-views.ts";
import { readGitConnectionViews, readPullRequestViews } from "./git/connection-view.ts";
import { readOutdatedBuildVariables, type OutdatedBuildVariables } from "./outdated-build-variables.ts";
import { readOutdatedVariables, type OutdatedVariables } from "./outdated-variables.ts";
import { readDeploymentLinks, type DeploymentLinks } from "./project-links.ts";
import { readScheduleLog, readScheduleViews } from "./schedules/schedule-views.ts";
import { findWorkflowProblem, type BlockedDeployWorkflowInfo } from "./workflow-problem.ts";

export interface ProjectView {
  readonly id: string;
  readonly name: string;
  readonly createdAt: number;
  readonly environments: readonly EnvironmentView[];
  readonly git?: GitConnectionView;
  /** Identifies the state of all environments. Pass it as `ifRevision` to make a deletion conditional on that state. */
  readonly revision: string;
  /** Set if the project is offline and scheduled for deletion. It is deleted at `dueAt` unless it is restored. */
  readonly deletion?: { readonly dueAt: number; readonly actor: string; readonly reason?: string };
}

/** `outdatedVariables` and `links` refer to the live version. */
export interface EnvironmentView extends EnvironmentPendingWork, OutdatedVariables, DeploymentLinks {
  readonly id: string;
  readonly name: string;
  /** The branch, tag or `--env` value for which the environment was created. */
  readonly createdFor?: string;
  readonly pullRequest?: PullRequestView;
  /** The host names that route to the environment. The first is the one that Slipway assigned. */
  readonly hosts: readonly string[];
  /** Identifies the state that this view shows. Pass it as `ifRevision` to make an action conditional on that state. */
  readonly revision: string;
  readonly live?: string;
  readonly liveNumber?: number;
  /** The time at which the live deployment started receiving traffic. */
  readonly liveSince?: number;
  readonly instances: {
    readonly all: number;
    readonly healthy: number;
    /** The web process's problem, if any. Otherwise, a worker's problem. */
    readonly trouble?: InstanceFailure;
  };
  /** The live deployment's regions that are no longer configured. */
  readonly missingRegions?: readonly string[];
  /** The live deployment's workers that Slipway cannot run, because the deployment's first region is missing. */
  readonly unavailableWorkers?: readonly string[];
  /** True if the live deployment is stopped although it should be running. */
  readonly isStoppedUnexpectedly?: true;
  /** The notes of the live deployment. See `DeploymentDetail`. */
  readonly notes?: readonly string[];
  /** Set while the environment has files that were set aside. Says where they are. */
  readonly filesWarning?: string;
  /** Describes the submodules and Git LFS files that the live deployment lacks. */
  readonly sourceWarnings?: readonly string[];
  /** The newest deployment, regardless of its outcome. */
  readonly latest?: DeploymentView;
  readonly isStopped: boolean;
  /** Present until restored data is activated. Nothing runs meanwhile. */
  readonly isPassive?: true;
  /**
   * The ID of the deployment that is replacing the live one. The live deployment has already been stopped, because both use
   * the same files. HTTP requests are held until the new deployment is ready.
   */
  readonly awaited?: string;
  /** The scheduled commands of the live version, and removed ones that are still running. */
  readonly schedules?: readonly ScheduledCommandView[];
  /** The rollout that currently receives a share of the traffic. */
  readonly canary?: CanaryReport;
  /** Set after a rollback. Deployments up to this number do not go live automatically. */
  readonly held?: Omit<RollbackHold, "reason"> & { readonly reason?: string };
}

/** Only the details of a deployment and the rollback targets have `outdatedVariables`. */
export interface DeploymentView extends OutdatedVariables {
  readonly id: string;
  readonly project: string;
  readonly environment: string;
  readonly environmentId: string;
  readonly number: number;
  readonly status: DeploymentStatus;
  readonly isLive: boolean;
  /** True if the deployment was live earlier, and a rollback can make it live again. */
  readonly canRollBackTo: boolean;
  /**
   * The successor's ID, if this deployment is live but was stopped so that the successor can start. HTTP requests are held
   * until the successor is ready.
   */
  readonly awaited?: string;
  /** True if the deployment should be running but none of its instances responds. */
  readonly isDown?: true;
  /** The problem, if the deployment is running but not working. */
  readonly unwell?: InstanceFailure;
  /** A host name that routes directly to this deployment while it is running. */
  readonly host: string;
  readonly source: DeploymentSource;
  readonly sourceDigest?: string;
  readonly trigger: string;
  readonly actor: string;
  /** The creation time. All times in these views are in epoch milliseconds. */
  readonly createdAt: number;
  readonly endedAt?: number;
  readonly liveAt?: number;
  /** The time at which the deployment will be deleted, unless it goes live again first. */
  readonly removeAt?: number;
  readonly supersededBy?: string;
  readonly failure?: DeployFailureInfo;
  /** The progress and evidence of the canary rollout. It remains after the rollout has ended. */
  readonly canary?: CanaryReport;
  /** The 1-based position among the waiting builds. */
  readonly queuePlace?: number;
  /** The deployments whose running builds block this one. */
  readonly queuedBehind?: readonly string[];
  /** The other request that the deployment is waiting for, and the reason. */
  readonly waitsFor?: EnvironmentRequestView & { readonly for: "result" | "release" };
}

export type DeployFailureInfo = Required<DeployFailureKind & DeploymentFailure>;

export type RegionInstance = AppInstance & { readonly region: string };

export interface DeploymentDetail extends DeploymentView, OutdatedBuildVariables, DeploymentLinks {
  readonly actions: readonly DeploymentAction[];
  readonly steps: readonly DeployStepView[];
  /** The image name with its digest, if the deployment runs as an image. A name without a host is in Slipway's own registry. */
  readonly image?: string;
  readonly instances: readonly RegionInstance[];
  /** The workers, if any. They have instances only while the deployment is live. */
  readonly workers?: readonly (Pick<AppWorker, "name" | "count"> & {
    readonly instances: readonly RegionInstance[];
    /** Set while the worker runs in a cluster, if the patch defines its readiness. */
    readonly readiness?: WorkerReadiness;
  })[];
  readonly regions: readonly string[];
  /**
   * Status notes from the regions, as complete sentences. They describe what the deployment is waiting for, any changes
   * made to it outside Slipway, and any of its regions that are no longer configured.
   */
  readonly notes?: readonly string[];
  readonly filesWarning?: string;
  /** The differences from the live deployment. Undefined if this deployment is live or nothing is live. */
  readonly againstLive?: readonly DeploymentDifference[];
  /**
   * If the application was renamed, the project that this directory was previously deployed to. Set only if that project
   * still serves traffic and no earlier deployment of the new project has gone live.
   */
  readonly earlierProject?: string;
  readonly trouble?: BlockedDeployWorkflowInfo;
}

export interface DeployStepView {
  readonly name: string;
  readonly attempt: number;
  readonly status: "begun" | "done" | "failed";
  readonly begunAt: number;
  readonly endedAt?: number;
  readonly note?: string;
}

/** A switch of an environment's traffic. */
export type TrafficSwitchView = Selectable<TrafficSwitchTable> & {
  /** The numbers of the two deployments, unless they have been deleted. */
  readonly fromNumber?: number;
  readonly toNumber?: number;
};

export interface DeploymentFilter {
  readonly environmentId?: string;
  /** The project and environment, by name. */
  readonly project?: string;
  readonly environment?: string;
  readonly status?: readonly DeploymentStatus[];
  /** Selects deployments created before this time, for pagination. */
  readonly before?: number;
  readonly limit?: number;
}

const LIMIT = 50;

export class SlipwayViewReader {
  readonly #deps: OperationDeps;
  readonly #scope: ProjectScope;

  constructor(deps: OperationDeps, scope?: ProjectScope) {
    this.#deps = deps;
    this.#scope = scope;
  }

  /** Returns views that hide the projects outside the scope. */
  within(scope: ProjectScope): SlipwayViewReader {
    return new SlipwayViewReader(this.#deps, scope);
  }

  async requireDeployment(id: string): Promise<void> {
    const row = await this.#deployments().where("deployment.id", "=", id).executeTakeFirst();
    if (row === undefined) throw unknownDeploymentError(id);
  }

  /** Returns an environment and its host name. By default, selects the production environment of the only project. */
  async place(project?: string, environment?: string): Promise<EnvironmentRef & { readonly host: string }> {
    const { database, publicDomains } = this.#deps;
    const target = await findExistingEnvironment(database.read, project, environment, this.#scope);
    const domains = await database.read.selectFrom("domain").selectAll().execute();
    const [host] = environmentHosts(
      { id: target.environmentId, label: target.label },
      publicDomains,
      domains,
    );
    return { ...target, host };
  }

  branches(project: string): Promise<ReadonlyMap<string, DeployedBranch>> {
    return readDeployedBranches(this.#deps.database.read, project);
  }

  branchFolder(project: string, branch: DeployedBranch | undefined): Promise<string | undefined> {
    return readBranchFolder(this.#deps.database.read, project, branch);
  }

  async projects(): Promise<readonly ProjectView[]> {
    const { read } = this.#deps.database;
    const projects = await read
      .selectFrom("project")
      .leftJoin("deletion", "deletion.id", "project.deletionId")
      .select(["project.id", "project.name", "project.createdAt"])
      .select(["deletion.dueAt", "deletion.actor", "deletion.reason"])
      .orderBy("project.name")
      .execute();
    const environments = await this.#environments();
    const connections = await readGitConnectionViews(this.#deps);
    const pullRequests = await readPullRequestViews(read, connections.keys());
    const visible = projects.filter(({ name }) => isInTokenScope(this.#scope, name));
    return visible.map(({ id, name, createdAt, dueAt, actor, reason }) => {
      const own = environments
        .filter(({ projectId }) => projectId === id)
        .map(({ view }) => ({ ...view, ...optional("pullRequest", pullRequests.get(view.id)) }));
      return {
        id,
        name,
        createdAt,
        environments: own,
        ...optional("git", connections.get(id)),
        revision: projectRevisionDigest(own.map(({ revision }) => revision)),
        ...(dueAt === null ? {} : { deletion: { dueAt, actor: actor ?? "", ...optional("reason", reason) } }),
      };
    });
  }

  async #environments(): Promise<readonly { readonly projectId: string; readonly view: EnvironmentView }[]> {
    const { database, publicDomains } = this.#deps;
    const rows = await database.read.selectFrom("environment").selectAll().orderBy("createdAt").execute();
    const domains = await database.read.selectFrom("domain").selectAll().orderBy("host").execute();
    const deployments = await this.#deployments()
      .where((where) =>
        where.or([
          where("deployment.id", "=", where.ref("environment.liveId")),
          where("deployment.number", "=", where.ref("environment.latestNumber")),
          where("deployment.status", "in", DEPLOYING_STATUSES),
          where("deployment.id", "in", where.selectFrom("request").select("request.deploymentId")),
          where("deployment.status", "=", "stopped").and("deployment.failureCode", "is not", null),
        ]),
      )
      .orderBy("deployment.number")
      .execute();
    const byEnvironment = Map.groupBy(deployments, ({ environmentId }) => environmentId);
    const requests = await readInFlightEnvironmentRequests(database.read);
    const outdated = await readOutdatedVariables(this.#deps, deployments);
    const links = await readDeploymentLinks(this.#deps, deployments, this.#scope);
    const schedules = await readScheduleViews(this.#deps);
    const views = rows.map(async (row) => {
      const relevant = byEnvironment.get(row.id) ?? [];
      const live = relevant.find(({ id }) => id === row.liveId);
      const latest = relevant.find(({ number }) => number === row.latestNumber);
      const { heldUpTo: upTo, heldBy, heldAt, heldReason } = row;
      const held = {
        upTo: upTo ?? 0,
        actor: heldBy ?? "",
        at: heldAt ?? 0,
        ...optional("reason", heldReason),
      };
      const canary = relevant
        .map((each) => canaryView(each, this.#deps.clock.now(), this.#deps.regions))
        .findLast((each) => each !== undefined && each.actions.length > 0);
      const activity = await readEnvironmentActivityView(
        database.read,
        row,
        relevant,
        requests.get(row.id) ?? [],
      );
      const view = {
        id: row.id,
        name: row.name,
        ...optional("createdFor", row.branch ?? row.givenName),
        hosts: environmentHosts(row, publicDomains, domains),
        revision: environmentRevisionDigest(row, live?.liveAt ?? null, requests.get(row.id) ?? []),
        isStopped: row.isStopped === 1,
        ...optional("isPassive", this.#deps.isPassive),
        instances: this.#instanceSummary(live?.id),
        ...(live && this.#regionReport(live, requests)),
        ...(live && sourceWarningsView(live)),
        ...optional("live", row.liveId),
        ...optional("awaited", row.replacingId),
        ...optional("liveNumber", live?.number),
        ...activity,
        plan: { ...activity.plan, ...outdated.get(plannedLiveVersion(activity.plan) ?? "") },
        ...outdated.get(row.liveId ?? ""),
        ...links.get(row.liveId ?? ""),
        ...optional("liveSince", live?.liveAt),
        ...(latest === undefined ? {} : { latest: this.#view(latest) }),
        ...optional("schedules", schedules.get(row.id)),
        ...(canary && { canary }),
        ...(upTo === null ? {} : { held }),
      };
      return { projectId: row.projectId, view };
    });
    return Promise.all(views);
  }

  /** Adds an unexpected stop to the regions' report. A request in flight is about to start, replace or stop the deployment. */
  #regionReport(
    row: DeploymentRow,
    requests: ReadonlyMap<string, readonly EnvironmentRequestRow[]> | undefined,
  ) {
    const report = deploymentRegionReport(this.#deps.regions, row);
    if (row.status !== "stopped" || !shouldDeploymentRun(row) || requests?.has(row.environmentId) === true)
      return report;
    const notes = [...(report.notes ?? []), `${unexpectedStopText(row.id)}.`];
    return { ...report, notes, isStoppedUnexpectedly: true as const };
  }

  #instanceSummary(deployment: string | undefined): EnvironmentView["instances"] {
    const all = this.#listInstances(deployment);
    const instances = all.filter(({ worker }) => worker === undefined);
    const healthy = instances.filter(({ status }) => status === "healthy").length;
    const problems = instances.flatMap(({ trouble }) => trouble ?? []);
    // An instance that fails to start does not affect traffic as long as another one responds.
    const ofWorker = all.find((each) => each.worker !== undefined && each.trouble !== undefined)?.trouble;
    const problem = problems.find(({ kind }) => kind === "end") ?? (healthy === 0 ? problems[0] : ofWorker);
    return { all: instances.length, healthy, ...(problem && { trouble: problem }) };
  }

  #listInstances(deployment: string | undefined): readonly RegionInstance[] {
    return this.#deps.regions.flatMap((region) =>
      region
        .list()
        .filter((instance) => instance.deployment === deployment)
        .map((instance) => ({ ...instance, region: region.name })),
    );
  }

  /** Returns deployments, newest first. */
  async deployments(filter: DeploymentFilter = {}): Promise<readonly DeploymentView[]> {
    let query = this.#deployments()
      .orderBy("deployment.createdAt", "desc")
      .orderBy("deployment.number", "desc");
    if (filter.environmentId !== undefined)
      query = query.where("deployment.environmentId", "=", filter.environmentId);
    if (filter.project !== undefined) query = query.where("project.name", "=", filter.project);
    if (filter.environment !== undefined) query = query.where("environment.name", "=", filter.environment);
    if (filter.status !== undefined) query = query.where("deployment.status", "in", filter.status);
    if (filter.before !== undefined) query = query.where("deployment.createdAt", "<", filter.before);
    const views: DeploymentView[] = [];
    for (const row of await query.limit(filter.limit ?? LIMIT).execute()) {
      const blocker =
        row.status === "building"
          ? await blockingEnvironmentRequest(this.#deps, row.environmentId, row.id)
          : undefined;
      views.push({ ...this.#view(row), ...optional("waitsFor", blocker) });
    }
    return views;
  }

  async deployment(id: string): Promise<DeploymentDetail | undefined> {
    const { database, engine } = this.#deps;
    const row = await this.#deployments().where("deployment.id", "=", id).executeTakeFirst();
    const info = await readDeployActionInfo(database.read, id);
    if (row === undefined || info === undefined) return undefined;
    const steps = await database.read
      .selectFrom("step")
      .select(["name", "attempt", "status", "begunAt", "endedAt", "note", "result"])
      .where("deploymentId", "=", id)
      .orderBy("begunAt")
      .orderBy("name")
      .orderBy("attempt")
      .execute();
    const problem = findWorkflowProblem(engine.describe(row.invocationId ?? ""), steps);
    const againstLive = await this.#diffWithLive(row);
    const earlierProject = await this.#earlierProject(row);
    const plan = parseRunPlan(row.plan);
    const instances = this.#listInstances(id);
    const requests =
      row.status === "stopped" ? await readInFlightEnvironmentRequests(database.read) : undefined;
    const { notes, filesWarning } = this.#regionReport(row, requests);
    const workers = plan?.workers?.map(({ name, count }) => ({
      name,
      count,
      instances: instances.filter(({ worker }) => worker === name),
      ...optional("readiness", count === 0 ? null : this.#readiness(row, plan, name)),
    }));
    return {
      ...this.#view(row),
      ...(await readOutdatedVariables(this.#deps, [row])).get(id),
      ...(await readOutdatedBuildVariables(this.#deps, row)),
      ...(await readDeploymentLinks(this.#deps, [row], this.#scope)).get(id),
      actions: allowedDeploymentActions(info),
      steps: steps.map(({ endedAt, note, result: _result, ...step }) => ({
        ...step,
        ...optional("endedAt", endedAt),
        ...optional("note", note === "" ? null : note),
      })),
      regions: plan?.regions ?? [],
      ...(notes && { notes }),
      ...optional("filesWarning", filesWarning),
      ...optional("image", plan?.image),
      instances: instances.filter(({ worker }) => worker === undefined),
      ...(workers === undefined ? {} : { workers }),
      ...(againstLive === undefined ? {} : { againstLive }),
      ...(earlierProject === undefined ? {} : { earlierProject }),
      ...(problem === undefined ? {} : { trouble: problem }),
      ...optional("waitsFor", await blockingEnvironmentRequest(this.#deps, row.environmentId, id)),
    };
  }

  #readiness(row: DeploymentRow, { regions, settings }: RunPlan, worker: string): WorkerReadiness | null {
    // Report readiness only while the workers run, that is, while their version is live and is not being replaced. A stopped
    // worker would be reported as pending forever.
    if (row.liveId !== row.id || row.status !== "ready" || row.isHandingOver === 1) return null;
    if (workerReadinessFields(settings.kubernetes, worker).length === 0) return null;
    return this.#deps.regions.find(({ name }) => name === regions[0])?.readinessOf?.(row.id, worker) ?? null;
  }

  async #diffWithLive(row: DeploymentRow): Promise<readonly DeploymentDifference[] | undefined> {
    if (row.liveId === null || row.liveId === row.id) return undefined;
    const live = await this.#deployments().where("deployment.id", "=", row.liveId).executeTakeFirst();
    if (live === undefined) return undefined;
    const isLink = await readLinkMatcher(this.#deps.database.read);
    // Hide the links to projects outside the scope, because a link's variable is named after its project.
    const visible = this.#scope?.map(projectUrlVariable);
    const versionOf = ({
      sourceDigest,
      source,
      plan,
      variables,
      environmentId,
    }: DeploymentRow): VersionToDiff => {
      const all = Object.entries(decryptVariables(this.#deps.secrets, variables, environmentId));
      const links = all.filter(([name, value]) => isLink(name, value)).map(([name]) => name);
      return {
        sourceDigest,
        source: JSON.parse(source) as DeploymentSource,
        plan: parseRunPlan(plan),
        variables: Object.fromEntries(
          all.filter(([name]) => !links.includes(name) || visible?.includes(name) !== false),
        ),
        links,
      };
    };
    try {
      return diffDeployments(versionOf(live), versionOf(row));
    } catch {
      return undefined; // The encryption key is missing. Operations that need the variables report that.
    }
  }

  async #earlierProject(row: DeploymentRow): Promise<string | undefined> {
    // Skip image sources. Unrelated projects can deploy the same image, so a shared origin does not indicate a rename.
    if (row.earlierId === null || (JSON.parse(row.source) as DeploymentSource).kind === "image")
      return undefined;
    const { read } = this.#deps.database;
    const before = await deploymentsWithEnvironment(read)
      .select("deployment.id")
      .where("environment.projectId", "=", row.projectId)
      .where("deployment.createdAt", "<", row.createdAt)
      .where("deployment.liveAt", "is not", null)
      .limit(1)
      .executeTakeFirst();
    if (before !== undefined) return undefined;
    const earlier = await read
      .selectFrom("project")
      .innerJoin("environment", "environment.projectId", "project.id")
      .select("project.name")
      .where("project.id", "=", row.earlierId)
      .where("project.deletionId", "is", null)
      .where("environment.liveId", "is not", null)
      .executeTakeFirst();
    return earlier !== undefined && isInTokenScope(this.#scope, earlier.name) ? earlier.name : undefined;
  }

  scheduleLog(environmentId: string, name: string): Promise<readonly string[]> {
    return readScheduleLog(this.#deps, { environmentId, name });
  }

  /** Returns an environment's traffic switches, newest first. */
  async history(environmentId: string): Promise<readonly TrafficSwitchView[]> {
    const { read } = this.#deps.database;
    const history = await readTrafficSwitchHistory(read, environmentId);
    if (history.length === 0) return [];
    const ids = history.flatMap(({ fromId, toId }) => (fromId === null ? [toId] : [fromId, toId]));
    const rows = await read
      .selectFrom("deployment")
      .select(["id", "number"])
      .where("id", "in", ids)
      .execute();
    const numberOf = (id: string | null): number | null => rows.find((row) => row.id === id)?.number ?? null;
    return history.map((each) => ({
      ...each,
      ...optional("fromNumber", numberOf(each.fromId)),
      ...optional("toNumber", numberOf(each.toId)),
    }));
  }

  /** Returns the first versions of `listRollbackTargets`. */
  async rollbackTargets(environmentId: string): Promise<readonly DeploymentView[]> {
    const ids = (await listRollbackTargets(this.#deps.database.read, environmentId)).slice(0, LIMIT);
    if (ids.length === 0) return [];
    const rows = await this.#deployments().where("deployment.id", "in", ids).execute();
    const outdated = await readOutdatedVariables(this.#deps, rows);
    return rows
      .toSorted((one, other) => ids.indexOf(one.id) - ids.indexOf(other.id))
      .map((row) => ({ ...this.#view(row), ...outdated.get(row.id) }))
      .filter((view) => view.canRollBackTo || view.isLive);
  }

  #deployments() {
    const all = deploymentsWithProject(this.#deps.database.read)
      .selectAll("deployment")
      .select(["environment.name as environment", "environment.liveId", "environment.replacingId"])
      .select(["project.name as project", "project.id as projectId", "project.earlierId"])
      .select(["environment.isHandingOver", "environment.isStopped", "project.deletionId"]);
    return this.#scope === undefined ? all : all.where("project.name", "in", this.#scope);
  }

  #view(row: DeploymentRow): DeploymentView {
    const { builder, publicDomains } = this.#deps;
    const { id, project, environment, environmentId, number, status, trigger, actor, createdAt } = row;
    const isVisible = (other: string): boolean =>
      this.#scope?.some((name) => isProjectDeployment(name, other)) ?? true;
    const isLive = row.liveId === id;
    const info = { status, isLive, wasLive: row.liveAt !== null, isProjectDeleted: row.deletionId !== null };
    const queued = builder.placeOf(id);
    const instances = status === "ready" ? this.#instanceSummary(id) : undefined;
    return {
      ...(instances?.healthy === 0 ? { isDown: true } : {}),
      ...(instances?.trouble && { unwell: instances.trouble }),
      id,
      project,
      environment,
      environmentId,
      number,
      status,
      trigger,
      actor,
      createdAt,
      isLive,
      canRollBackTo: canRollBackTo(info),
      ...(isLive ? optional("awaited", row.replacingId) : {}),
      host: appPublicHost(id, publicDomains),
      source: JSON.parse(row.source) as DeploymentSource,
      ...optional("sourceDigest", row.sourceDigest),
      ...optional("endedAt", row.endedAt),
      ...optional("liveAt", row.liveAt),
      ...optional("removeAt", row.removeAt),
      ...optional("supersededBy", row.supersededBy),
      ...optional("canary", canaryView(row, this.#deps.clock.now(), this.#deps.regions)),
      ...(row.failureCode === null ? {} : { failure: failureView(row, row.failureCode) }),
      ...(queued === undefined
        ? {}
        : { queuePlace: queued.place, queuedBehind: queued.behind.filter(isVisible) }),
    };
  }
}

type DeploymentRow = Selectable<DeploymentDbTable> & {
  readonly environment: string;
  readonly project: string;
  readonly liveId: string | null;
  readonly replacingId: string | null;
  readonly isHandingOver: number;
  readonly isStopped: number;
  readonly projectId: string;
  readonly earlierId: string | null;
  readonly deletionId: string | null;
};

function failureView(row: DeploymentRow, code: DeployFailureCode): DeployFailureInfo {
  const lines = row.failureLines === null ? [] : (JSON.parse(row.failureLines) as readonly string[]);
  return { code, message: row.failureMessage ?? "", lines, isRetryable: false, ...DEPLOY_FAILURES[code] };
}

/** Returns an object with the given property, or an empty object if the value is null. */
function optional<Name extends string, Value>(
  name: Name,
  value: Value | null | undefined,
): Partial<Readonly<Record<Name, Value>>> {
  return value === null || value === undefined ? {} : ({ [name]: value } as Readonly<Record<Name, Value>>);
}

function sourceWarningsView({ source }: DeploymentRow): Pick<EnvironmentView, "sourceWarnings"> {
  const warnings = sourceWarnings(JSON.parse(source) as DeploymentSource);
  return warnings.length === 0 ? {} : { sourceWarnings: warnings };
}
