/** The parts of a base image's configuration that affect the instructions of a stage. */

import { parseDockerfile, splitKeyValue, type Instruction } from "./dockerfile-syntax.ts";

export interface BaseImageConfig {
  readonly env: ReadonlyMap<string, string>;
  readonly user: string;
  readonly triggers: readonly Instruction[];
}

interface Stored {
  readonly config?: {
    readonly Env?: readonly string[];
    readonly User?: string;
    readonly OnBuild?: readonly string[];
  };
}

/** Parses an image's JSON configuration. Returns undefined if `text` is not one. */
export function parseBaseConfig(text = ""): BaseImageConfig | undefined {
  try {
    const { config } = JSON.parse(text) as Stored;
    return {
      env: new Map((config?.Env ?? []).map(splitKeyValue).map(([name, value = ""]) => [name, value])),
      user: config?.User ?? "",
      triggers: parseDockerfile((config?.OnBuild ?? []).join("\n")).instructions,
    };
  } catch {
    return undefined;
  }
}
