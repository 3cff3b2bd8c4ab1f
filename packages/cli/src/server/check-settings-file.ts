/** Checks a settings file for `holdfast config --config`. */
import { type ConfigEntryInfo, escapeLine } from "@holdfast/protocol";
import { checkConfig } from "@holdfast/server/serve";

import type { CliOutput } from "../output/output.ts";
import type { CliEnv } from "../process-environment.ts";
import { loadServerConfig } from "./server-options.ts";

export function checkSettingsFile(
  file: string,
  environment: CliEnv,
  out: CliOutput,
): Promise<ConfigEntryInfo[]> {
  const config = loadServerConfig({ config: file }, environment);
  return checkConfig(config, (warning) => out.note(`Warning: ${escapeLine(warning)}`));
}
