/** Builds the options for a server's engine from its configuration. */

import { RETENTION_NAMES } from "@holdfast/engine";

import { replayCheckUnstartedCall } from "../../admin/index.ts";
import { EXIT_SOFTWARE_ERROR, type ServerLog, systemClock } from "../../base/index.ts";
import {
  createInProcessEndpoints,
  type EngineOptions,
  identityKeyPath,
  InvocationIdSecret,
  loadIdentityKey,
  readEngineSettings,
  SERVER_SETTING_KEYS,
  type SpanSink,
} from "../../runtime/index.ts";
import type { Config, LoadedConfig } from "./config.ts";
import { attemptFailureLogger } from "./lifecycle-logging.ts";
import type { ServerOptions } from "./running-server.ts";

export type StandaloneEngineDeps = Pick<
  EngineOptions,
  "log" | "store" | "wasCrash" | "completions" | "sharedLogId" | "testClock"
> & {
  /** The directory that contains the key for signing requests to handlers. */
  readonly directory: string;
  readonly spans: SpanSink | undefined;
  readonly serverLog: ServerLog;
};

export function engineOptions(
  options: ServerOptions,
  { directory, spans, serverLog, ...parts }: StandaloneEngineDeps,
): EngineOptions {
  const { values } = options.config;
  return {
    clock: systemClock,
    usesBodyThreads: true,
    bodyQueueBytesMax: values["ingress.receivingBytesMax"],
    ...parts,
    ...engineSettingsOf(options.config),
    placement: options.partition?.peers.placement,
    drainMs: values["session.drainTimeout"],
    idSecret: new InvocationIdSecret(values["ids.secret"], values["ids.formerSecret"]),
    networks: networksOf(values),
    retentionIntervalMs: values["retention.interval"],
    hasOutbox: values["outbox.url"] !== "",
    endpoints: createInProcessEndpoints(options.services ?? []),
    ...(values["identity.sign"] === "on"
      ? { identity: loadIdentityKey(values["identity.keyFile"] || identityKeyPath(directory)) }
      : {}),
    ...(spans === undefined ? {} : { spans }),
    checkStart: replayCheckUnstartedCall,
    hadOtherCode: options.hadOtherCode,
    followedUrl: options.followedUrl,
    isDevelopment: options.isDevelopment,
    failures: attemptFailureLogger(serverLog),
    onFailed: (reason) => handleEngineFailure(options, serverLog, reason),
    onWarning: serverLog.warn,
  };
}

export function engineSettingsOf({ values, sources }: LoadedConfig): ReturnType<typeof readEngineSettings> {
  const input = lookUp(SERVER_SETTING_KEYS, values) as { readonly settings: object };
  const explicitRetentions = RETENTION_NAMES.filter(
    (name) => sources[SERVER_SETTING_KEYS.settings[name]] !== "default",
  );
  return readEngineSettings({ ...input, settings: { ...input.settings, explicitRetentions } });
}

export function networksOf(values: Config): NonNullable<EngineOptions["networks"]> {
  return { allowed: values["deployments.allowedNetworks"], denied: values["deployments.deniedNetworks"] };
}

/** Logs an engine failure and exits, or calls `onFailed` if it is set. Nothing may be acknowledged after this point. */
export function handleEngineFailure({ onFailed }: ServerOptions, log: ServerLog, reason: Error): void {
  log.write("error", "failed", `The engine has failed and is stopping: ${reason.message}`);
  log.close();
  if (onFailed === undefined) process.exit(EXIT_SOFTWARE_ERROR);
  onFailed(reason);
}

type SettingKeys = { readonly [name: string]: keyof Config | SettingKeys };

function lookUp(keys: SettingKeys, values: Config): object {
  return Object.fromEntries(
    Object.entries(keys).map(([name, key]) => [
      name,
      typeof key === "string" ? values[key] : lookUp(key, values),
    ]),
  );
}
