import { randomUUID } from "node:crypto";
import { existsSync } from "node:fs";
import { mkdir, readdir, rm } from "node:fs/promises";
import { join, resolve } from "node:path";

import { TerminalError } from "@holdfast/sdk/v1";

import { errorSummary } from "../model/error-messages.ts";
import type { PathIds } from "../model/git-head.ts";
import { requireFreeSpace } from "../storage/free-space.ts";
import { renameWithRetry } from "../storage/rename-with-retry.ts";
import { SourceSizeLimiter } from "../storage/source-size-limits.ts";
import { FILE_CHUNK_BYTES } from "../storage/tar-writer.ts";
import { findExternalFiles, type ExternalFiles } from "./external-files.ts";
import { forEachGitOutputLine, runGit, type GitOptions } from "./run-git.ts";

/** The ref prefix for commits that were received with their full history. The commit id follows it. */
const RECEIVED = "refs/received/";
/**
 * Refs that only keep commits reachable and are never advertised to clients. Earlier versions wrote them under heads/ and
 * pushed/.
 */
const HIDDEN = /^refs\/(?:received|heads|pushed)(?:\/|$)/;
/**
 * Size limits for one push and for a repository. Deployed sources are stored elsewhere, so an oversized repository can
 * simply be recreated.
 */
const PUSH_MB_MAX = 512;
const REPOSITORY_KB_MAX = 2 * 1024 * 1024;
const SUBJECT_BYTES_MAX = 4096;

/** Git's null object id. */
export const GIT_NULL_OBJECT_ID = "0".repeat(40);

export interface RefUpdate {
  /** The full ref name, starting with "refs/". */
  readonly name: string;
  /** The value that was advertised to the client. */
  readonly from: string;
  /** The new value. `GIT_NULL_OBJECT_ID` deletes the ref. */
  readonly to: string;
}

export interface GitCommitsAndRefs {
  /** Commits that are present with their full history. */
  readonly whole: ReadonlySet<string>;
  /** Tags and other pushed refs that are not branches. */
  readonly refs: ReadonlyMap<string, string>;
}

/** The objects of a push are corrupt or exceed the size limit. */
export class PackError extends Error {
  override readonly name = "PackError";
}

/**
 * Keeps a bare repository for each project that receives pushes. The repository exists only to make pushes incremental.
 * Losing it is harmless, because branches are stored in the database and a deployment's source is in the store as soon as
 * the deployment has started.
 */
export class GitRepositories {
  /** True if repositories are routinely lost or outdated, as with replicas after every failover. */
  readonly isCache: boolean;
  readonly #directory: string;

  constructor(directory: string, { isCache = false }: { readonly isCache?: boolean } = {}) {
    this.isCache = isCache;
    this.#directory = directory;
  }

  /** Creates a project's repository if it does not exist. The caller must serialize calls for each project. */
  async open(project: string): Promise<void> {
    const path = this.pathOf(project);
    // Git does not recognize a repository that a crash left half-initialized.
    const isMade = ["HEAD", "objects/pack", "refs"].every((name) => existsSync(join(path, name)));
    if (isMade && (await sizeKb(path)) <= REPOSITORY_KB_MAX) return;
    await rm(path, { recursive: true, force: true });
    await mkdir(this.#directory, { recursive: true, mode: 0o700 });
    await runGit(["init", "--quiet", "--bare", "--template=", "--initial-branch=main", path]);
  }

  pathOf(project: string): string {
    // A safeguard: only a bug could pass a name that escapes the directory.
    if (!/^[a-z0-9-]+$/.test(project)) throw new Error(`"${project}" is not a valid project name.`);
    return join(this.#directory, `${project}.git`);
  }

  async contents(project: string): Promise<GitCommitsAndRefs> {
    const text = await this.#git(project, ["for-each-ref", "--format=%(refname) %(objectname)"]);
    const all = Array.from(
      text.matchAll(/^([^ \n]+) (\w+)$/gm),
      ([, name = "", id = ""]) => [name, id] as const,
    );
    return {
      whole: new Set(all.map(([, id]) => id)),
      refs: new Map(all.filter(([name]) => !HIDDEN.test(name))),
    };
  }

  /** Stores the objects of a push atomically and durably. */
  async receive(project: string, pack: AsyncIterable<Uint8Array>): Promise<void> {
    const name = `pack-${randomUUID().replaceAll("-", "")}`;
    // `keepOnly` deletes any files that a crash leaves here.
    const incoming = join(this.#directory, name);
    const limit = `--max-input-size=${PUSH_MB_MAX * 1024 * 1024}`;
    try {
      const args = ["index-pack", "--stdin", "--fix-thin", limit, `${incoming}.pack`];
      await this.#git(project, args, { input: withSpaceCheck(pack, this.#directory) }).catch(
        (error: unknown) => {
          throw new PackError(errorSummary(error));
        },
      );
      // Git sees a pack only once its index exists.
      for (const end of [".pack", ".idx"])
        await renameWithRetry(incoming + end, join(this.pathOf(project), "objects", "pack", name + end));
    } finally {
      for (const end of [".pack", ".idx", ".rev"]) await rm(incoming + end, { force: true });
    }
  }

  /**
   * Resolves an object to a commit, the first line of its message, and its author. Returns undefined if the object is not a
   * commit or any of its files are missing. Unless `isShallow`, the full history must be present too.
   */
  async admit(project: string, object: string, isShallow: boolean) {
    const reach = isShallow ? ["--no-walk", object] : [object, "--not", "--all"];
    const text = await this.#git(project, ["rev-list", "--objects", "--quiet", ...reach, "--"])
      .then(() =>
        this.#git(project, ["log", "--no-walk", "--format=%H %s%n%an", `${object}^{commit}`, "--"], {
          outputBytesMax: SUBJECT_BYTES_MAX,
        }),
      )
      .catch(() => "");
    const [, commit, message = "", author] = /^(\w+) (.*)(?:[^\n]*\n(.+))?/.exec(text) ?? [];
    if (commit === undefined) return undefined;
    // Ignore errors, because another push of this commit may hold the ref lock. Without the ref, the next push merely sends
    // more objects than necessary.
    if (!isShallow) await this.#git(project, ["update-ref", RECEIVED + commit, commit]).catch(() => "");
    return { commit, message, ...(author === undefined ? {} : { author }) };
  }

  async isAncestor(project: string, older: string, newer: string): Promise<boolean> {
    return this.#git(project, ["merge-base", "--is-ancestor", older, newer]).then(
      () => true,
      () => false,
    );
  }

  /** Returns whether the normalized path is a directory of the commit. Symbolic links and submodules are not followed. */
  async hasDirectory(project: string, commit: string, path: string): Promise<boolean> {
    if (path === ".") return true;
    const type = await this.#git(project, ["cat-file", "-t", `${commit}:${path}`]).catch(() => "");
    return type.trim() === "tree";
  }

  /** Returns the object IDs of normalized paths. The ID of a file includes its mode. */
  async pathIds(project: string, commit: string, paths: readonly string[]): Promise<PathIds> {
    const ids: PathIds[number][] = [];
    for (const path of paths) {
      const args =
        path === "."
          ? ["rev-parse", `${commit}^{tree}`]
          : ["--literal-pathspecs", "ls-tree", commit, "--", path];
      const [id = ""] = (await this.#git(project, args)).trim().split("\t");
      ids.push([path, id === "" ? null : id]);
    }
    return ids;
  }

  /** Sets or deletes a ref that is not a branch. */
  async store(project: string, { name, from, to }: RefUpdate): Promise<void> {
    if (HIDDEN.test(name)) throw new Error("this name is reserved by Slipway");
    if (to !== GIT_NULL_OBJECT_ID)
      await this.#git(project, ["rev-list", "--objects", "--quiet", to, "--not", "--all", "--"]);
    await this.#git(project, ["update-ref", name, to, from]);
  }

  /**
   * Repacks the repository when enough packs have accumulated. Commits from shallow clones have no ref, and are pruned after
   * two weeks.
   */
  async compact(project: string): Promise<void> {
    await this.#git(project, ["gc", "--auto", "--quiet"]);
  }

  #git(project: string, args: readonly string[], options: GitOptions = {}): Promise<string> {
    return runGit(args, { ...options, environment: { GIT_DIR: this.pathOf(project) } });
  }

  /** Writes a commit's files to a new or empty directory. Returns the submodules and Git LFS files, which it does not fetch. */
  async checkOut(
    project: string,
    commit: string,
    folder: string,
    limiter = new SourceSizeLimiter(folder),
  ): Promise<ExternalFiles> {
    const path = this.pathOf(project);
    const findCommit = ["rev-list", "--no-walk", "--ignore-missing", commit, "--"];
    if (!existsSync(path) || (await this.#git(project, findCommit)).trim() === "")
      throw new TerminalError(`The pushed commit of ${project} no longer exists. Push again.`, {
        code: "source_not_found",
        status: 410,
      });
    await mkdir(folder, { recursive: true, mode: 0o700 });
    // The directory of a submodule is inside the source, so the index cannot be next to it. `keepOnly` deletes leftovers.
    const index = resolve(this.#directory, `index-${randomUUID()}`);
    const environment = { GIT_INDEX_FILE: index, GIT_DIR: resolve(path), GIT_WORK_TREE: resolve(folder) };
    try {
      await measure(path, commit, limiter);
      await runGit(["read-tree", "-m", "-u", commit], { environment });
      return await findExternalFiles(folder, commit, environment);
    } finally {
      await rm(environment.GIT_INDEX_FILE, { force: true });
    }
  }

  /** Deletes the repositories of projects that do not exist. */
  async keepOnly(projects: readonly string[]): Promise<void> {
    if (!existsSync(this.#directory)) return;
    for (const name of await readdir(this.#directory))
      if (!projects.includes(name.replace(/\.git$/, "")))
        await rm(join(this.#directory, name), { recursive: true, force: true });
  }
}

/**
 * Checks the files of a commit against the budget without writing them. A push of a few hundred bytes can describe billions of
 * files, because trees can share subtrees.
 */
async function measure(repository: string, commit: string, budget: SourceSizeLimiter): Promise<void> {
  await forEachGitOutputLine(
    ["ls-tree", "-r", "-t", "--long", commit],
    { environment: { GIT_DIR: repository } },
    (line) => {
      const [, size, path = ""] = /^\d+ \w+ \w+ +(\S+)\t(.*)/.exec(line) ?? [];
      budget.count(1, (Number(size) || 0) + path.length);
    },
  );
  await budget.requireSpace();
}

/**
 * Yields the chunks of a pack, and fails if the disk fills up. The error is thrown only after the whole pack has been read,
 * because a client reads the response only after it has sent everything.
 */
async function* withSpaceCheck(
  pack: AsyncIterable<Uint8Array>,
  directory: string,
): AsyncGenerator<Uint8Array> {
  let failure: Error | undefined;
  let bytes = 0;
  for await (const chunk of pack) {
    if (failure !== undefined) continue;
    yield chunk;
    bytes += chunk.length;
    if (bytes < FILE_CHUNK_BYTES) continue;
    await requireFreeSpace(directory, bytes).catch((error: Error) => (failure = error));
    bytes = 0;
  }
  if (failure !== undefined) throw failure;
}

async function sizeKb(path: string): Promise<number> {
  const text = await runGit(["count-objects", "-v"], { environment: { GIT_DIR: path } });
  const sizes = Array.from(text.matchAll(/^size(?:-pack)?: (\d+)$/gm), ([, kb]) => Number(kb));
  return sizes.reduce((sum, each) => sum + each, 0);
}
