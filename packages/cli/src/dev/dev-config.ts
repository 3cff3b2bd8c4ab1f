/** Loads the settings of `dev`, which may run in a shell that has the variables of a production server. */
import type { LoadedConfig } from "@holdfast/server/serve";

import type { OptionValues } from "../command.ts";
import type { CliEnv } from "../process-environment.ts";
import { loadServerConfig, type serverOptionSpecs } from "../server/server-options.ts";
import { DEV_DIRECTORY } from "./dev-directory.ts";

/** An inherited value of these settings would mix development data with that of another server. */
const STORAGE_SETTINGS = ["data", "log.url", "backup.to"] as const;
/** An inherited value of these settings shows that the shell has the variables of a real server. */
const PRODUCTION_SETTINGS = ["log.url", "backup.to"] as const;
/** These settings connect to other systems. Developers also set them deliberately, so they apply in any other shell. */
const CONNECTION_SETTINGS = [
  "outbox.url",
  "kafka.clusters",
  "incidents.receivers",
  "incidents.webhook",
  "tracing.endpoint",
] as const;

export type DevConfig = {
  readonly config: LoadedConfig;
  /** One line about the inherited settings. It omits their values, which can contain credentials. */
  readonly notice: string | undefined;
};

/** A setting is inherited if it comes from a variable, or from the file that `HOLDFAST_CONFIG` names. */
export function loadDevConfig(
  options: OptionValues<typeof serverOptionSpecs>,
  environment: CliEnv,
): DevConfig {
  const inheritedIn =
    ({ values, sources }: LoadedConfig) =>
    (key: (typeof STORAGE_SETTINGS | typeof CONNECTION_SETTINGS)[number]): boolean =>
      values[key].length > 0 &&
      (sources[key] === "environment" || (sources[key] === "file" && options.config === undefined));
  const isInherited = inheritedIn(loadServerConfig(options, environment));
  // An argument that overrides production's log or backup location does not change whose outbox the shell names.
  const set = (options.set ?? []).filter(
    (each) => !PRODUCTION_SETTINGS.some((key) => each.startsWith(`${key}=`)),
  );
  const shell = loadServerConfig({ ...options, log: undefined, set }, environment);
  const isProduction = PRODUCTION_SETTINGS.some(inheritedIn(shell));
  const connections = CONNECTION_SETTINGS.filter(isInherited);
  const ignored = [...STORAGE_SETTINGS.filter(isInherited), ...(isProduction ? connections : [])];
  const used = isProduction ? [] : connections;
  const disabled = Object.fromEntries(ignored.map((key) => [key, ""]));
  const sentences = [
    ...(ignored.length > 0
      ? [
          `Ignoring these settings from the environment: ${ignored.join(", ")}. To use one, pass it with --set.`,
        ]
      : []),
    ...(used.length > 0
      ? [`Connecting to other systems with these settings from the environment: ${used.join(", ")}.`]
      : []),
  ];
  // Replays reveal mistakes in a handler, so development does not avoid them.
  const defaults = { ...disabled, data: DEV_DIRECTORY, "session.heldJournalBytes": "0" };
  return {
    config: loadServerConfig(options, environment, defaults),
    notice: sentences.length > 0 ? sentences.join(" ") : undefined,
  };
}
