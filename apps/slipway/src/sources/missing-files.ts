/** Describes the submodules and Git LFS files that a deployment's source lacks. */

import type { ExcludeFilter } from "../model/interfaces/file-tree-store.ts";
import type { ExternalFiles } from "./external-files.ts";

const WARNINGS_MAX = 10;
const LISTED_PATHS_MAX = 5;
const TEXT_LENGTH_MAX = 300;
const NOT_PUSHED = "A git push does not include them. Connect the repository, or use: slipway deploy";

export interface MissingFile {
  readonly kind: "submodule" | "lfs";
  readonly path: string;
  /** Complete sentences. */
  readonly reason: string;
}

/** Returns the filter of the deployment's source. Call it again after adding files, which can change the selection. */
export type SelectSource = () => Promise<ExcludeFilter>;

/** Returns the warnings for a commit that was pushed to Slipway. */
export async function pushWarnings(
  { submodules, lfsFiles }: ExternalFiles,
  select: SelectSource,
): Promise<readonly string[]> {
  if (submodules.length + lfsFiles.length === 0) return [];
  const leaveOut = await select();
  const missing = [
    ...submodules.map(({ path }) => ({ kind: "submodule", path, reason: NOT_PUSHED }) as const),
    ...lfsFiles.map(({ path }) => ({ kind: "lfs", path, reason: NOT_PUSHED }) as const),
  ];
  return missingFileWarnings(missing.filter(({ kind, path }) => !leaveOut(path, kind === "submodule")));
}

/** Returns one warning for each kind and reason. Their size is limited, because they are stored with the deployment. */
export function missingFileWarnings(missing: readonly MissingFile[]): readonly string[] {
  const groups = Map.groupBy(missing, ({ kind, reason }) => kind + reason);
  const warnings = [...groups.values()].slice(0, WARNINGS_MAX).map((files) => {
    const [{ kind, reason }] = files as [MissingFile];
    const paths = files.slice(0, LISTED_PATHS_MAX).map(({ path }) => shorten(path));
    const rest = files.length > paths.length ? ` and ${files.length - paths.length} more` : "";
    const subject =
      kind === "submodule"
        ? "These submodules were not fetched, so their directories are empty"
        : "These Git LFS files were not fetched, so they contain only pointers";
    return `${subject}: ${paths.join(", ")}${rest}. ${shorten(reason)}`;
  });
  return groups.size > WARNINGS_MAX ? [...warnings, "More files are missing for other reasons."] : warnings;
}

function shorten(text: string): string {
  return text.length > TEXT_LENGTH_MAX ? `${text.slice(0, TEXT_LENGTH_MAX).toWellFormed()}…` : text;
}
