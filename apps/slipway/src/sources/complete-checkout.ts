/**
 * Adds submodules and Git LFS files to the checkout of a connected repository. What cannot be fetched permanently causes a
 * warning. Any other failure throws, except that of a Git LFS server whose files are not required.
 */

import { copyFile, chmod, readdir, stat } from "node:fs/promises";
import { join, posix } from "node:path";

import { TerminalError } from "@holdfast/sdk/v1";

import type { DeploymentSource } from "../model/deployment-source.ts";
import type { SourceSizeLimiter } from "../storage/source-size-limits.ts";
import { lfsServerOf, listedUrlOf, resolveGitUrl, type AllowedRemotes } from "./allowed-remotes.ts";
import type { ExternalFiles, LfsFile, Submodule } from "./external-files.ts";
import { downloadLfsObjects } from "./lfs-download.ts";
import { missingFileWarnings, type MissingFile, type SelectSource } from "./missing-files.ts";
import { GitFetchError, type GitRemote } from "./remote-git.ts";
import { findFetchRejection, type RemoteHttpOptions } from "./remote-http.ts";

/** Includes nested submodules. A few commits that name each other repeatedly could otherwise cause millions of fetches. */
const SUBMODULES_MAX = 100;
const TOO_LARGE =
  "They exceed the size limits of a source. List the files that you do not need in .slipwayignore.";

export interface CheckoutCompletion extends RemoteHttpOptions {
  readonly folder: string;
  readonly remotes: AllowedRemotes;
  /** Has counted the commit's own files. */
  readonly limiter: SourceSizeLimiter;
  readonly select: SelectSource;
  /** See `requiresLfsFiles`. */
  readonly isLfsRequired: boolean;
  /** Downloads a commit, counts its files with `limiter`, and writes them to an empty directory. */
  readonly checkOut: (remote: GitRemote, commit: string, directory: string) => Promise<ExternalFiles>;
}

/** The facts that are recorded with the deployment's source. */
export type CheckoutResult = Pick<
  Extract<DeploymentSource, { readonly kind: "git" }>,
  "warnings" | "hasLfsFiles"
>;

interface LfsResult {
  readonly missing: readonly MissingFile[];
  readonly hasDownloads?: boolean;
  readonly hasFailed?: boolean;
}

/** The commit of the connected repository, or that of a submodule. Its paths are relative to the outermost checkout. */
interface CheckedOutRepository extends ExternalFiles {
  readonly remote: GitRemote;
}

/** @throws GitFetchError if a later attempt can succeed. The caller must then discard the checkout. */
export async function completeCheckout(
  files: ExternalFiles,
  options: CheckoutCompletion,
): Promise<CheckoutResult> {
  const missing: MissingFile[] = [];
  const repositories: CheckedOutRepository[] = [{ ...files, remote: options.remotes.connected }];
  let leaveOut = await options.select();
  let count = 0;
  // This loop also visits the repositories that it appends.
  for (const { submodules, remote } of repositories) {
    const before = repositories.length;
    for (const submodule of submodules.filter(({ path }) => !leaveOut(path, true))) {
      const result =
        ++count > SUBMODULES_MAX
          ? `Slipway fetches at most ${SUBMODULES_MAX} submodules.`
          : await addSubmodule(submodule, remote, options);
      if (typeof result === "string")
        missing.push({ kind: "submodule", path: submodule.path, reason: result });
      else repositories.push(result);
    }
    if (repositories.length > before) leaveOut = await options.select();
  }
  const results: LfsResult[] = [];
  for (const repository of repositories) {
    const lfsFiles = repository.lfsFiles.filter(({ path }) => !leaveOut(path, false));
    results.push(await addLfsFiles({ ...repository, lfsFiles }, options));
  }
  const warnings = missingFileWarnings([...missing, ...results.flatMap((result) => result.missing)]);
  const hasLfsFiles = results.some((each) => each.hasDownloads) && !results.some((each) => each.hasFailed);
  return { ...(warnings.length > 0 && { warnings }), ...(hasLfsFiles && { hasLfsFiles }) };
}

/** Returns the reason if the submodule stays empty. */
async function addSubmodule(
  { path, commit, url }: Submodule,
  parent: GitRemote,
  options: CheckoutCompletion,
): Promise<CheckedOutRepository | string> {
  const location = url === undefined ? undefined : resolveGitUrl(url, parent);
  if (location === undefined) return ".gitmodules has no HTTP, SSH or relative URL for them.";
  const remote = options.remotes.find(location);
  if (remote === undefined) return notAllowedText(location);
  const directory = join(options.folder, path);
  if ((await readdir(directory).catch(() => undefined))?.length !== 0)
    return "The commit has other files at the same path.";
  const discardCounts = options.limiter.checkpoint();
  try {
    const { submodules, lfsFiles, lfsUrl } = await options.checkOut(remote, commit, directory);
    const prefix = <Entry extends { readonly path: string }>(entry: Entry): Entry => ({
      ...entry,
      path: posix.join(path, entry.path),
    });
    return { remote, submodules: submodules.map(prefix), lfsFiles: lfsFiles.map(prefix), lfsUrl };
  } catch (error) {
    options.signal.throwIfAborted();
    discardCounts();
    if (isTooLarge(error)) return TOO_LARGE;
    if (!(error instanceof GitFetchError)) throw error;
    const rejection = await findFetchRejection(remote, commit, options);
    if (rejection !== undefined) return rejection;
    throw new GitFetchError(`The submodule ${path} could not be fetched: ${error.message}`);
  }
}

async function addLfsFiles(
  { lfsFiles, lfsUrl, remote }: CheckedOutRepository,
  options: CheckoutCompletion,
): Promise<LfsResult> {
  const { folder, remotes, limiter } = options;
  const describe = (files: readonly LfsFile[], reason: string): MissingFile[] =>
    files.map(({ path }) => ({ kind: "lfs", path, reason }));
  const { plain = [], extended = [] } = Object.groupBy(lfsFiles, (file) =>
    file.hasExtensions ? "extended" : "plain",
  );
  const missing = [describe(extended, "Slipway does not support Git LFS extensions.")];
  if (plain.length === 0) return { missing: missing.flat() };
  const discardCounts = limiter.checkpoint();
  try {
    for (const { size } of plain) limiter.count(0, size);
  } catch (error) {
    discardCounts();
    if (isTooLarge(error)) return { missing: describe(lfsFiles, TOO_LARGE) };
    throw error;
  }
  await limiter.requireSpace();

  // If `.lfsconfig` names a server that is not allowed, the repository's own server may still have the objects.
  const location = lfsUrl === undefined ? undefined : resolveGitUrl(lfsUrl, remote);
  const configured = location && remotes.findLfsServer(location);
  const notAllowed = location && configured === undefined ? notAllowedText(location) : undefined;
  const downloads = Array.from(Map.groupBy(plain, ({ oid, size }) => `${oid} ${size}`).values(), (files) => {
    const [{ oid, size, path }] = files as [LfsFile];
    return { oid, size, destination: join(folder, path), files };
  });
  const { missing: reasons, failure } = await downloadLfsObjects(
    configured ?? lfsServerOf(remote),
    downloads,
    options,
  );
  if (failure !== undefined && options.isLfsRequired)
    throw new GitFetchError(
      `${failure} ${notAllowed ?? "To deploy without these files, list them in .slipwayignore."}`,
    );
  for (const download of downloads) {
    const reason = reasons.get(download);
    if (reason !== undefined) missing.push(describe(download.files, notAllowed ?? reason));
    else
      for (const { path } of download.files.slice(1))
        await copyContent(download.destination, join(folder, path));
  }
  return {
    missing: missing.flat(),
    hasDownloads: reasons.size < downloads.length,
    hasFailed: failure !== undefined,
  };
}

async function copyContent(from: string, to: string): Promise<void> {
  const { mode } = await stat(to);
  await copyFile(from, to);
  await chmod(to, mode);
}

function notAllowedText(location: URL): string {
  return `${listedUrlOf(location)} is not an allowed repository. An administrator can list it with "slipway git connect --allow-repository". Then push a commit.`;
}

function isTooLarge(error: unknown): boolean {
  return error instanceof TerminalError && error.code === "upload_too_large";
}
