/** Types of what the package offers on Node only. They use none of Node's own types. */
import type { Duration, Servable } from "@holdfast/protocol";

import type { SessionOptions, ValuePlace } from "./replay/environment.ts";

/** Options of `serve`. */
export interface ServeOptions extends SessionOptions {
  /** The definitions to serve: what `service`, `object` and `workflow` returned. */
  readonly services: readonly Servable[];
  /**
   * Name of this release, shown in the release history and checked before a rollback. Default: `HOLDFAST_RELEASE`, otherwise the Git
   * commit in a variable such as `GIT_COMMIT`.
   */
  readonly release?: string | undefined;
  /** Port to listen on; 0 takes any free one. Default 9080. */
  readonly port?: number;
  /**
   * Address to listen on. Default "127.0.0.1". Every program that can reach the port can run every handler, unless `identityKeys`
   * is set.
   */
  readonly host?: string;
  /** Path in front of all routes, for several endpoints behind one address. Default "". */
  readonly basePath?: string;
  /** Most attempts at the same time for one engine. Default 10,000. */
  readonly sessionsMax?: number;
  /** Largest message, in bytes. Default 32 MiB. */
  readonly frameBytesMax?: number;
  /**
   * Public keys of the engines that may run handlers here, as `holdfast version --server` prints them. Requests that none of them
   * signed are refused, except for /health. Set two while a key is being replaced. Default: no signature is needed.
   */
  readonly identityKeys?: readonly string[];
  /**
   * With `identityKeys`: the "host:port" under which engines call this endpoint. A request that was signed for another endpoint
   * is then refused, even if its Host header was rewritten on the way. Default: the Host header of the request.
   */
  readonly identityAuthorities?: readonly string[];
  /** How long `close` waits for running steps. Default "10s". */
  readonly drainTimeout?: Duration;
}

/** A running endpoint. */
export interface ServedEndpoint {
  readonly port: number;
  /** Address to register with the server: `holdfast deployments register <url>`. */
  readonly url: string;
  /**
   * Refuses new attempts, begins no further step, waits until running steps have ended, at most `drainTimeout`, and stops
   * listening. A second call waits for the first.
   */
  close(options?: Pick<ServeOptions, "drainTimeout">): Promise<void>;
}

/** Options of `aesGcmCodec`. */
export interface AesGcmCodecOptions {
  /** Keys of 32 random bytes, by id. Each value names the key that it was encrypted with: without that key it cannot be read. */
  readonly keys: Readonly<Record<string, Uint8Array>>;
  /** Id of the key that encrypts new values. */
  readonly current: string;
  /**
   * Kinds of values that are also accepted unencrypted, e.g. ["input"] for calls over HTTP from callers without a key. Such a
   * value could come from anyone who can write into the engine. Default: none.
   */
  readonly acceptPlain?: ReadonlyArray<ValuePlace["kind"]>;
}

/** The request of a Node HTTP server: an `IncomingMessage`, or its counterpart in node:http2. */
export interface NodeRequest {
  readonly method?: string | undefined;
  readonly url?: string | undefined;
  readonly headers: object;
}

/** The response of a Node HTTP server. */
export interface NodeResponse {
  statusCode: number;
  setHeader(name: string, value: string): unknown;
}

/** A request listener for a Node HTTP server. */
export type NodeHandler = (request: NodeRequest, response: NodeResponse) => Promise<void>;
