import { canarySplits } from "../database/canaries.ts";
import type { SlipwayDb } from "../database/database.ts";
import { readLinkRoutes } from "../database/link-routes.ts";
import { deploymentsWithProject, environmentsWithProject } from "../database/queries.ts";
import { readDesiredRuns } from "../database/schedules/scheduled-runs.ts";
import type { AppAddresses } from "../model/app-identity.ts";
import { MUST_RUN_STATUSES } from "../model/deployment-status.ts";
import { errorSummary } from "../model/error-messages.ts";
import type { Edge, EdgeRoute } from "../model/interfaces/edge.ts";
import type { InstanceSpec, Region } from "../model/interfaces/region.ts";
import type { SecretCipher } from "../model/interfaces/secret-cipher.ts";
import { findMissingRegions } from "../model/missing-regions.ts";
import { addPublicDomainRoutes } from "../model/public-hosts.ts";
import { k8sInstanceSpec, parseRunPlan, baseInstanceSpec, type RunPlan } from "../model/run-plan.ts";
import { readIdentities } from "./app-identity.ts";
import { addLinkRoutes } from "./link-routes.ts";
import { EdgeRouteDistributor, type DistributedRoutes } from "./region-routes.ts";

/** A route without its version. All routes from one pass share the same version. */
type Route = Omit<EdgeRoute, "version">;
type Routes = ReadonlyMap<string, Route>;

const REGION_MISSING = {
  state: "offline",
  reason:
    "The application is deployed to a region that is no longer configured. Its owner must restore the region or deploy to another region.",
} as const;

/** A program that must run. */
interface DesiredProgram {
  /** The names of its regions. */
  readonly where: readonly string[];
  readonly spec: InstanceSpec;
  readonly balance?: EdgeRoute["balance"];
}

export interface DesiredStatePublisherDeps {
  readonly database: SlipwayDb;
  readonly secrets: SecretCipher;
  readonly regions: readonly Region[];
  readonly edge: Edge;
  /** The domain that follows the label in the host names of deployments and environments, such as "localhost". */
  readonly baseDomain: string;
  /** See `Dependencies.publicDomains`. */
  readonly publicDomains: readonly string[];
  readonly addresses: AppAddresses;
  readonly onWarning: (message: string) => void;
}

/**
 * Propagates the database's state to the regions and the edge proxy. The database alone determines what runs and where
 * traffic goes. To make a change, update the rows and then call `apply`. After a crash between the two, the next `apply`
 * catches up.
 */
export class DesiredStatePublisher {
  readonly #deps: DesiredStatePublisherDeps;
  readonly #distributor: EdgeRouteDistributor;
  #generation = 0;
  #running: Promise<void> = Promise.resolve();
  /** The pass that starts when `#running` has finished. All calls to `apply` until then share this pass. */
  #next: Promise<void> | undefined = undefined;
  /** The reason why the last pass failed, if it did. */
  #failure: string | undefined = undefined;
  readonly #listeners = new Set<() => void>();
  /** The routes of the last successful pass. */
  #published: (DistributedRoutes & { readonly version: number }) | undefined = undefined;
  #areCanariesSuspended = false;

  constructor(deps: DesiredStatePublisherDeps) {
    this.#deps = deps;
    this.#distributor = new EdgeRouteDistributor(deps.regions, deps.baseDomain);
  }

  /** Resolves when everything that was committed before this call has been propagated. */
  apply(): Promise<void> {
    this.#next ??= this.#running.then(() => {
      this.#next = undefined;
      this.#running = this.#reconcile().then(
        () => void (this.#failure = undefined),
        (error: unknown) => {
          this.#failure = `Could not apply a change to the regions and the edge proxy: ${String(error)}`;
          this.#deps.onWarning(this.#failure);
        },
      );
      return this.#running;
    });
    return this.#next;
  }

  /** Like `apply`, but rejects if the pass has failed, so that a step is retried instead of reporting success. */
  async applyOrThrow(): Promise<void> {
    await this.apply();
    if (this.#failure !== undefined) throw new Error(this.#failure);
  }

  /** Calls `listener` after every successful pass. Returns a function that unsubscribes. */
  onApplied(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Takes the traffic away from the canaries, or returns their shares. Needs no database, so it works during an outage. */
  setCanariesSuspended(isSuspended: boolean): void {
    if (isSuspended === this.#areCanariesSuspended) return;
    this.#areCanariesSuspended = isSuspended;
    this.#publishRoutes();
  }

  async #reconcile(): Promise<void> {
    const { regions } = this.#deps;
    this.#generation += 1;
    // Read the deployments that may be running a release command before reading the desired instances. A deployment that
    // starts between the two reads then appears in both results instead of neither.
    const forClusters = regions.some(({ takes }) => takes === "images")
      ? { releasing: await this.#releasing() }
      : {};
    const scheduled = await readDesiredRuns(this.#deps.database.read);
    const live = await this.#live();
    const desired = await this.#desiredPrograms();
    // The regions and the routes use the same splits, so that a region knows of a canary before its first request.
    const splits = await canarySplits(this.#deps.database.read);
    const canaries = [...splits.values()].map(({ deployment }) => deployment);
    for (const region of regions) {
      const instances = desired.filter(({ where }) => where.includes(region.name)).map(({ spec }) => spec);
      region.apply({ generation: this.#generation, instances, live, canaries, scheduled, ...forClusters });
    }
    const all = await this.#routes(desired, splits);
    const balances = new Map(
      desired.flatMap(({ spec, balance }) => (balance ? [[spec.deployment, balance]] : [])),
    );
    for (const [host, route] of all) {
      const balance = balances.get(route.deployment ?? "");
      if (balance !== undefined) all.set(host, { ...route, balance });
    }
    const links = await readLinkRoutes(this.#deps.database.read);
    addLinkRoutes(all, links, this.#deps.baseDomain);
    const { own, replicas } = await this.#distributor.distribute(
      this.#deps.database.read,
      all,
      desired,
      links,
    );
    for (const [host, { deployment, port }] of this.#published?.own ?? [])
      if ((deployment ?? port) !== undefined && !own.has(host)) own.set(host, { deployment: undefined });
    this.#published = { own, replicas, version: this.#generation };
    this.#publishRoutes();
    for (const listener of this.#listeners) listener();
  }

  #publishRoutes(): void {
    if (this.#published === undefined) return;
    const { own, replicas, version } = this.#published;
    const effective = (routes: Routes): Routes =>
      this.#areCanariesSuspended ? withSuspendedCanaries(routes) : routes;
    for (const [edge, { hosts, services }] of replicas) edge.publish({ hosts: effective(hosts), services });
    for (const [host, route] of effective(own)) this.#deps.edge.route(host, { ...route, version });
  }

  async #releasing(): Promise<readonly string[]> {
    const { read } = this.#deps.database;
    const rows = await read
      .selectFrom("deployment")
      .select("id")
      .where((where) =>
        where.or([
          where("status", "in", ["queued", "building"]),
          // A deployment that was held runs its release command when it is promoted.
          where(
            "id",
            "in",
            where
              .selectFrom("request")
              .select("deploymentId")
              .where("releasingSince", "is not", null)
              .where("kind", "!=", "deploy")
              // Include superseded requests, because a later request that succeeds does not stop the release command.
              .where((row) => row("endedAs", "is", null).or("endedAs", "=", "superseded")),
          ),
        ]),
      )
      .execute();
    return rows.map(({ id }) => id);
  }

  /** See `DesiredInstances.live`. */
  async #live(): Promise<Readonly<Record<string, string>>> {
    const rows = await this.#deps.database.read
      .selectFrom("environment")
      .innerJoin("deployment", "deployment.id", "environment.liveId")
      .select(["environment.id as environment", "deployment.id"])
      .where((row) =>
        row("deployment.status", "in", MUST_RUN_STATUSES).or("environment.replacingId", "is not", null),
      )
      .execute();
    return Object.fromEntries(rows.map(({ environment, id }) => [environment, id]));
  }

  /** Returns the programs that must run, with their regions. Only an environment's live deployment has workers. */
  async #desiredPrograms(): Promise<readonly DesiredProgram[]> {
    const { database, onWarning } = this.#deps;
    const rows = await deploymentsWithProject(database.read)
      .select(["project.name as project", "environment.name as environment"])
      .select(["deployment.id", "deployment.plan", "deployment.variables", "deployment.environmentId"])
      .select(["environment.label", "environment.liveId", "environment.replacingId"])
      .select(["deployment.status", "deployment.source", "environment.isHandingOver"])
      .where("deployment.status", "in", MUST_RUN_STATUSES)
      .orderBy("deployment.createdAt")
      .orderBy("deployment.number")
      .execute();
    const identityOf = await readIdentities(this.#deps, database.read);
    const running = new Set(rows.map(({ id }) => id));
    return rows.flatMap((row) => {
      // A replacement takes over the files of the live deployment, which must stop first.
      const isTooEarly =
        row.replacingId === row.id && row.liveId !== null && row.liveId !== row.id && running.has(row.liveId);
      const plan = parseRunPlan(row.plan);
      if (isTooEarly || plan === undefined) return [];
      try {
        const spec = { ...buildWebInstanceSpec(this.#deps, row, plan), identity: identityOf(row) };
        const where = plan.regions;
        const isWorking = row.liveId === row.id && row.status === "ready" && row.isHandingOver === 0;
        const workers = (isWorking ? buildWorkerSpecs(spec, plan) : []).map((each) => ({
          where: where.slice(0, 1),
          spec: each,
        }));
        return [{ where, spec, balance: plan.settings.balance }, ...workers];
      } catch (error) {
        onWarning(`${row.id} cannot run: ${errorSummary(error)}`);
        return [];
      }
    });
  }

  /**
   * Returns the route of each host name. Every running deployment has its own host name, so it can be viewed before it is
   * live.
   */
  async #routes(
    running: readonly DesiredProgram[],
    splits: Awaited<ReturnType<typeof canarySplits>>,
  ): Promise<Map<string, Route>> {
    const { database, baseDomain } = this.#deps;
    const environments = await environmentsWithProject(database.read)
      .leftJoin("deletion", "deletion.id", "project.deletionId")
      .leftJoin("deployment as live", "live.id", "environment.liveId")
      .select(["environment.id", "environment.label", "environment.liveId", "environment.port"])
      .select([
        "environment.isStopped",
        "environment.replacingId",
        "deletion.dueAt",
        "live.plan",
        "live.status",
      ])
      .execute();
    const domains = await database.read.selectFrom("domain").select(["host", "environmentId"]).execute();
    const routes = new Map<string, Route>();
    for (const { where, spec } of running) {
      const { deployment } = spec;
      if (spec.worker === undefined)
        routes.set(`${deployment}.${baseDomain}`, { deployment, ...this.#regionState(where, true) });
    }
    for (const row of environments) {
      const canary = splits.get(row.id);
      const route: Route = {
        deployment: row.liveId ?? undefined,
        environment: row.id,
        ...(routeState(row) ??
          this.#regionState(parseRunPlan(row.plan)?.regions ?? [], row.status === "ready")),
        ...(canary && { canary }),
        ...(row.port === null ? {} : { port: row.port }),
      };
      routes.set(`${row.label}.${baseDomain}`, route);
      const { port: _, ...others } = route;
      for (const { host, environmentId } of domains) if (environmentId === row.id) routes.set(host, others);
    }
    addPublicDomainRoutes(routes, this.#deps.publicDomains);
    return routes;
  }

  /**
   * Takes a deployment offline if missing regions prevent it from serving requests. A running deployment needs one of its
   * regions. A stopped deployment needs all of them to start.
   */
  #regionState(planned: readonly string[], isRunning: boolean): Pick<EdgeRoute, "state" | "reason"> {
    const missing = findMissingRegions(this.#deps.regions, planned).length;
    return missing === 0 || (isRunning && missing < planned.length) ? {} : REGION_MISSING;
  }
}

function withSuspendedCanaries(routes: Routes): Routes {
  return new Map(
    Array.from(routes, ([host, route]) => {
      const { canary } = route;
      return [host, canary === undefined ? route : { ...route, canary: { ...canary, isSuspended: true } }];
    }),
  );
}

type SpecRow = Readonly<
  Record<"id" | "variables" | "environmentId" | "label" | "project" | "environment", string>
>;

export function buildWebInstanceSpec(
  { secrets, baseDomain }: Pick<DesiredStatePublisherDeps, "secrets" | "baseDomain">,
  row: SpecRow,
  plan: RunPlan,
): InstanceSpec {
  const { artifact, image, start, folder, settings } = plan;
  return {
    deployment: row.id,
    host: `${row.label}.${baseDomain}`,
    artifact,
    start,
    count: settings.instances,
    variables: decryptVariables(secrets, row.variables, row.environmentId),
    files: row.environmentId,
    ...baseInstanceSpec(plan),
    ...k8sInstanceSpec(plan, row),
    ...(image === undefined ? {} : { image }),
    ...(folder === undefined ? {} : { folder }),
    ...(settings.health === undefined ? {} : { health: settings.health }),
    ...(settings.livenessTimeoutMs === undefined ? {} : { livenessTimeoutMs: settings.livenessTimeoutMs }),
    ...(settings.protocol === "h2c" ? { protocol: settings.protocol } : {}),
  };
}

export function buildWorkerSpecs(web: InstanceSpec, { workers = [] }: RunPlan): readonly InstanceSpec[] {
  return workers.map(({ name, start, count }) => ({ ...web, worker: name, start, count }));
}

function routeState(row: {
  readonly dueAt: number | null;
  readonly isStopped: number;
  readonly replacingId: string | null;
}): Pick<EdgeRoute, "state" | "reason"> | undefined {
  if (row.dueAt !== null) {
    const day = new Date(row.dueAt).toISOString().slice(0, "yyyy-mm-dd".length);
    return { state: "offline", reason: `The project is scheduled for deletion on ${day}.` };
  }
  if (row.isStopped === 1) return { state: "offline", reason: "The environment has been stopped." };
  return row.replacingId === null ? undefined : { state: "held" };
}

export function decryptVariables(
  secrets: SecretCipher,
  sealed: string,
  environment: string,
): Readonly<Record<string, string>> {
  return sealed === "" ? {} : (JSON.parse(secrets.open(sealed, environment)) as Record<string, string>);
}
