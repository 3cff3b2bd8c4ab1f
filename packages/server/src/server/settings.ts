/**
 * Defines every server setting in one table: its key, its default, its meaning and the error for exceeding it. `config.ts`
 * reads the values, and `docs/configuration.md` and `GET /limits` are generated from the table. An embedded engine has the
 * same defaults, so the defaults of engine settings are imported from the engine.
 */

import { defaultFoldSettings as fold } from "@holdfast/engine";
import { DAY, HOUR, MINUTE, SECOND, type ErrorCode } from "@holdfast/protocol";
import { SEGMENT_BYTES_DEFAULT } from "@holdfast/storage/internals";

import { defaultEngineLimits as engine, RETENTION_INTERVAL_MS } from "../engine/engine.ts";
import { jwtAlgorithms } from "../ingress/auth/jwt.ts";
import { defaultCallLimits as call } from "../ingress/ingress-settings.ts";
import {
  PROTOCOL_VERSION_DEFAULT,
  PROTOCOL_VERSION_MAX,
  PROTOCOL_VERSION_MIN,
} from "../invoker/restate/protocol-versions.ts";
import { LOG_LEVELS } from "../logging/log-line.ts";
import { OUTBOX_DEFAULTS } from "../outbox/outbox-address.ts";
import { defaultCheckpointThresholds as checkpoint } from "../partition/checkpointer.ts";

export type SettingUnit = "bytes" | "ms" | "count";

type Common = {
  readonly meaning: string;
  /** True if no API may show the value. */
  readonly isSecret?: boolean;
};

export type NumberSetting = Common & {
  readonly type: "number";
  readonly default: number;
  readonly unit: SettingUnit;
  readonly min: number;
  readonly max: number;
  /** Set for a limit on external input: the error that is returned when it is exceeded. Other numbers are tuning parameters. */
  readonly code?: ErrorCode;
};
export type TextSetting = Common & { readonly type: "text"; readonly default: string };
export type ListSetting = Common & {
  readonly type: "list";
  readonly default: readonly string[];
  /** The kind of each item, if items can be written in more than one way. See `written-names.ts`. */
  readonly of?: "host" | "origin";
};
export type ChoiceSetting = Common & {
  readonly type: "choice";
  readonly default: string;
  readonly choices: readonly string[];
};
export type Setting = NumberSetting | TextSetting | ListSetting | ChoiceSetting;

const KIB = 1024;
const MIB = 1024 * KIB;
const GIB = 1024 * MIB;
const YEAR = 365 * DAY;

const retry = fold.retryPolicy;

function text(defaultValue: string, meaning: string): TextSetting {
  return { type: "text", default: defaultValue, meaning };
}

function list(defaultValue: readonly string[], meaning: string, of?: ListSetting["of"]): ListSetting {
  return { type: "list", default: defaultValue, meaning, ...(of && { of }) };
}

function choice(defaultValue: string, choices: readonly string[], meaning: string): ChoiceSetting {
  return { type: "choice", default: defaultValue, choices, meaning };
}

function secret<Kind extends Setting>(setting: Kind): Kind {
  return { ...setting, isSecret: true };
}

function bytes(defaultValue: number, meaning: string, code?: ErrorCode): NumberSetting {
  const range = { min: 1, max: 1024 * GIB };
  return { type: "number", unit: "bytes", default: defaultValue, meaning, ...range, ...(code && { code }) };
}

function count(defaultValue: number, meaning: string, code?: ErrorCode): NumberSetting {
  const range = { min: 1, max: 1_000_000_000 };
  return { type: "number", unit: "count", default: defaultValue, meaning, ...range, ...(code && { code }) };
}

/** Defines a limit with a minimum below which nothing would work. */
function limit(unit: "bytes" | "ms", defaultValue: number, meaning: string, code: ErrorCode): NumberSetting {
  const [min, max] = unit === "ms" ? [100, HOUR] : [128 * MIB, 64 * GIB];
  return { type: "number", unit, default: defaultValue, meaning, min, max, code };
}

/** Durations may be written as "10m". */
function duration(defaultMs: number, meaning: string, min = 0): NumberSetting {
  return { type: "number", unit: "ms", default: defaultMs, meaning, min, max: 100 * YEAR };
}

function port(defaultPort: number, meaning: string): NumberSetting {
  return { type: "number", unit: "count", default: defaultPort, meaning, min: 0, max: 65_535 };
}

export const settings = {
  data: text("holdfast-data", "Directory of log and checkpoints. One process at a time"),

  "ingress.host": text("127.0.0.1", "Address the ingress listens on"),
  "ingress.port": port(8080, "Port of the ingress; 0 takes a free one"),
  "ingress.hosts": list(
    [],
    "More names that the Host header may have. Empty, and not on a loopback address: any name",
    "host",
  ),
  "ingress.tls.certFile": text(
    "",
    "Certificate of the ingress in PEM, followed by those that lead to its authority. The port then accepts only https",
  ),
  "ingress.tls.keyFile": text(
    "",
    "Private key of that certificate, PEM without a passphrase. Empty: it is in the same file",
  ),
  "ingress.tls.minVersion": choice(
    "tlsv1.2",
    ["tlsv1.2", "tlsv1.3"],
    "Oldest version of TLS that clients may use",
  ),
  "ingress.bodyBytesMax": bytes(call.bodyBytesMax, "Body of one request", "body-too-large"),
  "ingress.receivingBytesMax": bytes(
    256 * MIB,
    "Bodies being received at a time, by ingress and admin together; each received piece counts 512 bytes more",
    "overloaded",
  ),
  "ingress.headerBytesMax": bytes(32 * KIB, "All headers of one request", "header-too-large"),
  "ingress.headersMax": count(100, "Number of headers of one request", "header-too-large"),
  "ingress.urlBytesMax": bytes(8 * KIB, "Path and query of one request", "url-too-long"),
  "ingress.keyBytesMax": bytes(call.keyBytesMax, "Key of an object or workflow", "key-invalid"),
  "ingress.idempotencyKeyBytesMax": bytes(
    call.idempotencyKeyBytesMax,
    "Idempotency key",
    "idempotency-key-invalid",
  ),
  "ingress.jsonDepthMax": count(call.jsonDepthMax, "Nesting of a JSON body", "body-invalid-json"),
  "ingress.connectionsMax": count(10_000, "Open connections", "overloaded"),
  "ingress.waitingCallsMax": count(100_000, "Calls waiting for their result at a time", "overloaded"),
  "ingress.requestTimeout": duration(60 * SECOND, "Time for a request to arrive", SECOND),
  "ingress.idleTimeout": duration(75 * SECOND, "Time until an idle connection is closed", SECOND),
  "ingress.corsOrigins": list([], 'Origins whose pages may call; "*" for all', "origin"),
  "ingress.storedHeaders": list(
    [
      "content-type",
      "traceparent",
      "tracestate",
      "x-*",
      // Webhook senders sign their requests, and only the handler can verify the signature.
      "*-signature",
      "webhook-*",
      "svix-*",
      "!x-forwarded-*",
      "!x-real-ip",
      "!x-api-key",
      "!x-auth-*",
    ],
    "Request headers that are stored in the journal and given to handlers. Credentials never are",
  ),

  "ingress.auth": choice(
    "off",
    ["off", "token", "jwt"],
    "Who may call: everyone (off), callers with one of ingress.tokens (token), or with a signed JWT (jwt)",
  ),
  "ingress.tokens": secret(
    list([], "Callers and their tokens, each as NAME=SHA256 with the token's hash in hex"),
  ),
  "ingress.jwt.jwksUrl": text("", "Address of the issuer's public keys; https, or http on this machine"),
  "ingress.jwt.issuer": text("", "The iss that every token must have"),
  "ingress.jwt.audiences": list([], "A token's aud must be one of them"),
  "ingress.jwt.algorithms": list(jwtAlgorithms, "Algorithms that a token may be signed with"),
  "ingress.jwt.clockSkew": duration(60 * SECOND, "Accepted difference to the issuer's clock"),
  "ingress.principalRateMax": count(
    10_000,
    "Requests a second from one caller, with ingress.auth",
    "rate-limited",
  ),
  "ingress.authFailuresMax": count(60, "Invalid tokens a minute from one address", "rate-limited"),
  "ingress.trustedProxies": list(
    [],
    'Proxies whose X-Forwarded-For says what that address is: "loopback", "private", addresses, blocks such as 10.1.0.0/16',
  ),

  "admin.host": text(
    "127.0.0.1",
    "Address the admin API listens on. Addresses other than loopback need a token (admin.token, admin.tokens) or admin.open",
  ),
  "admin.port": port(9070, "Port of the admin API; 0 takes a free one"),
  "admin.hosts": list([], "More names that the Host header may have", "host"),
  "admin.token": secret(
    text(
      "",
      "Bearer token of the role admin. Without it and admin.tokens, admin requests need none, on loopback addresses only",
    ),
  ),
  "admin.tokens": secret(
    list(
      [],
      "Tokens of people and programs, each as NAME:ROLE=SHA256 with the token's hash in hex; roles are viewer, operator and admin (docs/http.md#who-may-what)",
    ),
  ),
  "admin.open": choice(
    "off",
    ["off", "on"],
    "Allows other machines to use the admin API without a token. They can register code and read everything: for tests only",
  ),
  "admin.tls.certFile": text(
    "",
    "Certificate of the admin API, like ingress.tls.certFile. It may be the same file",
  ),
  "admin.tls.keyFile": text(
    "",
    "Private key of that certificate, PEM without a passphrase. Empty: it is in the same file",
  ),
  "admin.tls.minVersion": choice(
    "tlsv1.2",
    ["tlsv1.2", "tlsv1.3"],
    "Oldest version of TLS that clients may use",
  ),
  "admin.http2": choice(
    "off",
    ["off", "on"],
    "Accepts HTTP/2 as well: with TLS, and from clients that begin with it without TLS, as the test harness for Rust does",
  ),
  "admin.bodyBytesMax": bytes(10 * MIB, "Body of one admin request", "body-too-large"),
  "admin.connectionsMax": count(1_000, "Open connections", "overloaded"),

  "audit.keptFor": duration(
    365 * DAY,
    "How long the record of who did what is kept (docs/http.md#who-did-what)",
  ),
  "audit.entriesMax": count(10_000, "Entries of that record. Beyond this number the oldest are removed"),

  "incidents.receivers": secret(
    list(
      [],
      "Receivers of alerts, each as NAME=URL followed by options: Slack, Discord, Teams, Google Chat, PagerDuty or a webhook (docs/alerts.md)",
    ),
  ),
  "incidents.webhook": secret(
    text("", "URL and options of one more receiver, which has the name webhook. Empty: none"),
  ),
  "incidents.consoleUrl": text(
    "",
    "Public URL of the console, for the links in alerts and metrics. Empty: the URL of the admin port",
  ),

  "query.timeLimit": limit("ms", 30 * SECOND, "Time for one query", "query-limit-exceeded"),
  "query.rowsMax": count(100_000, "Rows in a query's result", "query-limit-exceeded"),
  "query.resultBytesMax": bytes(32 * MIB, "Size of a query's result", "query-limit-exceeded"),
  "query.memoryBytesMax": limit(
    "bytes",
    512 * MIB,
    "Memory of the process that runs a query; at least 128 MiB",
    "query-limit-exceeded",
  ),
  "query.runningMax": count(2, "Queries running at a time, each in a process of its own"),
  "query.waitingMax": count(16, "More queries that may wait", "overloaded"),

  "ids.secret": secret(
    text(
      "",
      "Makes ids that are derived from idempotency keys unguessable. A server with another one than its data does not start",
    ),
  ),
  "ids.formerSecret": secret(
    text(
      "",
      "To change ids.secret: the one before, or none if there was none. Keys that were used with it go on counting (docs/http.md#change-the-secret-of-ids)",
    ),
  ),

  "deployments.allowedNetworks": list(
    [],
    'Addresses that deployments may have: "loopback", "private", addresses, blocks such as 10.1.0.0/16. Empty: all that are not denied',
  ),
  "deployments.deniedNetworks": list(
    [],
    'Addresses that they may not have. In production, deny "loopback" and "private", or set the allowed ones',
  ),

  "identity.sign": choice(
    "on",
    ["on", "off"],
    "Signs requests to handlers, so that they can accept only this engine (identityKeys of serve)",
  ),
  "identity.keyFile": text(
    "",
    "Ed25519 private key, PEM, mode 0600; created if it is missing. Empty: identity.pem in data",
  ),

  "tracing.endpoint": text(
    "",
    "Collector to which spans of every invocation are sent over OTLP: http://host:4317 for gRPC, http://host:4318/v1/traces for HTTP (or otlp+http://host:4318). Empty: none",
  ),
  "tracing.headers": secret(list([], "Headers of requests to the collector, NAME=VALUE each")),
  "tracing.serviceName": text("holdfast", "Name of the server in traces (service.name)"),

  "logging.level": choice("info", LOG_LEVELS, "Least severe lines of the server's messages on stderr"),
  "logging.format": choice(
    "auto",
    ["auto", "text", "json"],
    "Their form. auto: text on a terminal, JSON elsewhere",
  ),

  "log.url": secret(
    text(
      "",
      "Address of a log that several servers share, so that another one goes on when a machine dies (docs/cluster.md): postgres://…, nats://…. Empty: the log is in data",
    ),
  ),
  "log.segmentBytes": bytes(SEGMENT_BYTES_DEFAULT, "Size of a log segment"),
  "batch.bytesMax": bytes(
    engine.batchBytesMax,
    "Size at which a batch of records is written without waiting for more",
  ),
  "batch.pendingBytesMax": bytes(
    engine.pendingBytesMax,
    "Accepted data that is not yet durable; more is refused",
    "overloaded",
  ),
  "checkpoint.dirtyRows": count(checkpoint.dirtyRows, "Changed rows after which a checkpoint is taken"),
  "checkpoint.logBytes": bytes(
    checkpoint.logBytes,
    "Log size since the last checkpoint after which one is taken",
  ),
  "checkpoint.interval": duration(
    checkpoint.intervalMs,
    "Longest time from a change to the next checkpoint",
    100,
  ),

  "cluster.name": text(
    "",
    "Name of this server among those with the same log.url. Empty: that of the machine",
  ),
  "cluster.host": text(
    "",
    "Address at which the other servers reach this one. Empty: the one with which it has reached the shared log",
  ),
  "cluster.port": port(0, "Port for the other servers; 0 takes a free one"),
  "cluster.takeOverAfter": duration(
    1_500,
    "Time without a sign of the leading server after which another one takes over",
    SECOND,
  ),
  "cluster.checkpoints": text(
    "",
    "Where checkpoints are kept that outlive all servers: s3://bucket/prefix (with backup.endpoint and backup.region). Empty: in the system of the shared log",
  ),

  "outbox.url": secret(
    text(
      "",
      "Database with a table whose rows start invocations (docs/outbox.md): postgres://…, mysql://…, sqlite:PATH. Empty: none",
    ),
  ),
  "outbox.table": text(
    OUTBOX_DEFAULTS.table,
    "Name of that table, or SCHEMA.NAME. It is created if it is missing",
  ),
  "outbox.interval": duration(OUTBOX_DEFAULTS.intervalMs, "Polling interval while that table is empty", 1),
  "outbox.largeIntegers": choice(
    "reject",
    ["reject", "accept"],
    "What happens to a row whose input has an integer that a JavaScript handler would round",
  ),

  "backup.to": text(
    "",
    "Where backups are kept that the server makes by itself: s3://bucket/prefix, or a directory. Empty: it makes none",
  ),
  "backup.interval": duration(1 * DAY, "Time from one backup to the next", MINUTE),
  "backup.keep": count(7, "Backups that are kept; the oldest are removed"),
  "backup.endpoint": text("", "Address of the S3-compatible store. Empty: AWS_ENDPOINT_URL, or AWS"),
  "backup.region": text("", "Its region. Empty: AWS_REGION, or us-east-1"),
  "backup.rateMax": bytes(64 * MIB, "Bytes a second that a backup reads, so that the server stays quick"),

  "session.messageBytesMax": bytes(
    engine.messageBytesMax,
    "One message between engine and handler",
    "message-too-large",
  ),
  "session.attemptsMax": count(engine.attemptsMax, "Attempts running at a time; more wait"),
  "session.inactivityTimeout": duration(
    fold.inactivityTimeoutMs,
    "Time without a message after which a handler is asked to suspend",
  ),
  "session.abortTimeout": duration(
    fold.abortTimeoutMs,
    "Time after that until its attempt is aborted. With the default, a running step may take longer",
  ),
  "session.drainTimeout": duration(
    5_000,
    "How long a server that stops waits for running steps. 0: it aborts them",
  ),

  "restate.protocolVersionMax": {
    type: "number",
    unit: "count",
    default: PROTOCOL_VERSION_DEFAULT,
    min: PROTOCOL_VERSION_MIN,
    max: PROTOCOL_VERSION_MAX,
    meaning:
      "Newest version of Restate's service protocol to use with its SDKs, 5 to 7. Invocations keep the version they started with",
  },
  "restate.environment": choice(
    "off",
    ["off", "on"],
    "Reads the environment variables of Restate's test harnesses (docs/test-harnesses.md)",
  ),

  "retry.initialInterval": duration(retry.initialIntervalMs, "Wait before the second attempt"),
  "retry.factor": {
    type: "number",
    unit: "count",
    default: retry.factor,
    min: 1,
    max: 100,
    meaning: "Growth of the wait with each attempt",
  },
  "retry.maxInterval": duration(retry.maxIntervalMs, "Longest wait between attempts"),
  "retry.maxAttempts": count(
    retry.maxAttempts,
    "Attempts without progress before retry.onMaxAttempts applies",
  ),
  "retry.crashesMax": count(
    engine.crashesMax,
    "Crashes of the engine in a row after which an invocation that ran in each, and finished no step, is suspected of causing them",
  ),
  "retry.onMaxAttempts": choice(
    retry.onMaxAttempts,
    ["pause", "kill"],
    "After the last attempt: pause the invocation until it is resumed, or end it as failed",
  ),

  "retention.journal": duration(
    fold.journalRetentionMs,
    "How long a completed invocation and its journal are kept",
  ),
  "retention.idempotency": duration(
    fold.idempotencyRetentionMs,
    "How long a result is kept for its idempotency key",
  ),
  "retention.workflow": duration(
    fold.workflowRetentionMs,
    "How long a workflow's result, state and promises are kept, and promises that were settled before it started",
  ),
  "retention.diskBudgetBytes": bytes(
    engine.diskBudgetBytes,
    "Disk space for completed invocations. The oldest are removed first, but none that an idempotency key or workflow needs",
  ),
  "retention.interval": duration(
    RETENTION_INTERVAL_MS,
    "Time between two searches for expired invocations",
    100,
  ),

  "limits.journalEntriesMax": count(
    fold.journalEntriesMax,
    "Entries of one journal; a longer one pauses its invocation",
    "journal-too-long",
  ),
  "limits.journalBytesMax": bytes(fold.journalBytesMax, "Bytes of one journal", "journal-too-long"),
  "limits.stateValueBytesMax": bytes(fold.stateValueBytesMax, "One state value", "message-too-large"),
  "limits.stateBytesMax": bytes(fold.stateBytesMax, "All state of one key", "message-too-large"),
  "limits.inboxMax": count(fold.inboxMax, "Invocations waiting for one object key", "overloaded"),
} as const satisfies Record<string, Setting>;

export type SettingKey = keyof typeof settings;

/** Returns a setting's environment variable. For example, "ingress.bodyBytesMax" is HOLDFAST_INGRESS_BODY_BYTES_MAX. */
export function environmentName(key: string): string {
  return `HOLDFAST_${key
    .replace(/([a-z])([A-Z])/g, "$1_$2")
    .replaceAll(".", "_")
    .toUpperCase()}`;
}
