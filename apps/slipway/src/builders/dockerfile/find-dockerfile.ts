import { join } from "node:path";

import { detectionError } from "../../app-files/package-json.ts";
import { isFile } from "../../app-files/text-files.ts";
import type { BuildSettings } from "../../model/app-settings.ts";

const NAMES = ["Dockerfile", "Containerfile"];

/**
 * Returns the Dockerfile to build the application from when containers are enabled. Returns undefined if there is none or
 * slipway.json disables it.
 *
 * @throws TerminalError "build_detect_failed" if the file named in slipway.json is missing.
 */
export function findDockerfile(directory: string, { dockerfile }: BuildSettings): string | undefined {
  if (dockerfile === false) return undefined;
  const isThere = (name: string): boolean => isFile(join(directory, name));
  if (dockerfile === undefined || isThere(dockerfile)) return dockerfile ?? NAMES.find(isThere);
  throw detectionError(
    `The file "${dockerfile}" does not exist. Check the "dockerfile" setting in slipway.json.`,
  );
}
