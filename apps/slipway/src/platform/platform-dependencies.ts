import { mkdir, rm } from "node:fs/promises";
import { join } from "node:path";

import { FolderCaches } from "../builders/folder-caches.ts";
import { LocalBuilder, type LocalBuilderOptions } from "../builders/local-builder.ts";
import { DbStepRecorder } from "../database/step-recorder.ts";
import { ImageService } from "../images/image-service.ts";
import type { PullResolver } from "../model/interfaces/images.ts";
import { LOCAL_DOMAIN } from "../model/public-hosts.ts";
import type { StartedDeployment } from "../operations/deployments.ts";
import { openEdge } from "../proxy/open-edge.ts";
import type { EdgePublisher } from "../proxy/route-publisher.ts";
import type { Containers } from "../runtimes/containers/containers.ts";
import type { AppFolders } from "../runtimes/files/app-folders.ts";
import type { KubernetesRegion, KubernetesRegionOptions } from "../runtimes/kubernetes/kubernetes-region.ts";
import { openRegions } from "../runtimes/local/open-regions.ts";
import { FileSecrets } from "../secrets/secret-encryption.ts";
import { GitRepositories } from "../sources/git-repositories.ts";
import { LocalSources } from "../sources/local-sources.ts";
import type { Dependencies } from "../workflows/dependencies.ts";
import { DesiredState } from "../workflows/desired-state.ts";
import type { Config } from "./config.ts";
import { openDatabase, type DbOutageOptions } from "./database/open-database.ts";
import { openStores, type Stores } from "./open-store.ts";
import { systemClock } from "./system-clock.ts";

export interface PlatformEvents extends DbOutageOptions {
  /** Called when a deployment starts, however it was triggered. */
  readonly onDeployment: (deployment: StartedDeployment) => void;
  readonly onBuildOutput: (deployment: string, line: string) => void;
}

/** The real `Dependencies` implementation, plus the components that the workflows do not use. */
export interface PlatformDeps extends Dependencies, Pick<Stores, "blobs" | "ownUploads" | "closeStore"> {
  readonly edge: EdgePublisher;
  readonly folders: AppFolders;
  readonly images: ImageService;
  readonly uploads: LocalSources;
  readonly repositories: GitRepositories;
  /** The directory with one log subdirectory per deployment. */
  readonly deploymentsDirectory: string;
  readonly dataDirectory: string;
}

function openBuilder(
  { dataDirectory: owner, environment, npm }: Config,
  events: PlatformEvents,
  parts: Pick<LocalBuilderOptions, "store" | "workDirectory" | "caches"> & { readonly images: ImageService },
): LocalBuilder {
  return new LocalBuilder({
    ...parts,
    images: parts.images.canRun ? parts.images : undefined,
    logPath: (deployment) => join(owner, "deployments", deployment, "build.log"),
    onOutput: events.onBuildOutput,
    owner,
    environment,
    npm,
  });
}

/** Opens all parts of the machine, each in its own location in the data directory. */
export async function openPlatformDeps(config: Config, events: PlatformEvents): Promise<PlatformDeps> {
  const { dataDirectory: owner, environment, healthTimeoutMs, lingerMs } = config;
  const clock = systemClock;
  const deploymentsDirectory = join(owner, "deployments");
  const workDirectory = join(owner, "work");
  await rm(workDirectory, { recursive: true, force: true });
  await mkdir(workDirectory, { recursive: true });

  const database = await openDatabase(config, events);
  const secrets = FileSecrets.open(join(owner, "secrets.key"), config.secretsKey);
  const stores = await openStores(config, secrets, events.onWarning);
  const { store, objects } = stores;
  const hasClusters = config.kubernetes.length > 0;
  const canRun = config.containers !== undefined || hasClusters;
  const images = new ImageService({ ...config, ...stores, database, workDirectory, canRun, hasClusters });
  const recorder = new DbStepRecorder({ database, clock });
  const logPath = (name: string, deployment: string): string =>
    join(deploymentsDirectory, deployment, `${name}.log`);
  const { regions: local, folders } = openRegions({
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
  const caches = new FolderCaches(join(owner, "cache"));
  const builder = openBuilder(config, events, { store, workDirectory, caches, images });
  const { onWarning } = events;
  const identity = secrets.derive("kubernetes");
  const regions = [...local, ...(await openClusters(config, { identity, images, logPath, onWarning }))];
  const proxy = openEdge({ config: config.edge, clock, dataDirectory: owner, lingerMs, regions, onWarning });
  const hostNames = { baseDomain: LOCAL_DOMAIN, publicDomains: config.publicDomains };
  const { edge } = proxy;
  const desired = new DesiredState({ database, secrets, regions, edge, ...hostNames, onWarning });
  const workspace = {
    remove: (deployment: string): Promise<void> =>
      rm(join(deploymentsDirectory, deployment), { recursive: true, force: true }),
    removeFiles: (environment: string): Promise<void> => folders.deleteFiles(environment),
  };
  const repositories = new GitRepositories(join(owner, "git"));
  const uploads = new LocalSources({
    objects,
    database,
    store,
    recorder,
    repositories,
    workDirectory,
    dataDirectory: owner,
    buildsImages: canRun,
  });
  const own = { database, secrets, store, recorder, regions, builder, ...proxy, desired, workspace, uploads };
  return {
    ...own,
    ...stores,
    hasBucket: config.store !== undefined,
    folders,
    images,
    repositories,
    clock,
    ...hostNames,
    instancesMax: config.instancesMax,
    caches,
    deploymentsDirectory,
    dataDirectory: owner,
  };
}

async function openClusters(
  { kubernetes, dataDirectory, environment, healthTimeoutMs }: Config,
  parts: Pick<KubernetesRegionOptions, "identity" | "images" | "logPath" | "onWarning">,
): Promise<readonly KubernetesRegion[]> {
  if (kubernetes.length === 0) return [];
  const module = await import("../runtimes/kubernetes/kubernetes-region.ts");
  const shared = { ...parts, environment, healthTimeoutMs, peers: () => regions };
  const regions: readonly KubernetesRegion[] = kubernetes.map(({ name, ...settings }) => {
    const memory = join(dataDirectory, "kubernetes", `${name}.json`);
    return new module.KubernetesRegion(name, { ...shared, ...settings, memory });
  });
  return regions;
}

async function openContainers(config: Config, images: PullResolver): Promise<Containers | undefined> {
  if (config.containers === undefined) return undefined;
  const { Containers } = await import("../runtimes/containers/containers.ts");
  return new Containers({ ...config.containers, images, dataDirectory: config.dataDirectory });
}
