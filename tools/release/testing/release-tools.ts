/** Finds the programs that `.ci/install` provides for the area "release". */
import { spawnSync } from "node:child_process";
import { homedir } from "node:os";
import { delimiter, join } from "node:path";

const TOOLS = join(homedir(), ".cache/holdfast/release-tools/bin");
const HELM = join(homedir(), ".cache/slipway/kubernetes-tools/bin");

export const TOOL_VARIABLES = {
  PATH: [process.env["PATH"], TOOLS, HELM].join(delimiter),
  CODESIGN_ALLOCATE: join(TOOLS, "arm64-apple-darwin20.0.0-codesign_allocate"),
};

/** Returns the reason to skip a test, or false. */
export function lacksTools(...names: readonly string[]): string | false {
  const missing = names.filter(
    (name) => spawnSync(name, ["--help"], { env: TOOL_VARIABLES }).error !== undefined,
  );
  return missing.length > 0 && `needs ${missing.join(", ")}, which \`.ci/run release\` installs on Debian 12`;
}
