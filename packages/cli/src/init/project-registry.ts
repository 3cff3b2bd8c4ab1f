/** Records the release's npm registry in a project. Otherwise, an update would fetch an unrelated `holdfast` from the default registry. */
import { join } from "node:path";

import type { UserPackage } from "./inspect-project.ts";
import { npmWorkspaceRoot, type PackageManager } from "./package-commands.ts";
import { readFileIfExists, writeProjectFile } from "./project-directory.ts";

/** The setting applies to all packages, so an existing project gets a warning instead. */
export function recordRegistry(
  { directory, manifest, isEmpty }: UserPackage,
  manager: PackageManager,
  registry: string | undefined,
): { readonly written: readonly string[]; readonly warning?: string } {
  const { dependencies, devDependencies } = manifest as Partial<Record<string, { holdfast?: string }>>;
  const isFromPathOrUrl = /[:/]/.test(dependencies?.holdfast ?? devDependencies?.holdfast ?? "");
  if (registry === undefined || isFromPathOrUrl) return { written: [] };
  const workspace = npmWorkspaceRoot(directory);
  const file = join(workspace ?? directory, ".npmrc");
  const settings = readFileIfExists(file);
  const line = `registry=${registry}`;
  // Yarn does not read .npmrc since version 2.
  if (manager.name !== "yarn") {
    if (settings?.split("\n").some((each) => each.replaceAll(/\s|\/\s*$/g, "") === line))
      return { written: [] };
    if (isEmpty && workspace === undefined && settings === undefined) {
      writeProjectFile(file, `${line}\n`);
      return { written: [".npmrc"] };
    }
  }
  return {
    written: [],
    warning: `Before you install or update packages, make sure that ${manager.name} uses the registry ${registry} in this project. In another registry, "holdfast" can be an unrelated package.`,
  };
}
