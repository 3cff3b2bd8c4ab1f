/** Checks Git before a download. An older Git ignores the environment variables that carry the token and the limits. */

import { GitFetchError } from "./remote-git.ts";
import { NoGitError, runGit } from "./run-git.ts";

const REQUIRED = { major: 2, minor: 31 };

export const GIT_INSTALL_ACTION = `Install Git ${REQUIRED.major}.${REQUIRED.minor} or later on Slipway's machine.`;

export class UnsupportedGitError extends GitFetchError {}

/** Returns the reason why Git cannot download commits, if any. The result is not cached, so an installation needs no restart. */
export async function findGitVersionProblem(): Promise<string | undefined> {
  let output: string;
  try {
    output = await runGit(["version"]);
  } catch (error) {
    if (error instanceof NoGitError) return "Git is not installed on Slipway's machine.";
    throw error;
  }
  const match = /(\d+)\.(\d+)/.exec(output);
  if (match === null) return "Git on Slipway's machine does not report its version.";
  const difference = Number(match[1]) - REQUIRED.major || Number(match[2]) - REQUIRED.minor;
  return difference < 0 ? `Slipway's machine has Git ${match[0]}, which is too old.` : undefined;
}
