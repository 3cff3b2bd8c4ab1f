/** Builds the options for a server's engine from its configuration. */

import { defaultFoldSettings, type FoldSettings } from "@holdfast/engine";
import { eachDuration } from "@holdfast/protocol";

import { systemClock } from "../base/clock.ts";
import { EXIT_SOFTWARE_ERROR } from "../base/process-life.ts";
import type { EngineOptions } from "../engine/engine.ts";
import { identityKey, identityKeyPath } from "../invoker/identity-key.ts";
import { endpointsOf } from "../invoker/own-endpoints.ts";
import type { ServerLog } from "../logging/server-log.ts";
import { IdSecret } from "../partition/id-secret.ts";
import type { SpanSink } from "../tracing/invocation-tracer.ts";
import { attemptLines } from "./attempt-lines.ts";
import type { Config } from "./config.ts";
import type { ServerOptions } from "./running-server.ts";

export type EngineParts = Pick<
  EngineOptions,
  "log" | "store" | "wasCrash" | "completions" | "sharedLogId"
> & {
  /** The directory that contains the key for signing requests to handlers. */
  readonly directory: string;
  readonly spans: SpanSink | undefined;
  readonly serverLog: ServerLog;
};

export function engineOptions(
  options: ServerOptions,
  { directory, spans, serverLog, ...parts }: EngineParts,
): EngineOptions {
  const { values } = options.config;
  return {
    clock: systemClock,
    usesBodyThreads: true,
    bodyQueueBytesMax: values["ingress.receivingBytesMax"],
    ...parts,
    settings: foldSettings(values),
    placement: options.partition?.peers.placement,
    limits: {
      batchBytesMax: values["batch.bytesMax"],
      pendingBytesMax: values["batch.pendingBytesMax"],
      messageBytesMax: values["session.messageBytesMax"],
      attemptsMax: values["session.attemptsMax"],
      diskBudgetBytes: values["retention.diskBudgetBytes"],
      crashesMax: values["retry.crashesMax"],
    },
    checkpoints: {
      dirtyRows: values["checkpoint.dirtyRows"],
      logBytes: values["checkpoint.logBytes"],
      intervalMs: values["checkpoint.interval"],
    },
    drainMs: values["session.drainTimeout"],
    idSecret: new IdSecret(values["ids.secret"], values["ids.formerSecret"]),
    networks: {
      allowed: values["deployments.allowedNetworks"],
      denied: values["deployments.deniedNetworks"],
    },
    retentionIntervalMs: values["retention.interval"],
    hasOutbox: values["outbox.url"] !== "",
    endpoints: endpointsOf(options.services ?? []),
    ...(values["identity.sign"] === "on"
      ? { identity: identityKey(values["identity.keyFile"] || identityKeyPath(directory)) }
      : {}),
    ...(spans === undefined ? {} : { spans }),
    hadOtherCode: options.hadOtherCode,
    failures: attemptLines(serverLog),
    onFailed: (reason) => endFailed(options, serverLog, reason),
    onWarning: serverLog.warn,
  };
}

/** Logs an engine failure and exits, or calls `onFailed` if it is set. Nothing may be acknowledged after this point. */
export function endFailed({ onFailed }: ServerOptions, log: ServerLog, reason: Error): void {
  log.write("error", "failed", `The engine has failed and is stopping: ${reason.message}`);
  log.close();
  if (onFailed === undefined) process.exit(EXIT_SOFTWARE_ERROR);
  onFailed(reason);
}

function foldSettings(values: Config): FoldSettings {
  return {
    ...defaultFoldSettings,
    retryPolicy: {
      initialIntervalMs: values["retry.initialInterval"],
      factor: values["retry.factor"],
      maxIntervalMs: values["retry.maxInterval"],
      maxAttempts: values["retry.maxAttempts"],
      onMaxAttempts: values["retry.onMaxAttempts"] === "kill" ? "kill" : "pause",
    },
    ...eachDuration(({ setting }) => values[setting]),
    journalEntriesMax: values["limits.journalEntriesMax"],
    journalBytesMax: values["limits.journalBytesMax"],
    stateValueBytesMax: values["limits.stateValueBytesMax"],
    stateBytesMax: values["limits.stateBytesMax"],
    streamBytesMax: values["limits.streamBytesMax"],
    streamRetentionMs: values["retention.streams"],
    eventRetentionMs: values["retention.events"],
    inboxMax: values["limits.inboxMax"],
    restateVersionMax: values["restate.protocolVersionMax"],
  };
}
