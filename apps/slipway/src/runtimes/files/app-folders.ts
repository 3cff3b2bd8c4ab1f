import { randomUUID } from "node:crypto";
import { existsSync } from "node:fs";
import { mkdir, rm } from "node:fs/promises";
import { join } from "node:path";

import type { FileTreeStore } from "../../model/interfaces/file-tree-store.ts";
import type { InstanceSpec, DeploymentFilesSpec } from "../../model/interfaces/region.ts";
import { renameWithRetry } from "../../storage/rename-with-retry.ts";
import { findDirMergeConflicts } from "./combine-files.ts";
import { listDir, findFileChanges, readFileFingerprints, movePath, hasAnyFile } from "./created-files.ts";
import { DeploymentDir } from "./deployment-folder.ts";
import { findRuntimeFileChanges, pathsCreatedByApp, PersistentFiles } from "./persistent-files.ts";

const PRIVATE = { recursive: true, mode: 0o700 };
/**
 * Options for deleting a directory. Deletion is retried, because on some systems a program that was just killed may still
 * hold its files open.
 */
const DELETE = { recursive: true, force: true, maxRetries: 5 };

export interface AppFoldersOptions {
  readonly store: FileTreeStore;
  readonly directory: string;
  /** The names of all regions. */
  readonly regions: readonly string[];
}

/** The directories that an instance uses. */
export interface AppFolder {
  readonly root: string;
  /** The directory for files that persist across deployments. */
  readonly data: string | undefined;
}

/**
 * Manages the directories that applications run in, `apps/<deployment>`. All instances of a deployment on this machine share
 * one directory, so they see the same files. Files that persist across deployments are in `files/<environment>` (see
 * `persistent-files.ts`).
 */
export class AppDirManager {
  readonly #store: FileTreeStore;
  readonly #apps: string;
  readonly #files: string;
  /**
   * The directory that holds directories awaiting deletion. They are deleted in the background, because installed
   * dependencies can contain many files.
   */
  readonly #trash: string;
  readonly #old: string;
  readonly #regions: readonly string[];
  /**
   * The most recently queued operation for each environment. A deployment without persistent files has its own entry.
   * Operations with the same key run sequentially.
   */
  readonly #work = new Map<string, Promise<unknown>>();
  /** The most recent live deployment of each environment. */
  readonly #live = new Map<string, string>();
  /** Regions that have not yet decided which of the previous Slipway process's instances to keep. */
  readonly #unsorted: Set<string>;
  readonly #sorted = Promise.withResolvers<void>();
  /**
   * Resolves when every region has decided which instances to keep. Until then, an obsolete instance may be using files that
   * a new one needs.
   */
  readonly whenSorted: Promise<void> = this.#sorted.promise;

  constructor({ store, directory, regions }: AppFoldersOptions) {
    this.#store = store;
    this.#regions = regions;
    this.#unsorted = new Set(regions);
    this.#apps = join(directory, "apps");
    this.#files = join(directory, "files");
    this.#trash = join(directory, "trash");
    this.#old = join(directory, "regions", regions[0] ?? "");
  }

  /** Called when a region has asked the previous Slipway process's obsolete instances to stop. */
  sorted(region: string): void {
    this.#unsorted.delete(region);
    if (this.#unsorted.size > 0) return;
    this.#sorted.resolve();
    void this.#emptyTrash(); // It handles its own errors.
  }

  recordLive(deployment: string, environment: string): void {
    this.#live.set(environment, deployment);
    this.#versionFolder(deployment).markLive();
  }

  /** Records that a version is about to serve clients as a canary, so that its files are passed on even if it is rolled back. */
  recordCanary(deployment: string): void {
    try {
      this.#versionFolder(deployment).markHoldsData();
    } catch {
      // This method is called again with the next desired state. Without the marker, the files are set aside and reported.
    }
  }

  environment(id: string): PersistentFiles {
    return new PersistentFiles(this.#files, id);
  }

  /** Unpacks a deployment's artifact in advance, so that its first instance starts immediately. */
  async prepare(spec: DeploymentFilesSpec): Promise<void> {
    // After a crash, workflows resume while the regions are cleaning up. A region would mistake a half-unpacked directory
    // for a leftover and delete it.
    await this.whenSorted;
    return this.#withLock(spec.files ?? spec.deployment, () => this.#unpack(spec));
  }

  /**
   * Prepares the directories for an instance. The instance counts as a user of the directory until `leave` is called, even
   * across Slipway restarts.
   */
  async enter(spec: InstanceSpec, instance: string): Promise<AppFolder> {
    const { deployment, files } = spec;
    const version = this.#versionFolder(deployment);
    const environment = files === undefined ? undefined : this.environment(files);
    const folder = { root: version.app, data: environment?.data };
    // Fast path for a restart while other instances of the version are running. No files need to move, so a crash-looping
    // worker neither waits for a backup nor interrupts one.
    if (existsSync(this.instanceHome(deployment, instance)) && (await this.#isShared(version, instance)))
      return folder;
    return this.#withLock(files ?? deployment, async () => {
      await mkdir(this.instanceHome(deployment, instance), PRIVATE);
      await this.#unpack(spec);
      await this.#adoptOldFolder(version);
      if (files === undefined || environment === undefined) return folder;
      await mkdir(environment.data, PRIVATE);
      const versions = await this.#findVersions(files);
      for (const each of versions) await environment.finishMove(each);
      const others = versions.filter((other) => other.deployment !== deployment);
      const users = await Promise.all(others.map((other) => other.instances()));
      // Another instance of the same version has already moved the files in.
      if (await this.#isShared(version, instance)) return folder;
      const isAlone = users.flat().length === 0;
      if (isAlone) for (const other of others) await this.#saveAndDelete(other, true);
      // While another version is running, only the live version and the files' owner receive them.
      const live = this.#live.get(files);
      if (isAlone || deployment === live || environment.owner === deployment)
        await environment.moveInto(version, live);
      return folder;
    });
  }

  /** Called when an instance has stopped permanently. */
  async leave(deployment: string, instance: string): Promise<void> {
    await rm(this.instanceHome(deployment, instance), DELETE);
  }

  /**
   * Deletes the directory of a deployment without instances, after saving the files that the deployment created. The last
   * version that ran in an environment keeps its directory until another version starts, so that waking it does not require
   * unpacking.
   */
  clear(deployment: string): Promise<void> {
    const version = this.#versionFolder(deployment);
    const files = version.read()?.files;
    return this.#withLock(files ?? deployment, async () => {
      const versions = files === undefined ? [version] : await this.#findVersions(files);
      const users = await Promise.all(versions.map((each) => each.instances()));
      const isIdle = users.flat().length === 0;
      if (files === undefined ? isIdle : !isIdle && (await version.instances()).length === 0) {
        await this.#saveAndDelete(version);
      }
    });
  }

  isUnpacked(deployment: string): boolean {
    return this.#versionFolder(deployment).isUnpacked;
  }

  /** Returns the environment whose files a deployment uses. */
  filesOf(deployment: string): string | undefined {
    return this.#versionFolder(deployment).read()?.files;
  }

  /**
   * Returns true if `region` is responsible for the instance. The first region is responsible for the instances of removed
   * regions.
   */
  isOf(region: string, instance: string): boolean {
    const [first] = this.#regions;
    return (this.#regions.find((name) => instance.startsWith(`${name}.`)) ?? first) === region;
  }

  /** Returns an instance's own directory, where Slipway stores its state for that instance. */
  instanceHome(deployment: string, instance: string): string {
    return join(this.#versionFolder(deployment).path, instance);
  }

  /** Lists the deployments that have a directory, with the instances that use it. */
  async list(): Promise<readonly { readonly deployment: string; readonly instances: readonly string[] }[]> {
    const versions = await this.#versions();
    return Promise.all(
      versions.map(async (version) => ({
        deployment: version.deployment,
        instances: await version.instances(),
      })),
    );
  }

  /**
   * Returns true if this deployment or an earlier one has written files that the next deployment needs. `environment` is the
   * fallback for a deployment that has no directory yet, as after a restore.
   */
  async keepsFiles(deployment: string, environment?: string): Promise<boolean> {
    const files = this.filesOf(deployment) ?? environment;
    if (files === undefined) return false;
    if (await this.environment(files).hasAny()) return true;
    return (await this.filesInFolder(deployment, files)).length > 0 || this.#hasCreatedFiles(files);
  }

  /**
   * Returns true if the application has created files in any of these places: the environment's `app/` directory, the
   * directory of the version that owns the files, or the directory of a version that has served clients.
   */
  async #hasCreatedFiles(files: string): Promise<boolean> {
    const { owner } = this.environment(files);
    for (const { deployment, mayHoldData } of await this.#findVersions(files)) {
      const counts = mayHoldData || deployment === owner;
      if (counts && (await this.filesInFolder(deployment)).length > 0) return true;
    }
    return (await this.environment(files).waiting()).length > 0;
  }

  /**
   * Returns the files and non-empty directories that were created in the deployment's directory. With `environment`, the
   * result also includes the files that are waiting for a version to start.
   */
  async filesInFolder(deployment: string, environment?: string): Promise<readonly string[]> {
    const version = this.#versionFolder(deployment);
    const files = environment === undefined ? undefined : this.environment(environment);
    // Files can move between the environment's `app/` directory and the version's directory during the search, so list the
    // waiting files both before and after it.
    const paths = new Set(await files?.waiting());
    for (const path of await pathsCreatedByApp(version))
      if (await hasAnyFile(join(version.app, path))) paths.add(path);
    for (const name of (await files?.waiting()) ?? []) paths.add(name);
    return [...paths];
  }

  /** See `Region.conflictingFiles`. */
  async conflictingFiles(one: string, other: string): Promise<readonly string[]> {
    const [first, second] = [this.#versionFolder(one), this.#versionFolder(other)];
    // Search in both directions, so that a file which one version has only shipped does not count.
    const forward = await findDirMergeConflicts(first.app, second.app, await pathsCreatedByApp(first));
    const backward = new Set(
      await findDirMergeConflicts(second.app, first.app, await pathsCreatedByApp(second)),
    );
    return forward.filter((path) => backward.has(path));
  }

  /** See `Region.filesElsewhere`. */
  async filesElsewhere(deployment: string, files: string): Promise<readonly string[]> {
    const paths = new Set<string>();
    for (const version of await this.#findVersions(files)) {
      if (version.deployment === deployment || !version.mayHoldData) continue;
      const { created, modified } = await findRuntimeFileChanges(version);
      for (const path of [...created, ...modified])
        if (await hasAnyFile(join(version.app, path))) paths.add(path);
    }
    return [...new Set([...paths, ...(await this.environment(files).waiting())])];
  }

  /**
   * Runs `work` while none of the environment's files can move, which also keeps the environment's versions from starting.
   * `isAwaited` returns true if another operation is waiting for `work` to finish.
   */
  whileInPlace<Result>(files: string, work: (isAwaited: () => boolean) => Promise<Result>): Promise<Result> {
    const done = this.#withLock(files, () => work(() => this.#work.get(files) !== mine));
    const mine = this.#work.get(files);
    return done;
  }

  /** Permanently deletes an environment's files. None of its instances may be running. */
  deleteFiles(files: string): Promise<void> {
    return this.#withLock(files, async () => {
      for (const version of await this.#findVersions(files)) await rm(version.path, DELETE);
      await rm(this.environment(files).path, DELETE);
    });
  }

  /**
   * Returns true if another program of this version has been started. A program that never started, because of a crash or a
   * full disk, has an empty home directory.
   */
  async #isShared(version: DeploymentDir, instance: string): Promise<boolean> {
    for (const name of await version.instances())
      if (name !== instance && (await listDir(this.instanceHome(version.deployment, name))).length > 0)
        return true;
    return false;
  }

  async #unpack({ deployment, artifact, image, files }: DeploymentFilesSpec): Promise<void> {
    const version = this.#versionFolder(deployment);
    if (version.read() !== undefined) return;
    await rm(version.app, DELETE); // Left by an interrupted attempt. Nothing has run in it.
    await mkdir(version.path, PRIVATE);
    await version.markNew();
    await (image === undefined ? this.#store.unpack(artifact, version.app) : mkdir(version.app, PRIVATE));
    await version.write({ files, contents: await readFileFingerprints(version.app) });
  }

  /**
   * Migrates the old layout. In release 0.1, instances ran in `regions/<region>/<deployment>/app`. Files created in
   * the first region are carried over. Files created in other regions stay where they are.
   */
  async #adoptOldFolder(version: DeploymentDir): Promise<void> {
    const old = join(this.#old, version.deployment);
    const unpacked = version.read();
    if (unpacked === undefined || !existsSync(old)) return;
    const { created } = await findFileChanges(join(old, "app"), unpacked.contents);
    for (const path of created) await movePath(join(old, "app", path), join(version.app, path));
    await rm(old, DELETE);
  }

  /** Finishes the deletions that an earlier process did not complete. */
  async #emptyTrash(): Promise<void> {
    for (const { name } of await listDir(this.#trash).catch(() => [])) {
      await rm(join(this.#trash, name), DELETE).catch(() => undefined); // Retried at the next start.
    }
  }

  /**
   * Saves the files that a version has created, then deletes its directory. `isIdle` is true if no version of the
   * environment is running.
   */
  async #saveAndDelete(version: DeploymentDir, isIdle = false): Promise<void> {
    const files = version.read()?.files;
    if (files !== undefined) {
      const environment = this.environment(files);
      const versions = await this.#findVersions(files);
      for (const each of versions) await environment.finishMove(each);
      // The files of a version that never served clients, such as a half-migrated database, are passed on only if no version
      // is running and no other version has files.
      const isPassedOn =
        version.mayHoldData ||
        environment.owner === version.deployment ||
        (isIdle && !(await this.#hasCreatedFiles(files)));
      const live = this.#live.get(files);
      await environment.moveOutOf(version, isPassedOn, live);
      // Deliver before deleting the version's directory, so that the next start of Slipway repeats an interrupted delivery.
      const running = versions.find(({ deployment }) => deployment === live);
      if (!isIdle && running !== undefined && (await running.instances()).length > 0)
        await environment.deliverTo(running);
    }
    await mkdir(this.#trash, PRIVATE);
    const path = join(this.#trash, randomUUID());
    await renameWithRetry(version.path, path).catch(() => undefined); // The directory was never created.
    rm(path, DELETE).catch(() => undefined); // Retried at the next start.
  }

  #versionFolder(deployment: string): DeploymentDir {
    return new DeploymentDir(this.#apps, deployment);
  }

  async #versions(): Promise<readonly DeploymentDir[]> {
    return (await listDir(this.#apps)).map(({ name }) => this.#versionFolder(name));
  }

  async #findVersions(files: string): Promise<readonly DeploymentDir[]> {
    return (await this.#versions()).filter((version) => version.read()?.files === files);
  }

  async #withLock<Result>(key: string, work: () => Promise<Result>): Promise<Result> {
    const before = this.#work.get(key);
    const mine = (async () => {
      await before?.catch(() => undefined); // Its own caller receives the error.
      return work();
    })();
    this.#work.set(key, mine);
    try {
      return await mine;
    } finally {
      if (this.#work.get(key) === mine) this.#work.delete(key);
    }
  }
}
