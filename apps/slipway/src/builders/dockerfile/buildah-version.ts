import { execFile } from "node:child_process";
import { promisify } from "node:util";

const TIMEOUT_MS = 30_000;

/** Maps each feature to the first buildah 1.x minor version that supports it, according to buildah's changelog. */
export const BUILDAH_MIN_VERSIONS = {
  "a relative mount target without an absolute WORKDIR": 29,
  "RUN --network=none": 30,
  heredocs: 33,
  "ADD --checksum": 33,
  "HEALTHCHECK --start-interval": 37,
  "--exclude": 38,
  "COPY --parents": 40,
} as const;

/** Older versions, such as the one in Ubuntu 22.04, do not support `--build-context`. */
export const BUILD_CONTEXT_MIN_BUILDAH = 27;

export type BuildahFeature = keyof typeof BUILDAH_MIN_VERSIONS;

export interface BuildahVersion {
  /** For example "1.28.2". */
  readonly text: string;
  /** The minor version, such as 28 for 1.28.2. Infinity if the major version is above 1 or unknown. */
  readonly minor: number;
}

/** Returns the installed buildah version, or undefined if buildah is not installed. */
export async function buildahVersion(
  env: Readonly<Record<string, string | undefined>>,
): Promise<BuildahVersion | undefined> {
  try {
    const { stdout } = await promisify(execFile)("buildah", ["--version"], { env, timeout: TIMEOUT_MS });
    const [text = "unknown", major, minor] = /(\d+)\.(\d+)\S*/.exec(stdout) ?? [];
    return { text, minor: major === "1" ? Number(minor) : Infinity };
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}

export function describeBuildah({ text, minor }: BuildahVersion): string {
  const missing = Object.entries(BUILDAH_MIN_VERSIONS)
    .filter(([, since]) => minor < since)
    .map(([feature, since]) => `${feature} (1.${since})`);
  return `buildah ${text}${missing.length === 0 ? "" : `. A newer version is required for: ${missing.join(", ")}`}`;
}
