/** Connects to the backend that stores the shared log of a cluster. */

import { HoldfastError, describeError } from "@holdfast/protocol";
import type { SharedLogStore, BeforeLogOpenHook, DatabasePasswordProvider } from "@holdfast/storage/shared";

import { configError } from "../../base/index.ts";

type Backend = {
  /** The URL schemes that select this backend. */
  readonly schemes: readonly string[];
  readonly name: string;
  /** The npm packages that must be installed in addition to Holdfast. */
  readonly packages: string;
  readonly open: (
    address: string,
    suffix: string,
    inspect?: BeforeLogOpenHook,
    password?: DatabasePasswordProvider,
  ) => Promise<SharedLogStore>;
};

const BACKENDS: readonly Backend[] = [
  {
    schemes: ["postgres:", "postgresql:"],
    name: "PostgreSQL",
    packages: "pg",
    open: async (...where) => (await import("@holdfast/log-postgres")).openPostgresLogStore(...where),
  },
  {
    schemes: ["mysql:", "mariadb:"],
    name: "MySQL",
    packages: "mysql2",
    open: async (...where) => (await import("@holdfast/log-mysql")).openMysqlLogStore(...where),
  },
  {
    schemes: ["nats:", "tls:"],
    name: "NATS JetStream",
    packages: "@nats-io/transport-node @nats-io/jetstream",
    open: async (...where) => (await import("@holdfast/log-nats")).openNatsLogStore(...where),
  },
];

/**
 * Thrown if the shared log's backend is not responding. The outage might be temporary, so a supervisor should restart the
 * server.
 */
export class LogUnreachableError extends Error {
  override readonly name = "LogUnreachableError";

  get hint(): string {
    return isConnectionLimit(this.cause)
      ? "The database has reached its connection limit. Raise max_connections or the user's limit. docs/reference/log-backends.md says how many a server needs."
      : "Check the URL and the network. If the log is temporarily unavailable, it is safe to have a supervisor restart the server.";
  }
}

/** PostgreSQL's code, and MySQL's codes for the limits of the server and of a user. */
const CONNECTION_LIMITS: ReadonlySet<unknown> = new Set([
  "53300",
  "ER_CON_COUNT_ERROR",
  "ER_TOO_MANY_USER_CONNECTIONS",
]);

function isConnectionLimit(error: unknown): boolean {
  const { code, cause } = Object(error) as NodeJS.ErrnoException;
  return CONNECTION_LIMITS.has(code) || (cause !== undefined && isConnectionLimit(cause));
}

/** The `config-invalid` errors whose cause can be a renewal in progress, such as a missing certificate file. */
const renewalErrors = new WeakSet<object>();

/** Returns true if an error of `openSharedLog` or `awaitLogRequest` can resolve without a change to the settings. */
export function isTemporaryLogError(error: unknown): error is Error {
  return error instanceof LogUnreachableError || renewalErrors.has(error as object);
}

export const LOG_RESTORE_HINT =
  "Replace the main log and the logs of all partitions with a backup from one point in time, or restore a Holdfast backup.";

/** The name of the error that Holdfast's own backend packages throw for a temporary failure. If it has a `hint`, a failure that persists is a configuration error. */
const UNAVAILABLE = "LogUnavailableError";
/** The name of their error for a problem that an operator must fix. That error has a `hint`. */
const SETUP = "LogSetupError";

/** The error codes and error names for a backend that does not respond, is still starting or has no leader. */
const UNREACHABLE: ReadonlySet<unknown> = new Set(
  Object.values({
    holdfast: [UNAVAILABLE],
    socket: ["ECONNREFUSED", "ECONNRESET", "ECONNABORTED", "ETIMEDOUT", "EPIPE"],
    network: ["EHOSTUNREACH", "EHOSTDOWN", "ENETUNREACH", "ENETDOWN", "ENETRESET", "ENOTFOUND", "EAI_AGAIN"],
    postgresShutdown: ["57P01", "57P02", "57P03", "57P05"],
    postgresBusy: ["53300", "55P03", "57014"],
    postgresConnection: ["08000", "08001", "08003", "08006"],
    mysql: ["PROTOCOL_CONNECTION_LOST", "PROTOCOL_SEQUENCE_TIMEOUT"],
    nats: ["TimeoutError", "NoResponders", "ClosedConnectionError", 10_008],
  }).flat(),
);

export function isLogBackendUnreachable(error: unknown): boolean {
  const { code, name, cause, syscall } = Object(error) as NodeJS.ErrnoException;
  // A Unix socket does not exist until its server has started.
  if (code === "ENOENT" && syscall === "connect") return true;
  // The NATS client also wraps permanent failures, such as an unreadable certificate, in these errors.
  if (name === "ConnectionError" || name === "RequestError")
    return cause === undefined || isLogBackendUnreachable(cause);
  return UNREACHABLE.has(code) || UNREACHABLE.has(name);
}

/** Suggested fixes, selected by the error code of the driver or of Node. */
const HINTS: ReadonlyArray<readonly [RegExp, string]> = [
  [
    /^42501$/,
    "The database user must be able to create and own a schema and its tables: GRANT CREATE ON DATABASE name TO user.",
  ],
  [
    /^ER_(TABLE|COLUMN|DB)ACCESS_DENIED_ERROR$/,
    "The database user needs these privileges: GRANT SELECT, INSERT, UPDATE, DELETE, CREATE ON name.* TO user.",
  ],
  [/^ER_SECURE_TRANSPORT_REQUIRED$/, "Add tls=verified to the address."],
  [/^HANDSHAKE_NO_SSL_SUPPORT$/, "Enable TLS in the database, or add tls=off to the address."],
  [
    /^ERR_SSL_.*_ALERT_.*(CERTIFICATE|UNKNOWN_CA)/,
    "The server rejected the client certificate. Check that the address names one, that it has not expired, and that the server trusts its authority.",
  ],
  [
    /CERT|^UNABLE_TO_VERIFY_LEAF_SIGNATURE$|^HANDSHAKE_SSL_ERROR$/,
    "The host name in the address must match the server's certificate. If a private CA signed the certificate, add the CA's certificate: " +
      "sslrootcert=FILE for PostgreSQL, ca=FILE for MySQL and NATS. For a MySQL certificate without the host name, also add tls=verify-ca. " +
      "For PostgreSQL, sslmode=require also verifies the certificate, and sslmode=no-verify only encrypts.",
  ],
];

/** Suggested fixes for PostgreSQL and its proxies, which have no error codes for these problems. */
const MESSAGE_HINTS: ReadonlyArray<readonly [RegExp, string]> = [
  [
    /no encryption|SSL off|(SSL|TLS)( connection is)? required|requires (SSL|TLS)|connection is insecure/,
    "The connection is not encrypted. If the database requires TLS, add sslmode=verify-full to the address. Otherwise, check its pg_hba.conf.",
  ],
  [/does not support SSL/, "Enable TLS in the database, or use sslmode=disable in the address."],
];

/** Returns a suggested fix for a backend's error, or for its cause. */
export function backendErrorHint(error: unknown): string {
  const { code = "", message = "", cause } = Object(error) as Partial<NodeJS.ErrnoException>;
  const [, hint] =
    HINTS.find(([codes]) => codes.test(code)) ?? MESSAGE_HINTS.find(([text]) => text.test(message)) ?? [];
  if (hint === undefined && cause !== undefined) return backendErrorHint(cause);
  return hint ?? "Check the address and the password. Nothing was changed.";
}

/** Awaits a backend request during startup and converts any failure to a `LogUnreachableError`. */
export async function awaitLogRequest<Result>(request: Promise<Result>): Promise<Result> {
  try {
    return await request;
  } catch (error) {
    const reason = describeError(error);
    throw new LogUnreachableError(`The shared log did not respond: ${reason}`, { cause: error });
  }
}

/** Returns a store whose failures are `LogUnreachableError`s, for a command that does not retry. */
export function wrapBackendErrors(entries: SharedLogStore): SharedLogStore {
  const { files } = entries;
  return {
    localAddress: entries.localAddress,
    location: entries.location,
    range: () => awaitLogRequest(entries.range()),
    hasGaps: () => awaitLogRequest(entries.hasGaps()),
    beginAt: (position) => awaitLogRequest(entries.beginAt(position)),
    put: (position, bytes) => awaitLogRequest(entries.put(position, bytes)),
    read: (from) => awaitLogRequest(entries.read(from)),
    ...(entries.readElsewhere && { readElsewhere: entries.readElsewhere.bind(entries) }),
    trim: (upTo) => awaitLogRequest(entries.trim(upTo)),
    agree: (name, value) => awaitLogRequest(entries.agree(name, value)),
    recall: (name) => awaitLogRequest(entries.recall(name)),
    files: {
      list: () => awaitLogRequest(files.list()),
      write: (...file) => awaitLogRequest(files.write(...file)),
      read: (name) => files.read(name),
      remove: (name) => awaitLogRequest(files.remove(name)),
    },
    close: () => entries.close(),
  };
}

/**
 * Connects to the shared log at `address`, to the log of one of its partitions, or to its membership log. Rejects with
 * `LogUnreachableError`, or with `config-invalid` and a suggested fix. A missing log is created unless `mustExist` is set.
 */
export async function openSharedLog(
  address: string,
  partition?: number | "members",
  {
    mustExist = false,
    password,
  }: { readonly mustExist?: boolean; readonly password?: DatabasePasswordProvider | undefined } = {},
): Promise<SharedLogStore> {
  const scheme = /^\s*([a-z]+:)\/\//i.exec(address)?.[1]?.toLowerCase() ?? "";
  const backend = BACKENDS.find(({ schemes }) => schemes.includes(scheme));
  if (backend === undefined) {
    const known = BACKENDS.map(({ schemes }) => `${schemes[0]}//`);
    throw configError(
      `log.url must start with ${known.slice(0, -1).join(", ")} or ${known.at(-1)}`,
      "See docs/operations/high-availability.md for examples.",
    );
  }
  const open = (suffix: string, inspect?: BeforeLogOpenHook): Promise<SharedLogStore> =>
    backend.open(address, suffix, inspect, password);
  try {
    if (mustExist)
      return await open(partition === undefined ? "" : `_p${partition}`, (suffixes) => {
        const name = partition === undefined ? "shared log" : `log of partition ${partition}`;
        if (!suffixes.includes("")) throw configError(`No ${name} exists at this address`, "Check log.url.");
      });
    return await (partition === undefined
      ? openMainLog((inspect) => open("", inspect))
      : open(partition === "members" ? "_members" : `_p${partition}`));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ERR_MODULE_NOT_FOUND")
      throw configError(
        `The driver for ${backend.name} is not installed`,
        `Run: npm install ${backend.packages}`,
      );
    if (error instanceof HoldfastError || error instanceof LogUnreachableError) throw error;
    const reason = describeError(error);
    const { name, hint = "" } = error as NodeJS.ErrnoException & { readonly hint?: string };
    const message = `The shared log in ${backend.name} cannot be opened: ${reason}`;
    if (name === SETUP) throw configError(message, hint);
    if (name === UNAVAILABLE && hint !== "") {
      const failure = configError(message, hint);
      renewalErrors.add(failure);
      throw failure;
    }
    if (isLogBackendUnreachable(error))
      throw new LogUnreachableError(`The shared log in ${backend.name} is unreachable: ${reason}`, {
        cause: error,
      });
    throw configError(message, backendErrorHint(error));
  }
}

/**
 * Opens the log at the configured address. Rejects if that log is missing or empty although partitions have logs, because a
 * server would then start a new, empty installation. The logs of partitions are created only after the main log has its entry.
 */
export async function openMainLog(
  open: (inspect: BeforeLogOpenHook) => Promise<SharedLogStore>,
): Promise<SharedLogStore> {
  let orphaned: HoldfastError | undefined;
  const entries = await open((suffixes) => {
    const suffix = suffixes.toSorted().find((each) => /^_p\d+$/.test(each));
    if (suffix === undefined) return;
    orphaned = configError(
      `The shared log of partition ${suffix.slice(2)} exists, but the main log at this address is missing`,
      `${LOG_RESTORE_HINT} To start without the old data, use a different schema, prefix or name in the address.`,
    );
    if (!suffixes.includes("")) throw orphaned;
  });
  try {
    if (orphaned !== undefined && (await hasNoEntry(wrapBackendErrors(entries)))) throw orphaned;
    return entries;
  } catch (error) {
    await entries.close();
    throw error;
  }
}

/** The range of a purged stream still contains the position of its only entry, so that entry must be read. */
async function hasNoEntry(entries: SharedLogStore): Promise<boolean> {
  return (await entries.range()).last <= 1 && (await entries.read(1)).length === 0;
}
