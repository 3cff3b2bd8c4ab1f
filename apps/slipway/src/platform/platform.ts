import { join } from "node:path";

import { TerminalError } from "@holdfast/sdk/v1";
import { Holdfast } from "@holdfast/server";

import { inspectApp, requireBuildableApp } from "../builders/app-source.ts";
import type { StartedParts } from "../connections/sync/dependencies.ts";
import { GitPolling } from "../connections/sync/polling.ts";
import { defineRepositoryObject } from "../connections/sync/repository.ts";
import { saveRestoreWindowMs } from "../database/restore-records.ts";
import type { ImageResolver } from "../images/image-service.ts";
import type { DataFormatStatus, ReplicaStatus } from "../model/replica-status.ts";
import type { ProjectScope } from "../model/token-scope.ts";
import { reconcileAlertCursors } from "../notifications/alert-cursors.ts";
import { RefusedError, type OperationDeps } from "../operations/dependencies.ts";
import type { StartedDeployment } from "../operations/deployments.ts";
import { readSlipwayHostView, type SlipwayHostView } from "../operations/host-view.ts";
import { InstanceEventRecorder } from "../operations/instance-events.ts";
import { MaintenanceLoop } from "../operations/maintenance-loop.ts";
import { NotificationDispatcher } from "../operations/notification-dispatcher.ts";
import { SlipwayOperations } from "../operations/operations.ts";
import { ScheduleReconciler } from "../operations/schedules/schedule-reconciler.ts";
import { openTrafficStats, type TrafficStats } from "../operations/traffic.ts";
import type { SlipwayViewReader } from "../operations/views.ts";
import type { GitRepositories } from "../sources/git-repositories.ts";
import { defineSlipwayServices, listSlipwayServices } from "../workflows/services.ts";
import { finishRestore } from "./backup/after-restore.ts";
import { BackupScheduler } from "./backup/backup-schedule.ts";
import { OnlineBackups } from "./backup/online-backups.ts";
import { removeBackupStatus } from "./backup/status-file.ts";
import type { Config } from "./config.ts";
import { deleteLifelineFiles } from "./detached-processes.ts";
import { engineOptions } from "./engine-options.ts";
import { slipwayCommandName } from "./installation.ts";
import {
  openPlatformDeps,
  type LeaderParts,
  type PlatformDeps,
  type PlatformCallbacks,
  type StoredData,
} from "./platform-dependencies.ts";
import { urlOfHost } from "./public-address.ts";
import { publishAppAddresses } from "./publish-app-addresses.ts";
import { ReplicaUpgrade } from "./replicas/replica-upgrade.ts";
import { slipwaySystemClock } from "./system-clock.ts";
import { upgradeLegacyDataDir } from "./upgrade/upgrade.ts";

export interface FolderDeployRequest {
  readonly directory: string;
  /** The project and environment names, if the user specified them. */
  readonly project?: string;
  readonly environment?: string;
  readonly trigger: string;
  readonly actor: string;
  readonly skipCanary?: boolean;
}

/** A running Slipway: the durable workflows on Holdfast, plus the regions, edge proxy and builder on this machine. */
export class Platform extends SlipwayOperations {
  readonly repositories: GitRepositories;
  readonly images: ImageResolver;
  readonly backups: OnlineBackups;
  readonly traffic: TrafficStats;
  /** The number of processes from an earlier run that had to be killed. */
  readonly leftovers: number;
  readonly edgePort: number;
  readonly #closing = new AbortController();
  readonly #deps: OperationDeps;
  readonly #engine: Holdfast;
  readonly #parts: PlatformDeps;
  readonly #leader: LeaderParts | undefined;
  readonly #upgrade: ReplicaUpgrade | undefined;
  readonly #program: string;
  readonly #publicProxy: Config["publicProxy"];
  readonly #restoreWindowMs: number | undefined;
  readonly #schedule: BackupScheduler | undefined;
  readonly #scheduledCommands: ScheduleReconciler;
  readonly #maintenance: MaintenanceLoop;
  readonly #instanceEvents: InstanceEventRecorder;

  private constructor(parts: {
    readonly deps: OperationDeps;
    readonly engine: Holdfast;
    readonly machine: PlatformDeps;
    readonly config: Config;
    readonly leftovers: number;
    readonly edgePort: number;
    readonly events: PlatformCallbacks;
    readonly schedule: BackupScheduler | undefined;
    readonly leader: LeaderParts | undefined;
  }) {
    const { deps } = parts;
    const { onDeployment, onWarning } = parts.events;
    super(deps, parts.machine.logArchive ?? parts.machine.deploymentsDirectory, onDeployment);
    this.#deps = deps;
    this.#engine = parts.engine;
    this.#parts = parts.machine;
    this.#leader = parts.leader;
    this.#upgrade =
      parts.engine.cluster && new ReplicaUpgrade({ ...deps, cluster: parts.engine.cluster, onWarning });
    this.#program = slipwayCommandName(parts.config.environment);
    this.#publicProxy = parts.config.publicProxy;
    this.#restoreWindowMs = parts.config.restoreWindowMs;
    this.#scheduledCommands = new ScheduleReconciler(deps, onWarning);
    this.#maintenance = new MaintenanceLoop(deps, onWarning);
    this.#instanceEvents = new InstanceEventRecorder(deps, onWarning);
    this.leftovers = parts.leftovers;
    this.edgePort = parts.edgePort;
    this.repositories = parts.machine.repositories;
    this.images = parts.machine.images;
    this.backups = new OnlineBackups(parts.machine, parts.engine, onWarning);
    this.#schedule = parts.schedule;
    this.#schedule?.start((signal) => this.backups.open("schedule", signal), parts.leader && deps.database);
    this.traffic = openTrafficStats(deps, parts.config, onWarning);
    this.traffic.start(onWarning);
    new NotificationDispatcher(deps, this.urlOf(deps.publicDomains[0] ?? deps.baseDomain), (message) => {
      if (!this.closing.aborted) onWarning(message);
    }).start(this.closing);
    deps.certificates?.onChange((hosts) => {
      this.domains
        .certificatesChanged(hosts)
        .catch((error: unknown) => onWarning(`Could not record certificate changes: ${String(error)}`));
    });
    deps.edge.onWanted((_, deployment) => {
      this.environments
        .wakeForRequest(deployment)
        .catch((error: unknown) =>
          onWarning(`Could not start a version for an incoming request: ${String(error)}`),
        );
    });
  }

  /** Recovers state and resumes interrupted work. The data must be active: see `PassivePlatform`. */
  static async open(config: Config, events: PlatformCallbacks, stored: StoredData): Promise<Platform> {
    const { leader, leftovers } = stored;
    const { backups, dataDirectory, environment } = config;
    const schedule =
      backups &&
      new BackupScheduler({
        ...backups,
        dataDirectory,
        environment,
        clock: slipwaySystemClock,
        onWarning: events.onWarning,
      });
    if (schedule === undefined) removeBackupStatus(dataDirectory);

    // 1. Open the machine, and bring the stored data up to date.
    const machine = await openPlatformDeps(config, events, stored);
    const upgrade = await upgradeLegacyDataDir(machine);
    if (upgrade !== undefined) events.onWarning(upgrade);
    await finishRestore(machine, events.onWarning);
    await reconcileAlertCursors(machine);
    await saveRestoreWindowMs(machine.database, config.restoreWindowMs, events.onWarning);

    // 2. The machine is ready, so interrupted workflows can resume.
    const services = defineSlipwayServices(machine);
    const started = Promise.withResolvers<StartedParts>();
    const repository = defineRepositoryObject({ ...machine, policy: config, started: () => started.promise });
    const served = [...listSlipwayServices(services), repository];
    const engine = await (leader?.startEngine(served) ??
      Holdfast.open({
        ...engineOptions(events.onWarning),
        dir: join(dataDirectory, "engine"),
        services: served,
      }));
    const gitPolling = new GitPolling({ ...machine, engine }, config.gitPollIntervalMs, events.onWarning);
    const deps: OperationDeps = { ...machine, engine, services, gitPolling };

    const projects = await machine.database.read.selectFrom("project").select("name").execute();
    await machine.repositories.keepOnly(projects.map(({ name }) => name));

    // 3. Start the desired instances and serve the live deployments.
    await machine.desired.apply();
    const edgePort = await machine.edge.listen(config.edgePort);
    await publishAppAddresses(machine, config, edgePort, events.onWarning);
    const platform = new Platform({
      deps,
      engine,
      machine,
      config,
      leftovers,
      edgePort,
      events,
      schedule,
      leader,
    });
    await platform.#upgrade?.start(platform.closing);
    started.resolve({ operations: platform, polling: gitPolling });
    await gitPolling.start();
    for (const conflict of await platform.domains.conflicts()) events.onWarning(conflict);
    return platform;
  }

  /** Aborts when `close` is called. */
  get closing(): AbortSignal {
    return this.#closing.signal;
  }

  urlOf(host: string): string {
    return urlOfHost(host, this.edgePort, this.#publicProxy);
  }

  /** `role` is the role of the replica that received the request. */
  machine(scope?: ProjectScope, role: ReplicaStatus["role"] = "leader"): Promise<SlipwayHostView> {
    const { dataDirectory } = this.#parts;
    return readSlipwayHostView(
      this.#deps,
      {
        dataDirectory,
        program: this.#program,
        backups: this.#schedule?.status,
        restoreWindowMs: this.#restoreWindowMs,
        replica: this.#leader && {
          role,
          leader: this.#leader.address,
          epoch: this.#leader.leadership.epoch,
          ...this.#upgrade?.status,
        },
        urlOf: (host) => this.urlOf(host),
      },
      scope,
    );
  }

  async finishUpgrade(actor: string): Promise<DataFormatStatus> {
    if (this.#upgrade === undefined)
      throw new RefusedError(
        "conflict",
        "This Slipway has no replicas, so there is no upgrade to finish. A single server upgrades its data when it starts.",
      );
    return await this.#upgrade.finish(actor);
  }

  sourceDirectory(deployment: string): string {
    return join(this.#parts.deploymentsDirectory, deployment);
  }

  digestOf(directory: string): Promise<string> {
    return this.#parts.uploads.digestOf(directory);
  }

  /**
   * Records and starts a deployment of the application in a local directory.
   * `DeploymentOperations.resume` uploads the source.
   *
   * @throws TerminalError with the reason if the directory has nothing to deploy.
   */
  async deploy({ directory, ...requested }: FolderDeployRequest): Promise<StartedDeployment> {
    if (this.#leader !== undefined)
      throw new RefusedError(
        "invalid",
        "Replicas cannot deploy a directory on the server. Upload the source: slipway deploy --url URL",
      );
    const { name, folder } = inspectApp(directory, this.#parts.dataDirectory);
    if (!this.images.canRun) requireBuildableApp(directory);
    const source = { kind: "directory", directory, ...(folder === undefined ? {} : { folder }) } as const;
    return this.deployments.create({ ...requested, name, origin: directory, source });
  }

  async acceptUpload(upload: string, pass: string, content: AsyncIterable<Uint8Array>): Promise<void> {
    await this.#parts.ownUploads.accept(upload, pass, content);
  }

  /** Resolves when an environment's live deployment is healthy and serves requests. */
  whenServed(host: string, live: string, signal: AbortSignal): Promise<void> {
    return waitUntilLiveServes(this.#deps, this.views, { host, live }, signal);
  }

  /**
   * Stops everything. Interrupted deployments resume at the next start. With `keep`, the edge proxy and applications keep
   * running until then.
   */
  async close(options: { readonly keep?: boolean } = {}): Promise<void> {
    this.#parts.recorder.beginShutdown();
    this.#closing.abort();
    this.#scheduledCommands.close();
    if (options.keep !== true) deleteLifelineFiles(this.#parts.dataDirectory);
    await this.#parts.logArchive?.close();
    this.#parts.closeStore();
    await this.presence.ifAvailable(Promise.resolve(this.#schedule?.close()));
    await this.presence.ifAvailable(Promise.all([this.#maintenance.close(), this.#instanceEvents.close()]));
    await this.#parts.edge.close(options);
    await this.traffic.close();
    // Close the engine first. Its steps may wait for regions, which stop responding once they are closed.
    await this.#engine.close();
    this.#parts.commits.close();
    this.#parts.builder.close?.();
    await Promise.all(this.#parts.regions.map((region) => region.close(options)));
    await this.#deps.database.close();
  }
}

/** Resolves when an environment's live deployment is healthy and serves requests. */
export async function waitUntilLiveServes(
  { regions, edge }: OperationDeps,
  views: SlipwayViewReader,
  { host, live }: { readonly host: string; readonly live: string },
  signal: AbortSignal,
): Promise<void> {
  const detail = await views.deployment(live);
  const where = regions.filter(({ name }) => detail?.regions.includes(name) === true);
  try {
    const waits = where.map((region) => region.whenHealthy(live, signal));
    // A cluster may be unreachable for a long time while the other regions serve traffic.
    if (where.some(({ takes }) => takes === "images"))
      await Promise.any(waits).catch(() => Promise.all(waits));
    else await Promise.all(waits);
    await edge.visit(host, signal);
  } catch (error) {
    // The environment may have stopped the deployment after a failure. Regions do not know the reason, so read it from the
    // deployment.
    const { status, failure } = (await views.deployment(live)) ?? {};
    if (status !== "stopped" || failure === undefined) throw error;
    const { code, message, lines } = failure;
    throw new TerminalError(message, { code, data: { lastLines: lines } });
  }
}
