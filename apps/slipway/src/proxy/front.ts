import type { DrainOptions, HostTraffic } from "../model/interfaces/edge.ts";
import type { Certificate } from "./certificate.ts";
import type { Snapshot } from "./snapshot.ts";

export interface FrontSettings {
  /** Address to listen on. With "127.0.0.1" and "0.0.0.0", the same of IPv6 as well. */
  readonly host: string;
  /** Port for visitors. If it is taken, one of the next. 0 for any. */
  readonly port: number;
  /** Port for TLS, chosen in the same way. Undefined for none. */
  readonly tlsPort: number | undefined;
  /** Proxies that are believed where a request comes from: addresses, and networks such as 10.0.0.0/8. */
  readonly trustedProxies: readonly string[];
  /** How long a visitor waits for a host name that is held, or for an instance, ms. */
  readonly heldMsMax: number;
}

export const FRONT_DEFAULTS: FrontSettings = {
  host: "127.0.0.1",
  port: 0,
  tlsPort: undefined,
  trustedProxies: ["127.0.0.0/8", "::1"],
  heldMsMax: 30_000,
};

/** Where the edge listens. */
export interface Ports {
  readonly port: number;
  readonly tlsPort: number | undefined;
}

/** What visitors reach: in this process, or in one of its own that outlives it. */
export interface Front {
  /** May be called again with other settings; connections that are open then stay. */
  listen(settings: FrontSettings): Promise<Ports>;
  take(snapshot: Snapshot): void;
  certificates(all: readonly Certificate[]): void;
  whenDrained(deployment: string, signal: AbortSignal, options?: DrainOptions): Promise<void>;
  onWanted(listener: (host: string, deployment: string) => void): void;
  lastVisit(host: string): number | undefined;
  traffic(): readonly HostTraffic[];
  /**
   * Stops listening, and resolves when the requests that are under way have ended. They have 30 s. With `keep`, visitors are still
   * served if that can be done without this process.
   */
  close(options?: { readonly keep?: boolean }): Promise<void>;
}
