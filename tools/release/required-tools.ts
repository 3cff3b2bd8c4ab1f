// Finds the tools that a release lacks, before the build starts.

import { spawnSync } from "node:child_process";

import { type Artifact, ARTIFACTS } from "./options.ts";

type Tool = readonly [command: string, artifacts: readonly Artifact[], advice: string];

/** Returns one line for each missing tool. */
export function describeMissingTools(selected: readonly Artifact[], env: NodeJS.ProcessEnv): string[] {
  const tools: readonly Tool[] = [
    ["git", ARTIFACTS, "Install Git."],
    ["tar", ARTIFACTS, "Install GNU tar."],
    ["helm", ["charts"], "Install Helm."],
    ["buildah", ["image", "slipway-image"], "Install Buildah."],
    ["codesign", ["darwin-arm64"], "Install sigtool from conda-forge."],
    [
      env["CODESIGN_ALLOCATE"] ?? "codesign_allocate",
      ["darwin-arm64"],
      "Install cctools_impl_osx-arm64 from conda-forge, and set CODESIGN_ALLOCATE to the path of its codesign_allocate.",
    ],
  ];
  return tools.flatMap(([command, artifacts, advice]) => {
    const users = artifacts.filter((artifact) => selected.includes(artifact));
    const isMissing = users.length > 0 && spawnSync(command, ["--help"], { env }).error !== undefined;
    return isMissing ? `${command} is missing, and is required for ${users.join(", ")}. ${advice}` : [];
  });
}
