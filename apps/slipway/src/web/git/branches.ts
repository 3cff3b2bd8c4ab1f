import { hostLabel } from "../../model/host-label.ts";
import { PRODUCTION } from "../../model/production.ts";

/** The branch that is live for everybody: "main", or "master" in a repository without that. */
export function mainBranch(branches: Iterable<string>): string {
  const names = new Set(branches);
  return !names.has("main") && names.has("master") ? "master" : "main";
}

/** The environment that a branch is deployed to. Other branches than the main one are previews. */
export function environmentOf(branch: string, main: string): string {
  if (branch === main) return PRODUCTION;
  const name = hostLabel(branch);
  return name === PRODUCTION ? `branch-${PRODUCTION}` : name;
}
