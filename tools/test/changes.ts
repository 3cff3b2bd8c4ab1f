// Reads the recent changes from Git, because CI has no base branch to compare with.

import { spawnSync } from "node:child_process";

/** Commits that are this much older than the latest commit count as already tested. */
const RECENT_SECONDS = 24 * 60 * 60;
const COMMITS_MAX = 500;

export interface History {
  /** The changed paths of each commit, newest first. The first entry also includes the uncommitted changes. */
  readonly changes: readonly (readonly string[])[];
  /** Derived from the latest commit's hash, so that a commit always gets the same tests. */
  readonly rotation: number;
}

/** Reads the recent history. Outside a repository, such as in an unpacked archive, it reports no changes. */
export function readHistory(root: string): History {
  const git = (...args: string[]): string =>
    spawnSync("git", args, { cwd: root, encoding: "utf8", maxBuffer: Infinity }).stdout ?? "";
  const paths = ["--name-only", "--no-renames", "-z"];
  // A merge includes all the changes that it brings in. Skip the first commit of a shallow clone, which has no parent and
  // would list every file.
  const options = ["--first-parent", "-m", "--min-parents=1", `--max-count=${COMMITS_MAX}`];
  const commits = git("log", ...options, ...paths, "--format=%x01%ct")
    .split("\u0001")
    .slice(1)
    .map((text) => {
      const [seconds, ...changed] = pathsIn(text);
      return { seconds: Number(seconds), changed };
    });
  const [last, ...earlier] = commits;
  const uncommitted = git("diff", ...paths, "HEAD") + git("ls-files", "--others", "--exclude-standard", "-z");
  const recent = earlier.filter(({ seconds }) => seconds > (last?.seconds ?? 0) - RECENT_SECONDS);
  return {
    changes: [[...pathsIn(uncommitted), ...(last?.changed ?? [])], ...recent.map(({ changed }) => changed)],
    rotation: Number.parseInt(git("rev-parse", "--verify", "--quiet", "HEAD").slice(0, 8), 16) || 0,
  };
}

function pathsIn(text: string): string[] {
  return text.split(/[\0\n]/).filter((path) => path !== "");
}
