/** Types for the package's Node-only exports. They do not depend on Node's own types. */
import type { Duration, Servable } from "@holdfast/protocol";

import type { IdentityOptions } from "./endpoint/signature-claims.ts";
import type { SessionOptions, ValuePlace } from "./replay/environment.ts";

/** Options for `serve`. */
export interface ServeOptions extends SessionOptions, IdentityOptions {
  /** The definitions to serve, as returned by `service`, `object` and `workflow`. */
  readonly services: readonly Servable[];
  /**
   * The name of this release, shown in the release history and checked before a rollback. Default: `HOLDFAST_RELEASE`, or
   * else the Git commit from an environment variable such as `GIT_COMMIT`.
   */
  readonly release?: string | undefined;
  /** The port to listen on, or 0 for any free port. Default 9080. */
  readonly port?: number;
  /**
   * The address to listen on. Default "127.0.0.1". Unless `identityKeys` is set, any program that can reach the port can run
   * any handler.
   */
  readonly host?: string;
  /** A path prefix for all routes, which lets several endpoints share one address. Default "". */
  readonly basePath?: string;
  /** The maximum number of concurrent attempts per engine. Default 10,000. */
  readonly sessionsMax?: number;
  /** The maximum message size, in bytes. Default 32 MiB. */
  readonly frameBytesMax?: number;
  /** How long `close` waits for running steps. Default "10s". */
  readonly drainTimeout?: Duration;
}

/** A running endpoint. */
export interface ServedEndpoint {
  readonly port: number;
  /** The address to register with the server: `holdfast deployments register <url>`. */
  readonly url: string;
  /**
   * Shuts the endpoint down gracefully. It rejects new attempts, starts no new steps, waits up to `drainTimeout` for running
   * steps to finish, and then stops listening. A second call waits for the first.
   */
  close(options?: Pick<ServeOptions, "drainTimeout">): Promise<void>;
}

/** Options for `aesGcmCodec`. */
export interface AesGcmCodecOptions {
  /**
   * Keys of 32 random bytes, by id. Each stored value records the id of the key that encrypted it, and cannot be read
   * without that key.
   */
  readonly keys: Readonly<Record<string, Uint8Array>>;
  /** The id of the key that encrypts new values. */
  readonly current: string;
  /**
   * The kinds of values that are also accepted unencrypted, e.g. ["input"] for HTTP callers that have no key. Anyone with
   * write access to the engine could supply an unencrypted value of these kinds. Default: none.
   */
  readonly acceptPlain?: ReadonlyArray<ValuePlace["kind"]>;
}

/** A Node HTTP server request: an `IncomingMessage`, or its equivalent in node:http2. */
export interface NodeRequest {
  readonly method?: string | undefined;
  readonly url?: string | undefined;
  readonly headers: object;
}

/** A Node HTTP server response. */
export interface NodeResponse {
  statusCode: number;
  setHeader(name: string, value: string): unknown;
}

/** A request listener for a Node HTTP server. */
export type NodeHandler = (request: NodeRequest, response: NodeResponse) => Promise<void>;
