import { randomBytes } from "node:crypto";
import { mkdir, rm } from "node:fs/promises";
import { join, relative, sep } from "node:path";
import { isDeepStrictEqual } from "node:util";

import { TerminalError } from "@holdfast/sdk/v1";

import { type AppUploadSelection, inspectApp } from "../builders/app-source.ts";
import type { SlipwayDb } from "../database/database.ts";
import { readGitLink } from "../database/git-connections.ts";
import { deploymentQuery, findDbRow, updateRow } from "../database/queries.ts";
import { isRestoredWithoutSource } from "../database/restored-deployments.ts";
import { sourceWarnings, type DeploymentSource } from "../model/deployment-source.ts";
import { errorSummary } from "../model/error-messages.ts";
import { withWarningLines } from "../model/image-warnings.ts";
import type { BlobInfo } from "../model/interfaces/blobs.ts";
import {
  type DirTreeRef,
  type ExcludeFilter,
  formatFileCount,
  type FileTreeStore,
  type SourceUploadLookup,
} from "../model/interfaces/file-tree-store.ts";
import type { UploadStore } from "../model/interfaces/object-store.ts";
import type { DeployStepStore } from "../model/interfaces/step-recorder.ts";
import { unpackArchive } from "../storage/archive-file.ts";
import { readFileData } from "../storage/folder-blob-store.ts";
import { diskFullError, isDiskFull } from "../storage/free-space.ts";
import { SourceSizeLimiter } from "../storage/source-size-limits.ts";
import type { CheckoutResult } from "./complete-checkout.ts";
import type { GitRepositories } from "./git-repositories.ts";
import { requiresLfsFiles } from "./lfs-requirement.ts";
import { pushWarnings } from "./missing-files.ts";
import type { RemoteCommits } from "./remote-commits.ts";
import { GitFetchError } from "./remote-git.ts";
import { findStoredSource } from "./stored-source.ts";

const BYTES_PER_KB = 1024;
const SUFFIX_BYTES = 4;

type GitSource = Extract<DeploymentSource, { readonly kind: "git" }>;

export interface AppSourceProviderDeps {
  readonly database: SlipwayDb;
  readonly store: FileTreeStore;
  readonly recorder: DeployStepStore;
  readonly repositories: GitRepositories;
  readonly commits?: Pick<RemoteCommits, "use">;
  readonly objects: UploadStore;
  readonly workDirectory: string;
  readonly dataDirectory: string;
  /** See `InspectAppOptions`. */
  readonly buildsImages?: boolean;
  readonly needsDockerfile?: boolean;
}

/** Provides sources from local directories, Git pushes, connected repositories, and uploads from other machines. */
export class AppSourceProvider implements SourceUploadLookup {
  readonly #parts: AppSourceProviderDeps;
  /**
   * In-flight lookups by deployment. Lookups can overlap, because the workflow polls for a late source while the request
   * that created the deployment may still be archiving it.
   */
  readonly #inFlight = new Map<string, Promise<DirTreeRef | null>>();

  constructor(parts: AppSourceProviderDeps) {
    this.#parts = parts;
  }

  async find(deployment: string): Promise<DirTreeRef | null> {
    const earlier = this.#inFlight.get(deployment);
    // An upload may have arrived since the earlier call checked.
    if (earlier !== undefined) return (await earlier) ?? this.find(deployment);
    const found = this.#fetch(deployment).finally(() => this.#inFlight.delete(deployment));
    this.#inFlight.set(deployment, found);
    return found;
  }

  async #fetch(deployment: string): Promise<DirTreeRef | null> {
    const row = await findDbRow(this.#parts.database.read, "deployment", deployment, ["source"]);
    if (row === undefined) return null;
    const source = JSON.parse(row.source) as DeploymentSource;
    if (source.kind === "image" || source.kind === "deployment") return null;
    const stored = await findStoredSource(this.#parts, deployment, sourceWarnings(source));
    if (stored !== undefined) return stored;
    switch (source.kind) {
      case "directory":
        // Unlike a commit or an upload, a directory has no digest that shows whether it has changed since the backup.
        if (await isRestoredWithoutSource(this.#parts.database.read, deployment))
          throw missingFromBackup(source.directory);
        return this.pack(deployment, source.directory);
      case "git":
        return this.#checkOut(deployment, source);
      case "upload":
        return this.#storeUpload(deployment, source.upload);
    }
  }

  /** Stores a source that was uploaded from another machine. Returns null while the upload is still in progress. */
  async #storeUpload(deployment: string, upload: string): Promise<DirTreeRef | null> {
    const { database, objects, store, recorder, workDirectory } = this.#parts;
    const announced = await findDbRow(database.read, "upload", upload, ["bytes", "sha256"]);
    if (announced === undefined) return null;
    const step = { deployment, name: "upload", key: `upload:${deployment}` };
    // If the store is unreachable, record the error as a failed attempt of the step.
    const isThere = await objects.has(upload).catch(async (error: unknown) => {
      await recorder.record(step, () => Promise.reject(error as Error));
      return true; // `record` succeeds here only if an earlier attempt already stored the source.
    });
    if (!isThere) return null;
    const folder = join(workDirectory, `${deployment}-${randomBytes(SUFFIX_BYTES).toString("hex")}`);
    const file = `${folder}.archive`;
    try {
      return await recorder.record(
        step,
        async () => {
          requireSame(await objects.fetch(upload, file), announced);
          await mkdir(folder, { recursive: true });
          await unpackSource(file, folder);
          return store.put(folder, deployment, () => false);
        },
        formatSize,
      );
    } finally {
      await rm(file, { force: true });
      await rm(folder, { recursive: true, force: true });
    }
  }

  /** Returns null while a connected repository is unreachable. The workflow then asks again. */
  async #checkOut(deployment: string, source: GitSource): Promise<DirTreeRef | null> {
    const { recorder, workDirectory } = this.#parts;
    const folder = join(workDirectory, `${deployment}-${randomBytes(SUFFIX_BYTES).toString("hex")}`);
    try {
      const { warnings: _warnings, hasLfsFiles: _hasLfsFiles, ...requested } = source;
      const checkedOut = { ...requested, ...(await this.#writeCommit(deployment, source, folder)) };
      // The row changes before the source is stored, so it describes the attempt that stores it.
      if (!isDeepStrictEqual(checkedOut, source)) await this.#saveSource(deployment, checkedOut);
      return await this.pack(deployment, folder, checkedOut);
    } catch (error) {
      if (!(error instanceof GitFetchError)) throw error;
      // The failed attempt shows users why the deployment waits.
      const step = { deployment, name: "upload", key: `upload:${deployment}` };
      return await recorder.record<DirTreeRef>(step, () => Promise.reject(error)).catch(() => null);
    } finally {
      await rm(folder, { recursive: true, force: true });
    }
  }

  async #writeCommit(deployment: string, source: GitSource, folder: string): Promise<CheckoutResult> {
    const { database, repositories, commits } = this.#parts;
    const { connection, repository, commit } = source;
    // The application may be recognizable only with its missing files. Until then, every file counts.
    const select = (): Promise<ExcludeFilter> =>
      this.#selectFiles(folder, source).then(
        (selection) => toCheckoutFilter(folder, selection),
        () => () => false,
      );
    if (connection === undefined || commits === undefined) {
      const warnings = await pushWarnings(await repositories.checkOut(repository, commit, folder), select);
      return warnings.length === 0 ? {} : { warnings };
    }
    const owner = await deploymentQuery(database.read, deployment)
      .select("environment.projectId")
      .executeTakeFirst();
    const link = owner && (await readGitLink(database.read, owner.projectId));
    // A list applies only to the token with which it was given.
    const allowedRepositories =
      (link?.connection === connection ? link.allowedRepositories : undefined) ?? [];
    const isLfsRequired = await requiresLfsFiles(database.read, deployment);
    return commits.use(connection, commit, (fetched) =>
      fetched.checkOut(folder, { allowedRepositories, select, isLfsRequired }),
    );
  }

  /** Archives and stores a directory as a deployment's source. Repeated calls return the first result. */
  async pack(deployment: string, directory: string, commit?: GitSource): Promise<DirTreeRef> {
    const { store, recorder, dataDirectory, buildsImages, needsDockerfile } = this.#parts;
    const notes: string[] = [];
    return recorder.record(
      { deployment, name: "upload", key: `upload:${deployment}` },
      async () => {
        const source =
          commit === undefined
            ? inspectApp(directory, dataDirectory, { buildsImages, needsDockerfile })
            : await this.#inspectCommit(deployment, directory, commit);
        const tree = await store.put(source.root, deployment, source.leaveOut);
        notes.push(...source.notices);
        return tree;
      },
      (tree) => {
        const text = notes.length === 0 ? formatSize(tree) : `${formatSize(tree)}. ${notes.join(" ")}`;
        const warnings = commit?.warnings ?? [];
        return withWarningLines(warnings.length === 0 ? text : text.replace(/\.$/, ""), warnings);
      },
    );
  }

  /**
   * Selects the build context of a commit, and records the application's directory within it. The row changes before the
   * source is stored, so every build sees it. A repetition after a crash writes the same value.
   */
  async #inspectCommit(deployment: string, checkout: string, source: GitSource): Promise<AppUploadSelection> {
    const selection = await this.#selectFiles(checkout, source);
    if (selection.folder !== undefined)
      await this.#saveSource(deployment, { ...source, folder: selection.folder });
    return selection;
  }

  async #selectFiles(checkout: string, source: GitSource): Promise<AppUploadSelection> {
    const { store, dataDirectory, buildsImages, needsDockerfile } = this.#parts;
    // This rejects links that leave the commit. `inspectApp` would follow them, and quote Slipway's own files in errors.
    if (needsDockerfile === true) await store.digestOf(checkout, () => false);
    const directory = join(checkout, source.commitFolder ?? "");
    return inspectApp(directory, dataDirectory, { checkout, buildsImages, needsDockerfile });
  }

  #saveSource(deployment: string, source: GitSource): Promise<void> {
    const row = { source: JSON.stringify(source) };
    return this.#parts.database.change((change) => updateRow(change, "deployment", deployment, row));
  }

  digestOf(directory: string): Promise<string> {
    const { store, dataDirectory, buildsImages } = this.#parts;
    const { root, leaveOut } = inspectApp(directory, dataDirectory, { buildsImages });
    return store.digestOf(root, leaveOut);
  }
}

/** Converts a selection's filter, which expects a traversal of the build context, to one for any path of the checkout. */
function toCheckoutFilter(checkout: string, { root, leaveOut }: AppUploadSelection): ExcludeFilter {
  return (path, isFolder) => {
    const names = relative(root, join(checkout, path)).split(sep);
    const isOmitted = (_: string, index: number): boolean =>
      leaveOut(names.slice(0, index + 1).join("/"), isFolder || index < names.length - 1);
    return names[0] === ".." || names.some(isOmitted);
  };
}

function missingFromBackup(directory: string): TerminalError {
  return new TerminalError(
    `The restored backup was taken before this deployment's source was stored, and ${directory} may have changed since then. Deploy the directory again.`,
    { code: "source_not_found", status: 410 },
  );
}

function requireSame(arrived: BlobInfo, announced: BlobInfo): void {
  if (arrived.bytes === announced.bytes && arrived.sha256 === announced.sha256) return;
  const info = `the digest of the ${arrived.bytes} bytes received does not match the digest of the ${announced.bytes} bytes sent`;
  throw new TerminalError(`The source is corrupt: ${info}.`, { code: "upload_corrupt", status: 422 });
}

function formatSize(tree: DirTreeRef): string {
  return `${formatFileCount(tree)}, ${Math.ceil(tree.bytes / BYTES_PER_KB)} kB`;
}

/**
 * Unpacks a source archive. Its digest has been verified, so an unpacking error means that the archive was already invalid
 * when it was sent.
 */
async function unpackSource(file: string, folder: string): Promise<void> {
  try {
    await unpackArchive(readFileData(file), folder, new SourceSizeLimiter(folder));
  } catch (error) {
    if (error instanceof TerminalError) throw error;
    if (isDiskFull(error)) throw diskFullError(`The disk that contains ${folder} is full.`);
    throw new TerminalError(`The source cannot be unpacked: ${errorSummary(error)}`, {
      code: "source_invalid",
      status: 422,
    });
  }
}
