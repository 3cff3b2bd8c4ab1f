import { randomUUID } from "node:crypto";
import { existsSync } from "node:fs";
import { mkdir, readdir, rename, rm } from "node:fs/promises";
import { join } from "node:path";

import { TerminalError } from "@holdfast/sdk";

import { skimText } from "../app-files/text-files.ts";
import { reasonOf } from "../model/error-reason.ts";
import { requireFreeSpace } from "../storage/free-space.ts";
import { SourceBudget } from "../storage/source-budget.ts";
import { PIECE_BYTES } from "../storage/tar-writer.ts";
import { readGitLines, runGit, type GitOptions } from "./run-git.ts";

/** Followed by a commit that is there with its whole history. */
const RECEIVED = "refs/received/";
/** Refs that only keep commits, and of which no client is told. Earlier versions have written those below heads/ and pushed/. */
const HIDDEN = /^refs\/(?:received|heads|pushed)(?:\/|$)/;
const MODE_PRIVATE = 0o700;
/** Of one push, and of a repository. What is deployed is stored elsewhere, so a larger repository is begun anew. */
const PUSH_MB_MAX = 512;
const REPOSITORY_KB_MAX = 2 * 1024 * 1024;
const SUBJECT_BYTES_MAX = 4096;
const SUBMODULES_SHOWN = 100;
const LFS = /^[^#].*\bfilter=lfs\b/m;

/** Git's id for "there is none". */
export const NO_OBJECT = "0".repeat(40);

export interface RefUpdate {
  /** With "refs/" in front. */
  readonly name: string;
  /** What the client was told about it. */
  readonly from: string;
  /** `NO_OBJECT` deletes it. */
  readonly to: string;
}

export interface Contents {
  /** Commits that are there with their whole history. */
  readonly whole: ReadonlySet<string>;
  /** Tags, and what else was pushed that is no branch. */
  readonly refs: ReadonlyMap<string, string>;
}

/** The objects of a push are damaged, or too many. */
export class PackError extends Error {
  override readonly name = "PackError";
}

/**
 * A bare repository for each project that somebody pushes to. It only serves to receive what has changed: branches are rows of the
 * database, and the source of a deployment is in the store as soon as that has begun. So it may be lost at any time.
 */
export class Repositories {
  readonly #directory: string;

  constructor(directory: string) {
    this.#directory = directory;
  }

  /** Makes the repository of a project if there is none. The caller opens one project once at a time. */
  async open(project: string): Promise<void> {
    const path = this.pathOf(project);
    // Git does not know a repository that a crash has left half made.
    const isMade = ["HEAD", "objects/pack", "refs"].every((name) => existsSync(join(path, name)));
    if (isMade && (await sizeKb(path)) <= REPOSITORY_KB_MAX) return;
    await rm(path, { recursive: true, force: true });
    await mkdir(this.#directory, { recursive: true, mode: MODE_PRIVATE });
    await runGit(["init", "--quiet", "--bare", "--template=", "--initial-branch=main", path]);
  }

  pathOf(project: string): string {
    // A name that leads elsewhere gets here only by mistake.
    if (!/^[a-z0-9-]+$/.test(project)) throw new Error(`"${project}" is no name of a project.`);
    return join(this.#directory, `${project}.git`);
  }

  async contents(project: string): Promise<Contents> {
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

  /** Stores the objects of a push: all of them, on the disk, or none. */
  async receive(project: string, pack: AsyncIterable<Uint8Array>): Promise<void> {
    const name = `pack-${randomUUID().replaceAll("-", "")}`;
    // What a crash leaves here, `keepOnly` deletes.
    const incoming = join(this.#directory, name);
    const limit = `--max-input-size=${PUSH_MB_MAX * 1024 * 1024}`;
    try {
      const args = ["index-pack", "--stdin", "--fix-thin", limit, `${incoming}.pack`];
      await this.#git(project, args, { input: whileSpaceLasts(pack, this.#directory) }).catch(
        (error: unknown) => {
          throw new PackError(reasonOf(error));
        },
      );
      // Git sees a pack when its index is there.
      for (const end of [".pack", ".idx"])
        await rename(incoming + end, join(this.pathOf(project), "objects", "pack", name + end));
    } finally {
      for (const end of [".pack", ".idx", ".rev"]) await rm(incoming + end, { force: true });
    }
  }

  /**
   * The commit that an object stands for, with the first line of its message. Undefined if it is none, or if files of it are missing,
   * or, unless it is shallow, of its history.
   */
  async admit(project: string, object: string, isShallow: boolean) {
    const reach = isShallow ? ["--no-walk", object] : [object, "--not", "--all"];
    const text = await this.#git(project, ["rev-list", "--objects", "--quiet", ...reach, "--"])
      .then(() =>
        this.#git(project, ["log", "--no-walk", "--format=%H %s", `${object}^{commit}`, "--"], {
          outputBytesMax: SUBJECT_BYTES_MAX,
        }),
      )
      .catch(() => "");
    const [, commit, message = ""] = /^(\w+) (.*)/.exec(text) ?? [];
    if (commit === undefined) return undefined;
    // Another push of this commit may hold the lock. Without the ref, the next push only sends more than it had to.
    if (!isShallow) await this.#git(project, ["update-ref", RECEIVED + commit, commit]).catch(() => "");
    return { commit, message };
  }

  async isAncestor(project: string, older: string, newer: string): Promise<boolean> {
    return this.#git(project, ["merge-base", "--is-ancestor", older, newer]).then(
      () => true,
      () => false,
    );
  }

  /** Sets or deletes a ref that is no branch. */
  async store(project: string, { name, from, to }: RefUpdate): Promise<void> {
    if (HIDDEN.test(name)) throw new Error("Slipway needs this name itself");
    if (to !== NO_OBJECT)
      await this.#git(project, ["rev-list", "--objects", "--quiet", to, "--not", "--all", "--"]);
    await this.#git(project, ["update-ref", name, to, from]);
  }

  /** Joins the packs of many pushes, when it is worth it. Commits of shallow clones have no ref, and go after two weeks. */
  async compact(project: string): Promise<void> {
    await this.#git(project, ["gc", "--auto", "--quiet"]);
  }

  #git(project: string, args: readonly string[], options: GitOptions = {}): Promise<string> {
    return runGit(args, { ...options, environment: { GIT_DIR: this.pathOf(project) } });
  }

  /** Writes the files of a commit into a new folder. Returns what the user may not expect, in whole sentences. */
  async checkOut(project: string, commit: string, folder: string): Promise<readonly string[]> {
    const path = this.pathOf(project);
    if (!existsSync(path)) throw notFound(`The repository of ${project} is not there any more. Push again.`);
    await mkdir(folder, { recursive: true, mode: MODE_PRIVATE });
    const environment = { GIT_INDEX_FILE: `${folder}.index`, GIT_DIR: path, GIT_WORK_TREE: folder };
    try {
      const submodules = await measure(path, commit, new SourceBudget(folder));
      await runGit(["read-tree", "-m", "-u", commit], { environment });
      const attributes = skimText(join(folder, ".gitattributes"));
      return [
        ...(submodules.length === 0
          ? []
          : [`Submodules are not pushed, so these folders are empty: ${submodules.join(", ")}.`]),
        ...(LFS.test(attributes)
          ? ["Files in Git LFS are not pushed: in their place are texts that point to them."]
          : []),
      ];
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
 * Checks the files of a commit against the budget without writing them, and returns the paths of its submodules. A push of a few
 * hundred bytes can describe billions of files, because trees can share subtrees.
 */
async function measure(repository: string, commit: string, budget: SourceBudget): Promise<readonly string[]> {
  const submodules: string[] = [];
  await readGitLines(
    ["ls-tree", "-r", "-t", "--long", commit],
    { environment: { GIT_DIR: repository } },
    (line) => {
      const [, type, size, path = ""] = /^\d+ (\w+) \w+ +(\S+)\t(.*)/.exec(line) ?? [];
      budget.count(1, (Number(size) || 0) + path.length);
      if (type === "commit" && submodules.length < SUBMODULES_SHOWN) submodules.push(path);
    },
  );
  await budget.requireSpace();
  return submodules;
}

/** Fails when the disk fills up, but only at the end of the pack: a client reads the response after it has sent everything. */
async function* whileSpaceLasts(
  pack: AsyncIterable<Uint8Array>,
  directory: string,
): AsyncGenerator<Uint8Array> {
  let failure: Error | undefined;
  let bytes = 0;
  for await (const piece of pack) {
    if (failure !== undefined) continue;
    yield piece;
    bytes += piece.length;
    if (bytes < PIECE_BYTES) continue;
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

function notFound(message: string): TerminalError {
  return new TerminalError(message, { code: "source_not_found", status: 410 });
}
