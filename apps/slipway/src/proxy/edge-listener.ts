import type { Edge, HostTraffic } from "../model/interfaces/edge.ts";
import type { RoutingSnapshot } from "./routing-snapshot.ts";

export interface EdgeListenConfig {
  /** The address to listen on. "127.0.0.1" and "0.0.0.0" also include their IPv6 equivalents. */
  readonly host: string;
  /** The HTTP port. If it is in use, one of the following ports is used. 0 selects any port. */
  readonly port: number;
  /** The TLS port, chosen in the same way. Undefined disables TLS. */
  readonly tlsPort: number | undefined;
  /** The proxies whose forwarding headers are trusted, as addresses or networks such as 10.0.0.0/8. */
  readonly trustedProxies: readonly string[];
  /** The lowercase names of the headers that are forwarded from trusted proxies, and removed from all other requests. */
  readonly trustedHeaders: readonly string[];
  /** How long a request can wait for a held route to open or for an instance to become available, in milliseconds. */
  readonly heldMsMax: number;
}

export const EDGE_DEFAULTS: EdgeListenConfig = {
  host: "127.0.0.1",
  port: 0,
  tlsPort: undefined,
  trustedProxies: ["127.0.0.0/8", "::1"],
  trustedHeaders: [],
  heldMsMax: 30_000,
};

export interface EdgePorts {
  readonly port: number;
  readonly tlsPort: number | undefined;
}

/** The client-facing part of the edge proxy. It runs in this process, or in a separate process that outlives this one. */
export interface EdgeListener extends Omit<Edge, "route" | "visit"> {
  /** Starts listening. May be called again with different settings, which leaves open connections intact. */
  listen(settings: EdgeListenConfig): Promise<EdgePorts>;
  take(snapshot: RoutingSnapshot): void;
  /** Returns the traffic statistics of each host name. They are at most half a second old. */
  traffic(): readonly HostTraffic[];
  certificates(all: readonly Certificate[]): void;
  /**
   * Stops listening, and waits up to 30 s for in-flight requests. With `keep`, continues to serve traffic if that is
   * possible without this process.
   */
  close(options?: { readonly keep?: boolean }): Promise<void>;
}

/** A TLS certificate and its private key, both in PEM format. */
export interface Certificate {
  /** The certificate's host name. May start with "*.", which matches one label. */
  readonly host: string;
  /** The certificate, followed by the intermediate certificates. */
  readonly certificate: string;
  readonly key: string;
}

/** Returns the entry for a host name, or otherwise the entry for its wildcard. */
export function lookUpHostEntry<Value>(byHost: ReadonlyMap<string, Value>, host: string): Value | undefined {
  return byHost.get(host) ?? byHost.get(host.replace(/^[^.]+/, "*"));
}
