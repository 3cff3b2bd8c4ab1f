import { DatabaseError } from "../database/database-error.ts";
import {
  commandFlags,
  dataDirectoryOf,
  readSetting,
  SETTINGS,
  UsageError,
  type Environment,
} from "../platform/config.ts";
import { isAlive, readRunFacts } from "../platform/data-lock.ts";
import { SlipwayClient, SlipwayError } from "../web/api/client.ts";

/**
 * The HTTP status that a Slipway server returns if the request was meant for a different process that previously used the
 * port.
 */
const STATUS_SOMEBODY_ELSE = 421;

/** A frozen server still accepts connections, so a read request needs a timeout. */
const READ_TIMEOUT_MS = 30_000;

export interface ConnectionOptions {
  readonly data?: string;
  readonly url?: string;
  readonly token?: string;
  /** The control port that the target Slipway was started with. */
  readonly controlPort?: string;
}

export interface Found {
  readonly client: SlipwayClient;
  readonly url: string;
  /** True if Slipway runs on this machine and sees the same files. */
  readonly isHere: boolean;
}

/** Thrown when Slipway is not running where the command expected it. */
export class NotRunningError extends Error {
  override readonly name = "NotRunningError";
}

/**
 * Finds the Slipway server to connect to. Uses the first of these that applies: the address in --url, the local port in
 * --control-port, or the server that is running on the data directory.
 */
export function findSlipway(options: ConnectionOptions, environment: Environment, folder: string): Found {
  const token = options.token ?? environment["SLIPWAY_TOKEN"] ?? "";
  const common = { readTimeoutMs: READ_TIMEOUT_MS, ...(token !== "" && { token }) };
  const named = namedAddress(options, environment);
  const dataDirectory = dataDirectoryOf(options, environment, folder);
  const { control, pid, token: own, waitsFor } = readRunFacts(dataDirectory) ?? {};
  const atPort = portAddress(options);
  const isItsPort = atPort !== undefined && atPort === control && pid !== undefined && isAlive(pid);
  if (named !== undefined && !isItsPort)
    return { client: new SlipwayClient({ url: named, ...common }), url: named, isHere: named === atPort };
  if (waitsFor !== undefined && pid !== undefined && isAlive(pid))
    throw new DatabaseError(
      "database_away",
      waitsFor,
      `Slipway (process ${pid}) will start when the database is available.`,
    );
  if (control === undefined || pid === undefined)
    throw new NotRunningError(`Slipway is not running on ${dataDirectory}.`);
  return {
    client: new SlipwayClient({ url: control, pid, ...(own === undefined ? {} : { token: own }), ...common }),
    url: control,
    isHere: true,
  };
}

/**
 * Returns the flags that another command needs to reach the same Slipway server. Omits settings that come from environment
 * variables, because the other command inherits them.
 */
export function connectionFlags(options: ConnectionOptions, folder: string): string {
  if (options.url !== undefined) return ` --url ${addressOf(options.url)}`;
  if (options.data !== undefined)
    return commandFlags({ dataDirectory: dataDirectoryOf(options, {}, folder) });
  return portAddress(options) === undefined ? "" : ` --control-port ${options.controlPort}`;
}

/** Returns the address that the user specified, or undefined if the data directory determines it. */
export function namedAddress(options: ConnectionOptions, environment: Environment): string | undefined {
  const usual = options.data === undefined ? environment["SLIPWAY_URL"] : undefined;
  const url = options.url ?? portAddress(options) ?? usual ?? "";
  return url === "" ? undefined : addressOf(url);
}

/**
 * Returns the local address for --control-port. Returns undefined if --data or --url is given, because those options then
 * select the server and --control-port applies only at startup.
 */
function portAddress({ url, data, controlPort = "" }: ConnectionOptions): string | undefined {
  if (url !== undefined || data !== undefined || controlPort === "") return undefined;
  const port = readSetting(SETTINGS.controlPort, controlPort);
  return port === 0 ? undefined : `http://127.0.0.1:${port}`;
}

/** Whether the connection broke before the response arrived. Slipway may have accepted the request. */
export function isConnectionLost(error: unknown): boolean {
  const { code } = ((error instanceof TypeError && error.cause) || {}) as { readonly code?: unknown };
  return code === "UND_ERR_SOCKET" || code === "ECONNRESET";
}

/**
 * Returns whether a request failed because no Slipway server responded. The request had no effect, unless `isConnectionLost`
 * is also true for the error.
 */
export function isNotRunning(error: unknown): boolean {
  if (error instanceof NotRunningError) return true;
  if (error instanceof SlipwayError) return error.status === STATUS_SOMEBODY_ELSE;
  // `fetch` throws this when it cannot connect.
  return error instanceof TypeError && error.cause !== undefined;
}

function addressOf(url: string): string {
  const address = URL.parse(/^[a-z]+:\/\//i.test(url) ? url : `http://${url}`);
  if (address === null || !/^https?:$/.test(address.protocol))
    throw new UsageError(`--url must be a URL such as https://slipway.example.com, but is "${url}".`);
  return address.href.replace(/\/+$/, "");
}
