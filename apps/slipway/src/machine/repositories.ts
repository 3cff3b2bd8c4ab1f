import { existsSync } from "node:fs";
import { mkdir, readdir, readFile, rm } from "node:fs/promises";
import { join } from "node:path";

import { TerminalError } from "@holdfast/sdk";

import { runGit } from "./run-git.ts";

const BRANCHES = "refs/heads/";
/** What was pushed last, whatever became of it: so the next push only sends what is new. */
const PUSHED = "refs/pushed/";
const MODE_PRIVATE = 0o700;
/** Of one push, and of a repository. What is deployed is stored elsewhere, so a larger repository is begun anew. */
const PUSH_MB_MAX = 512;
const REPOSITORY_KB_MAX = 2 * 1024 * 1024;
const LFS = /^[^#].*\bfilter=lfs\b/m;

/**
 * A bare repository for each project that somebody pushes to. It only serves to receive what has changed: the source of a deployment is
 * in the store as soon as that has begun.
 */
export class Repositories {
  readonly #directory: string;

  constructor(directory: string) {
    this.#directory = directory;
  }

  /** The repository of a project, which is made if there is none. */
  async open(project: string): Promise<string> {
    const path = this.pathOf(project);
    if (existsSync(join(path, "HEAD")) && (await sizeKb(path)) > REPOSITORY_KB_MAX)
      await rm(path, { recursive: true, force: true });
    if (!existsSync(join(path, "HEAD"))) {
      await mkdir(this.#directory, { recursive: true, mode: MODE_PRIVATE });
      await runGit(["init", "--quiet", "--bare", "--template=", "--initial-branch=main", path]);
      await runGit(["-C", path, "config", "receive.maxInputSize", `${PUSH_MB_MAX}m`]);
    }
    return path;
  }

  pathOf(project: string): string {
    // A name that leads elsewhere gets here only by mistake.
    if (!/^[a-z0-9-]+$/.test(project)) throw new Error(`"${project}" is no name of a project.`);
    return join(this.#directory, `${project}.git`);
  }

  /** Branches with their commits. */
  async branches(project: string): Promise<ReadonlyMap<string, string>> {
    const text = await runGit([
      "-C",
      this.pathOf(project),
      "for-each-ref",
      "--format=%(objectname) %(refname)",
      BRANCHES,
    ]);
    const lines = text.split("\n").filter((line) => line !== "");
    return new Map(
      lines.map((line) => {
        const [commit = "", ...name] = line.split(" ");
        return [name.join(" ").slice(BRANCHES.length), commit];
      }),
    );
  }

  /** The branch is not at this commit any more, as far as a push is concerned: pushing it again deploys it again. */
  async forget(project: string, branch: string, commit: string): Promise<void> {
    const path = this.pathOf(project);
    await runGit(["-C", path, "update-ref", `${PUSHED}${branch}`, commit]);
    await runGit(["-C", path, "update-ref", "-d", `${BRANCHES}${branch}`, commit]);
  }

  /** First line of a commit's message. */
  async subjectOf(project: string, commit: string): Promise<string> {
    return (await runGit(["-C", this.pathOf(project), "log", "-1", "--format=%s", commit, "--"])).trim();
  }

  /** Writes the files of a commit into a new folder. Returns what the user may not expect, in whole sentences. */
  async checkOut(project: string, commit: string, folder: string): Promise<readonly string[]> {
    const path = this.pathOf(project);
    if (!existsSync(path)) throw notFound(`The repository of ${project} is not there any more. Push again.`);
    await mkdir(folder, { recursive: true, mode: MODE_PRIVATE });
    const environment = { GIT_INDEX_FILE: `${folder}.index`, GIT_DIR: path, GIT_WORK_TREE: folder };
    try {
      await runGit(["read-tree", "-m", "-u", commit], { environment });
      const submodules = (await runGit(["ls-files", "--stage"], { environment }))
        .split("\n")
        .filter((line) => line.startsWith("160000 "))
        .map((line) => line.split("\t")[1]);
      const attributes = await readFile(join(folder, ".gitattributes"), "utf8").catch(() => "");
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

async function sizeKb(path: string): Promise<number> {
  const text = await runGit(["-C", path, "count-objects", "-v"]);
  const sizes = Array.from(text.matchAll(/^size(?:-pack)?: (\d+)$/gm), ([, kb]) => Number(kb));
  return sizes.reduce((sum, each) => sum + each, 0);
}

function notFound(message: string): TerminalError {
  return new TerminalError(message, { code: "source_not_found", status: 410 });
}
