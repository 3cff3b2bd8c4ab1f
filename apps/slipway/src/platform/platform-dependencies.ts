import { mkdir, rm } from "node:fs/promises";
import { join } from "node:path";

import type { Servable } from "@holdfast/sdk/v1";
import type { Holdfast } from "@holdfast/server";

import { DiskBuildCaches } from "../builders/disk-build-caches.ts";
import { ConnectedHosts } from "../connections/connected-hosts.ts";
import type { SlipwayDb } from "../database/database.ts";
import { SlipwayDbStepRecorder } from "../database/step-recorder.ts";
import { ImageResolver } from "../images/image-service.ts";
import type { PullSpecProvider } from "../model/interfaces/images.ts";
import type { Leadership } from "../model/interfaces/leadership.ts";
import { LOCAL_DOMAIN } from "../model/public-hosts.ts";
import type { StartedDeployment } from "../operations/deployments.ts";
import { startEdge } from "../proxy/open-edge.ts";
import type { RoutePublisher } from "../proxy/route-publisher.ts";
import type { ContainerManager } from "../runtimes/containers/containers.ts";
import type { AppDirManager } from "../runtimes/files/app-folders.ts";
import { openLocalRegions } from "../runtimes/local/open-regions.ts";
import type { KeyFileSecretCipher } from "../secrets/secret-encryption.ts";
import { AppSourceProvider } from "../sources/app-source-provider.ts";
import { GitRepositories } from "../sources/git-repositories.ts";
import { RemoteCommits } from "../sources/remote-commits.ts";
import type { WorkflowDeps } from "../workflows/dependencies.ts";
import { DesiredStatePublisher } from "../workflows/desired-state.ts";
import { openAlertReceivers } from "./alert-settings.ts";
import type { Config } from "./config.ts";
import type { DbOutageOptions } from "./database/open-database.ts";
import { openArtifactStores, type ArtifactStores } from "./open-artifact-stores.ts";
import { openBuilder } from "./open-builder.ts";
import { openClusters } from "./open-clusters.ts";
import { createAppAddresses } from "./public-address.ts";
import { slipwaySystemClock } from "./system-clock.ts";

export interface PlatformCallbacks extends DbOutageOptions {
  /** Called when a deployment starts, however it was triggered. */
  readonly onDeployment: (deployment: StartedDeployment) => void;
  readonly onBuildOutput: (deployment: string, line: string) => void;
}

/** The real `Dependencies` implementation, plus the components that the workflows do not use. */
export interface PlatformDeps
  extends WorkflowDeps, Pick<ArtifactStores, "blobs" | "ownUploads" | "closeStore" | "logArchive"> {
  readonly recorder: SlipwayDbStepRecorder;
  readonly edge: RoutePublisher;
  readonly folders: AppDirManager;
  readonly images: ImageResolver;
  readonly uploads: AppSourceProvider;
  readonly repositories: GitRepositories;
  readonly hosts: ConnectedHosts;
  readonly commits: RemoteCommits;
  /** The directory with one log subdirectory per deployment. */
  readonly deploymentsDirectory: string;
  readonly dataDirectory: string;
  readonly leadership: Leadership | undefined;
}

/** The parts that a replica opens when it takes over. A single Slipway finds them through its data directory. */
export interface LeaderParts {
  readonly database: SlipwayDb;
  readonly secrets: KeyFileSecretCipher;
  readonly leadership: Leadership;
  /** The URL at which other replicas reach this replica's API. */
  readonly address: string;
  /** See `StoreDeps`. */
  readonly joinedDatabase: string | undefined;
  /** Lets interrupted workflows resume. */
  readonly startEngine: (services: readonly Servable[]) => Promise<Holdfast>;
  /** The parts of the engine that work before `startEngine`. */
  readonly waitingEngine: Pick<Holdfast, "cluster" | "close">;
}

/** The parts that both passive and active data need. */
export interface StoredData extends Pick<LeaderParts, "database" | "secrets"> {
  readonly leader: LeaderParts | undefined;
  /** The number of processes from an earlier run that had to be killed. */
  readonly leftovers: number;
}

/** Opens all parts of the machine, each in its own location in the data directory. */
export async function openPlatformDeps(
  config: Config,
  events: PlatformCallbacks,
  { database, secrets, leader }: StoredData,
): Promise<PlatformDeps> {
  const { dataDirectory: owner } = config;
  const clock = slipwaySystemClock;
  const workDirectory = join(owner, "work");
  await rm(workDirectory, { recursive: true, force: true });
  await mkdir(workDirectory, { recursive: true });

  const leadership = leader?.leadership;
  const stores = await openArtifactStores(config, {
    database,
    secrets,
    leadership,
    joinedDatabase: leader?.joinedDatabase,
    onWarning: events.onWarning,
  });
  const { store, objects } = stores;
  const hasClusters = config.kubernetes.length > 0;
  const canRun = config.containers !== undefined || hasClusters;
  const images = new ImageResolver({ ...config, ...stores, database, workDirectory, canRun, hasClusters });
  const recorder = new SlipwayDbStepRecorder({ database, clock });
  const { onWarning } = events;
  const runtimes = await openRuntimes(config, events, {
    database,
    secrets,
    leadership,
    stores,
    images,
    workDirectory,
  });
  const hostNames = {
    baseDomain: LOCAL_DOMAIN,
    publicDomains: config.publicDomains,
    addresses: createAppAddresses(config),
  };
  const { regions, edge, folders } = runtimes;
  const desired = new DesiredStatePublisher({ database, secrets, regions, edge, ...hostNames, onWarning });
  const workspace = {
    remove: stores.removeLogs,
    removeFiles: (environment: string): Promise<void> => folders.deleteFiles(environment),
  };
  const sources = openSources(
    config,
    { database, secrets, objects, store, recorder, images, leadership },
    workDirectory,
  );
  const own = { database, secrets, store, recorder, ...runtimes, desired, workspace, ...sources };
  return {
    ...own,
    ...stores,
    leadership,
    hasBucket: config.store !== undefined,
    images,
    clock,
    ...hostNames,
    instancesMax: config.instancesMax,
    isAutomationPaused: config.isAutomationPaused,
    alerts: await openAlertReceivers(config.alerts, onWarning),
    dataDirectory: owner,
  };
}

/** Opens the parts that provide the source code of deployments. */
function openSources(
  { dataDirectory, environment, builds }: Config,
  parts: Pick<
    PlatformDeps,
    "database" | "secrets" | "objects" | "store" | "recorder" | "images" | "leadership"
  >,
  workDirectory: string,
): Pick<PlatformDeps, "repositories" | "hosts" | "commits" | "uploads"> {
  const repositories = new GitRepositories(join(dataDirectory, "git"), {
    isCache: parts.leadership !== undefined,
  });
  const hosts = new ConnectedHosts(parts);
  const commits = new RemoteCommits({ hosts, workDirectory, dataDirectory, environment });
  const uploads = new AppSourceProvider({
    ...parts,
    repositories,
    commits,
    workDirectory,
    dataDirectory,
    buildsImages: parts.images.canRun,
    needsDockerfile: builds !== undefined,
  });
  return { repositories, hosts, commits, uploads };
}

/** Opens the parts that build, run and serve applications. */
async function openRuntimes(
  config: Config,
  events: PlatformCallbacks,
  parts: Pick<PlatformDeps, "database" | "leadership" | "images"> & {
    readonly secrets: KeyFileSecretCipher;
    readonly stores: ArtifactStores;
    readonly workDirectory: string;
  },
) {
  const { dataDirectory: owner, environment, healthTimeoutMs, lingerMs } = config;
  const { database, secrets, leadership, stores, images, workDirectory } = parts;
  const { store, deploymentsDirectory, logArchive } = stores;
  const clock = slipwaySystemClock;
  const logPath = (name: string, deployment: string): string =>
    join(deploymentsDirectory, deployment, `${name}.log`);
  const { regions: local, folders } = openLocalRegions({
    names: config.regions,
    clock,
    store,
    dataDirectory: owner,
    logPath,
    environment,
    healthTimeoutMs,
    lingerMs,
    containers: await openContainers(config, images),
  });
  const caches = new DiskBuildCaches(join(owner, "cache"));
  const { onWarning, onBuildOutput } = events;
  const shared = {
    database,
    leadership,
    identity: secrets.derive("kubernetes"),
    images,
    logPath,
    logArchive,
    onWarning,
  };
  const builder = await openBuilder(config, { ...shared, stores, workDirectory, caches, onBuildOutput });
  const regions = [...local, ...(await openClusters(config, shared))];
  const proxy = startEdge({
    config: config.edge,
    clock,
    dataDirectory: owner,
    lingerMs,
    isInProcess: leadership !== undefined,
    regions,
    onWarning,
  });
  return { ...proxy, regions, folders, builder, caches };
}

async function openContainers(
  config: Config,
  images: PullSpecProvider,
): Promise<ContainerManager | undefined> {
  if (config.containers === undefined) return undefined;
  const { ContainerManager } = await import("../runtimes/containers/containers.ts");
  return new ContainerManager({ ...config.containers, images, dataDirectory: config.dataDirectory });
}
