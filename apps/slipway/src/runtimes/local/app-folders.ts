import { randomUUID } from "node:crypto";
import { existsSync } from "node:fs";
import { mkdir, rename, rm } from "node:fs/promises";
import { join } from "node:path";

import type { InstanceSpec, VersionSpec } from "../../model/interfaces/region.ts";
import type { TreeStore } from "../../model/interfaces/tree-store.ts";
import { entriesOf, findCreated, listContents, moveOver } from "./created-files.ts";
import { createdBy, EnvironmentFiles } from "./environment-files.ts";
import { filesWithin, hasFile } from "./files-within.ts";
import { VersionFolder } from "./version-folder.ts";

const PRIVATE = { recursive: true, mode: 0o700 };
/** A program that was just killed may still hold its files, on some systems. */
const DELETE = { recursive: true, force: true, maxRetries: 5 };

export interface AppFoldersOptions {
  readonly store: TreeStore;
  /** The data directory. */
  readonly directory: string;
  /** Names of all regions. */
  readonly regions: readonly string[];
}

/** Where an instance runs. */
export interface AppFolder {
  /** The unpacked artifact. */
  readonly root: string;
  /** Files that survive deployments. */
  readonly data: string | undefined;
}

/**
 * The folders that applications run in: `apps/<deployment>`. All instances of a deployment on this machine run in the same one, so
 * they see the same files. Those that survive deployments are in `files/<environment>` (`environment-files.ts`).
 */
export class AppFolders {
  readonly #store: TreeStore;
  readonly #apps: string;
  readonly #files: string;
  /** What is being deleted. Nobody waits for that: dependencies have many files. */
  readonly #trash: string;
  readonly #old: string;
  readonly #regions: readonly string[];
  /** The last work for each environment, or deployment without files. One follows the other. */
  readonly #work = new Map<string, Promise<unknown>>();
  /** Regions that have not said yet which instances of an earlier Slipway go on. */
  readonly #unsorted: Set<string>;
  readonly #sorted = Promise.withResolvers<void>();
  /** Resolves when all regions have said it. Before, an instance that is no longer wanted may use files that a new one needs. */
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

  /** The region has asked the instances of an earlier Slipway to end that are no longer wanted. */
  sorted(region: string): void {
    this.#unsorted.delete(region);
    if (this.#unsorted.size > 0) return;
    this.#sorted.resolve();
    void this.#emptyTrash(); // It handles its errors.
  }

  noteLive(deployment: string): void {
    this.#versionOf(deployment).markLive();
  }

  /** Unpacks the artifact of a deployment, so that its first instance starts at once. */
  async prepare(spec: VersionSpec): Promise<void> {
    // After a crash, workflows go on while the regions sort. These would take a half-unpacked folder for a leftover, and delete it.
    await this.whenSorted;
    return this.#alone(spec.files ?? spec.deployment, () => this.#unpack(spec));
  }

  /** Makes everything ready for an instance to start. It uses the folder until it leaves, also beyond the end of this process. */
  async enter(spec: InstanceSpec, instance: string): Promise<AppFolder> {
    const { deployment, files } = spec;
    const version = this.#versionOf(deployment);
    const environment = files === undefined ? undefined : new EnvironmentFiles(this.#files, files);
    const folder = { root: version.app, data: environment?.data };
    // Nothing moves then. So a worker that ends again and again neither waits for a backup nor interrupts it.
    if (existsSync(this.homeOf(deployment, instance)) && (await this.#hasCompany(version, instance)))
      return folder;
    return this.#alone(files ?? deployment, async () => {
      await mkdir(this.homeOf(deployment, instance), PRIVATE);
      await this.#unpack(spec);
      await this.#adoptOldFolder(version);
      if (files === undefined || environment === undefined) return folder;
      await mkdir(environment.data, PRIVATE);
      const others = (await this.#versionsOf(files)).filter((other) => other.deployment !== deployment);
      const users = await Promise.all(others.map((other) => other.instances()));
      // An instance of the same version has brought the files.
      if (await this.#hasCompany(version, instance)) return folder;
      const isAlone = users.flat().length === 0;
      if (isAlone) for (const other of others) await this.#putAway(other, true);
      // Beside another version, it gets only its own files. Without them, it would overwrite them when it stops.
      if (isAlone || environment.owner === deployment) await environment.moveInto(version);
      return folder;
    });
  }

  /** The instance has ended for good. */
  async leave(deployment: string, instance: string): Promise<void> {
    await rm(this.homeOf(deployment, instance), DELETE);
  }

  /**
   * Deletes the folder of a deployment without instances, when the files that it has created are in safety. The last version of an
   * environment keeps its folder until another one starts: a visitor who wakes it does not wait until it is unpacked.
   */
  clear(deployment: string): Promise<void> {
    const version = this.#versionOf(deployment);
    const files = version.read()?.files;
    return this.#alone(files ?? deployment, async () => {
      const versions = files === undefined ? [version] : await this.#versionsOf(files);
      const users = await Promise.all(versions.map((each) => each.instances()));
      const isIdle = users.flat().length === 0;
      if (files === undefined ? isIdle : !isIdle && (await version.instances()).length === 0) {
        await this.#putAway(version);
      }
    });
  }

  /** The environment whose files a deployment uses. */
  filesOf(deployment: string): string | undefined {
    return this.#versionOf(deployment).read()?.files;
  }

  /** Whether a region looks after an instance. The first one does for regions that are no longer there. */
  isOf(region: string, instance: string): boolean {
    const [first] = this.#regions;
    return (this.#regions.find((name) => instance.startsWith(`${name}.`)) ?? first) === region;
  }

  /** An instance's own folder, for what Slipway has to know about it. */
  homeOf(deployment: string, instance: string): string {
    return join(this.#versionOf(deployment).path, instance);
  }

  /** All deployments that have a folder, with the instances that use it. */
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
   * Whether the deployment or an earlier one has written files that the next one needs. After a restore, the deployment has no folder
   * that names its environment yet, so the caller passes `environment`.
   */
  async keepsFiles(deployment: string, environment?: string): Promise<boolean> {
    const files = this.filesOf(deployment) ?? environment;
    if (files === undefined) return false;
    if (await new EnvironmentFiles(this.#files, files).hasAny()) return true;
    return (await this.filesInFolder(deployment, files)).length > 0 || this.#hasCreatedFiles(files);
  }

  /** Whether files are waiting, or are in the folder of the owner or of a version that has been live. */
  async #hasCreatedFiles(files: string): Promise<boolean> {
    const { owner } = new EnvironmentFiles(this.#files, files);
    for (const { deployment, hasBeenLive } of await this.#versionsOf(files)) {
      const counts = hasBeenLive || deployment === owner;
      if (counts && (await this.filesInFolder(deployment)).length > 0) return true;
    }
    return (await new EnvironmentFiles(this.#files, files).waiting()).length > 0;
  }

  /**
   * The files and non-empty folders that were created in the deployment's folder. With `environment`, the result includes the files that
   * wait for a version to start.
   */
  async filesInFolder(deployment: string, environment?: string): Promise<readonly string[]> {
    const version = this.#versionOf(deployment);
    const files = environment === undefined ? undefined : new EnvironmentFiles(this.#files, environment);
    // Files can move in either direction during the search, so the waiting ones are listed before and after it.
    const paths = new Set(await files?.waiting());
    for (const path of await createdBy(version)) if (await hasFile(join(version.app, path))) paths.add(path);
    for (const name of (await files?.waiting()) ?? []) paths.add(name);
    return [...paths];
  }

  /** Size of an environment's files in bytes, wherever they are at the moment. */
  async sizeOf(files: string): Promise<number> {
    const places = [new EnvironmentFiles(this.#files, files).path];
    for (const version of await this.#versionsOf(files)) {
      places.push(...(await createdBy(version)).map((path) => join(version.app, path)));
    }
    let bytes = 0;
    for (const place of places) for await (const { size } of filesWithin(place)) bytes += size;
    return bytes;
  }

  /**
   * No file of the environment moves during `work`, so no version of it starts. `isAwaited` tells whether something waits for
   * that.
   */
  whileInPlace<Result>(files: string, work: (isAwaited: () => boolean) => Promise<Result>): Promise<Result> {
    const done = this.#alone(files, () => work(() => this.#work.get(files) !== mine));
    const mine = this.#work.get(files);
    return done;
  }

  /** Deletes an environment's files for ever. None of its instances runs any more. */
  deleteFiles(files: string): Promise<void> {
    return this.#alone(files, async () => {
      for (const version of await this.#versionsOf(files)) await rm(version.path, DELETE);
      await rm(new EnvironmentFiles(this.#files, files).path, DELETE);
    });
  }

  /** Whether another program of the version has been started. The home of one that a crash or a full disk has kept from that is empty. */
  async #hasCompany(version: VersionFolder, instance: string): Promise<boolean> {
    for (const name of await version.instances())
      if (name !== instance && (await entriesOf(this.homeOf(version.deployment, name))).length > 0)
        return true;
    return false;
  }

  async #unpack({ deployment, artifact, image, files }: VersionSpec): Promise<void> {
    const version = this.#versionOf(deployment);
    if (version.read() !== undefined) return;
    await rm(version.app, DELETE); // What an interrupted attempt left. Nothing has run in it.
    await mkdir(version.path, PRIVATE);
    await version.markNew();
    await (image === undefined ? this.#store.unpack(artifact, version.app) : mkdir(version.app, PRIVATE));
    await version.write({ files, contents: await listContents(version.app) });
  }

  /**
   * Until commit 8fc2ad8, instances ran in `regions/<region>/<deployment>/app`. What the first of them has created there goes on. What
   * others have created stays where it is.
   */
  async #adoptOldFolder(version: VersionFolder): Promise<void> {
    const old = join(this.#old, version.deployment);
    const unpacked = version.read();
    if (unpacked === undefined || !existsSync(old)) return;
    const created = await findCreated(join(old, "app"), unpacked.contents);
    for (const path of created) await moveOver(join(old, "app", path), join(version.app, path));
    await rm(old, DELETE);
  }

  /** Deletes what an earlier process had no time for. */
  async #emptyTrash(): Promise<void> {
    for (const { name } of await entriesOf(this.#trash).catch(() => [])) {
      await rm(join(this.#trash, name), DELETE).catch(() => undefined); // At the next start.
    }
  }

  /** `isIdle`: no version of the environment is running. */
  async #putAway(version: VersionFolder, isIdle = false): Promise<void> {
    const files = version.read()?.files;
    if (files !== undefined) {
      // A version that was never live passes on its files only if nothing runs and no other version has files to pass on.
      const keepsOwnership = async (owner: string): Promise<boolean> =>
        version.hasBeenLive
          ? (await this.#versionOf(owner).instances()).length > 0 &&
            (await this.filesInFolder(owner)).length > 0
          : !isIdle || this.#hasCreatedFiles(files);
      await new EnvironmentFiles(this.#files, files).moveOutOf(version, keepsOwnership);
    }
    await mkdir(this.#trash, PRIVATE);
    const path = join(this.#trash, randomUUID());
    await rename(version.path, path).catch(() => undefined); // It was never made.
    rm(path, DELETE).catch(() => undefined); // At the next start.
  }

  #versionOf(deployment: string): VersionFolder {
    return new VersionFolder(this.#apps, deployment);
  }

  async #versions(): Promise<readonly VersionFolder[]> {
    return (await entriesOf(this.#apps)).map(({ name }) => this.#versionOf(name));
  }

  async #versionsOf(files: string): Promise<readonly VersionFolder[]> {
    return (await this.#versions()).filter((version) => version.read()?.files === files);
  }

  async #alone<Result>(key: string, work: () => Promise<Result>): Promise<Result> {
    const before = this.#work.get(key);
    const mine = (async () => {
      await before?.catch(() => undefined); // Its caller has the error.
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
