/** Where a host name leads. */
export interface EdgeRoute {
  /** Undefined when it leads nowhere. */
  readonly deployment: string | undefined;
  /** Grows with each change of the host name. A lower one than before is ignored. */
  readonly version: number;
  /** `held`: requests wait until it is open again, at most 30 s. `offline`: a page that says so. Default: open. */
  readonly state?: "open" | "held" | "offline";
  /** Port of this machine that leads there as well, for other applications. */
  readonly port?: number;
  /** For the page of an offline host name, for example "The project is deleted on 3 May." */
  readonly reason?: string;
}

/** What the edge answered for a host name. */
export interface EdgeAnswer {
  readonly status: number;
  readonly deployment: string;
}

/** Upper limits of the classes in which answers are counted by their time, ms. What took longer is in the last class. */
export const LATENCY_MS: readonly number[] = [5, 10, 25, 50, 100, 250, 500, 1_000, 2_500, 5_000, 10_000];

/** What visitors of a host name got, since the edge's process was started. */
export interface HostTraffic {
  readonly host: string;
  readonly requests: number;
  /** Answers with a status from 500 on, the edge's own pages among them. */
  readonly errors: number;
  /** Number of answers by the time until they began, in the classes of `LATENCY_MS` and one for the rest. */
  readonly latency: readonly number[];
  /** Ms since the epoch. */
  readonly lastVisit: number;
}

export interface DrainOptions {
  /**
   * Visitors are still led to the deployment, and it serves them for as long as a long request is under way. Then the edge makes new
   * requests wait for the short ones, at most a second. Once it is drained they wait some seconds more: the time to hold its host names.
   */
  readonly isLive?: boolean;
  /** With `isLive`: its host names are not about to be held, so nobody waits once it is drained. */
  readonly staysOpen?: boolean;
}

/** The public server. Its routes are a copy of those in the durable objects. */
export interface Edge {
  route(host: string, route: EdgeRoute): void;

  /**
   * Requests the host name's front page like a visitor. With `deployment`, requests that one, independent of the route. Throws if
   * no instance answered. A gRPC server without pages is asked for its health instead, which is 200 or 503. `path` replaces "/".
   */
  visit(host: string, signal: AbortSignal, deployment?: string, path?: string): Promise<EdgeAnswer>;

  /**
   * Resolves when no request is under way at the deployment. WebSockets and event streams do not count: the edge closes them when
   * their host name is held or leads elsewhere.
   */
  whenDrained(deployment: string, signal: AbortSignal, options?: DrainOptions): Promise<void>;

  /** Called when a deployment is visited of which nothing runs. The visitor waits, at most 30 s, for it to become healthy. */
  onWanted(listener: (host: string, deployment: string) => void): void;

  /** When the host name was last visited, ms since the epoch. */
  lastVisit(host: string): number | undefined;

  /** What the visitors of each host name got. At most half a second old. */
  traffic(): readonly HostTraffic[];
}
