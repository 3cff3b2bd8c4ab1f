import type { IncomingMessage } from "node:http";

import type { EdgeRoute } from "../model/interfaces/edge.ts";
import { isLinkHost } from "../model/project-links.ts";
import { requestedResourceKind } from "./asset-request-detection.ts";
import { CanaryRequestAssigner } from "./canary-split.ts";
import { EDGE_DEFAULTS } from "./edge-listener.ts";
import { isGrpcCall } from "./grpc.ts";
import { HeldRequestQueue } from "./held-request-queue.ts";
import type { InFlightRequest, InFlightTracker } from "./in-flight-tracker.ts";
import { instanceAffinityCookie, LoadBalancer, type StickyClientKey } from "./load-balancer.ts";
import { hasBody, type ProxyOutcome } from "./proxy-request.ts";
import type { EdgeStatusPage } from "./render-status-page.ts";
import type { RequestOrigin } from "./request-origin.ts";
import type { DeploymentUpstreams, RoutingSnapshot, Upstream } from "./routing-snapshot.ts";
import * as pages from "./status-pages.ts";
import type { UncountedRequest, TrafficCounter } from "./traffic-counter.ts";

/**
 * The maximum number of times that one request is sent, across all instances. The limit prevents a request that crashes an
 * instance from crashing every instance.
 */
const SENT_MAX = 2;
/**
 * The delay before a request is retried on the instance that dropped it, in milliseconds. The kernel closes the sockets of a
 * killed process one by one, so an immediate retry can reach its listener or another pooled connection and be dropped too.
 */
export const EDGE_RETRY_DELAY_MS = 250;
/**
 * The interval, in milliseconds, at which a held request rechecks its route. If the deployment is stopped, Slipway is asked
 * to start it again at the same interval.
 */
const POLL_MS = 500;
/** Methods that are safe to retry. */
const REPEATABLE = new Set(["GET", "HEAD", "OPTIONS"]);
const SERVER_ERROR = 500;
const PROXY_HEADERS = ["forwarded", "x-forwarded-for", "x-real-ip", "via"];

export interface ProxiedRequest extends UncountedRequest {
  readonly request: IncomingMessage;
  readonly origin: RequestOrigin;
  readonly host: string;
  readonly isGone: () => boolean;
  /** The value of the visit header. Slipway's own requests set it to the `pass` token followed by the deployment and region. */
  readonly visit: string;
  /** Undefined unless the request's route has a canary. */
  split: CanaryRequestAssigner | undefined;
}

export interface ProxyAttempt {
  readonly target: Upstream;
  /** Headers to add to the response. */
  readonly additions: Readonly<Record<string, string>>;
  readonly tracked: InFlightRequest;
  /**
   * Call this when the response starts. The instance has accepted the connection by then, so the next queued request can
   * proceed.
   */
  readonly leave: (() => void) | undefined;
}

interface DeploymentRoute {
  readonly kind: "deployment";
  readonly deployment: string;
  readonly targets: readonly Upstream[];
  readonly isAsleep: boolean;
  readonly isPerRequest: boolean;
  /** The page to return if the wait times out. */
  readonly page: EdgeStatusPage;
}

type ResolvedRoute = { readonly kind: "page"; readonly page: EdgeStatusPage } | DeploymentRoute;

/**
 * Routes requests to instances according to the latest snapshot. Holds requests while an instance may still become
 * available.
 */
export class EdgeRequestRouter {
  onWanted: (host: string, deployment: string) => void = () => undefined;
  heldMsMax = EDGE_DEFAULTS.heldMsMax;
  isClosing = false;
  readonly #traffic: TrafficCounter;
  readonly #inFlight: InFlightTracker;
  readonly #choice = new LoadBalancer();
  readonly #admission = new HeldRequestQueue();
  readonly #waiting = new Set<() => void>();
  /** The time of the last start request for each deployment that is not running. */
  readonly #requested = new Map<string, number>();
  #hosts: ReadonlyMap<string, EdgeRoute> | undefined;
  #deployments: ReadonlyMap<string, DeploymentUpstreams> = new Map();
  #challenges: ReadonlyMap<string, string> = new Map();
  #pass: string | undefined;

  constructor(traffic: TrafficCounter, inFlight: InFlightTracker) {
    this.#inFlight = inFlight;
    this.#traffic = traffic;
  }

  take({ hosts, deployments, challenges, pass }: RoutingSnapshot): void {
    this.#hosts = new Map(hosts);
    this.#deployments = new Map(deployments);
    this.#challenges = new Map(challenges);
    this.#pass = pass;
    this.#requested.clear();
    this.#choice.keep(deployments.flatMap(([, { targets }]) => targets));
    this.#traffic.keep(this.#hosts);
    this.#inFlight.take(this.#hosts, this.#deployments);
    for (const [deployment, targets] of deployments) this.#inFlight.abandon(deployment, targets);
    for (const check of this.#waiting) check();
  }

  challenge(token: string): string | undefined {
    return this.#challenges.get(token);
  }

  close(): void {
    this.isClosing = true;
    for (const check of this.#waiting) check();
  }

  /** Calls `attempt` until it succeeds. Returns an error page if no attempt can succeed. */
  async send(
    call: ProxiedRequest,
    attempt: (attempt: ProxyAttempt) => Promise<ProxyOutcome>,
  ): Promise<EdgeStatusPage | undefined> {
    const { host, origin, request } = call;
    const client: StickyClientKey = { cookie: request.headers.cookie, address: origin.address };
    const silent = new Set<string>(); // Instances that received the request but did not respond.
    let arrived = performance.now();
    this.#track(call);
    let hasWaited = false;
    let droppedBy: string | undefined = undefined;
    let leave: (() => void) | undefined = undefined; // Releases the request's admission slot.
    for (let sent = 0; ;) {
      const resolved = this.#resolveRoute(call, client, silent, arrived);
      if (resolved.kind === "page" || (leave !== undefined && call.isGone())) {
        leave?.();
        return resolved.kind === "page" ? resolved.page : undefined;
      }
      const { deployment, targets, isPerRequest } = resolved;
      const isPaused = this.#inFlight.isPaused(deployment, arrived);
      const target = isPaused ? undefined : this.#choice.choose(targets, client, silent, isPerRequest);
      if (target === undefined) {
        leave?.();
        if (resolved.isAsleep) this.#requestWake(host, deployment);
        const left = arrived + this.heldMsMax - performance.now();
        if (left <= 0 || this.isClosing) return resolved.page;
        await this.#nextChange(Math.min(left, POLL_MS));
        if (call.isGone()) return undefined;
        hasWaited = true;
        continue;
      }
      if (target.id === droppedBy) {
        droppedBy = undefined;
        await new Promise((resolve) => setTimeout(resolve, EDGE_RETRY_DELAY_MS));
        if (call.isGone()) return undefined;
        continue;
      }
      if (hasWaited) {
        hasWaited = false;
        leave = await this.#admission.enter(deployment, arrived);
        continue; // The route may have changed in the meantime.
      }
      const additions = extraHeaders(call, resolved, target, client);
      const isRetryable = sent + 1 < SENT_MAX && REPEATABLE.has(request.method ?? "") && !hasBody(request);
      const inFlight = this.#inFlight.begin(host, deployment, target.address, isRetryable);
      const outcome = await this.#tracked(call, { target, additions, tracked: inFlight, leave }, attempt);
      if (outcome.kind === "over") return undefined;
      if (outcome.kind === "declined") continue;
      const isCanary = call.split?.failed(deployment) === true;
      if (!outcome.isSent) continue;
      sent += 1;
      // Instance IDs are unique only within a deployment, and the retry of a canary's request goes to the live version.
      if (!isCanary) silent.add(target.id);
      droppedBy = isCanary ? undefined : target.id;
      arrived = performance.now(); // Time spent at an instance does not count as waiting.
      if (isRetryable && outcome.isBrokenOff) continue;
      if (outcome.reason === "silence" && !request.complete) return pages.uploadStalledPage();
      return pages.instanceFailedPage(deployment, target.region, outcome.reason);
    }
  }

  /** Makes one attempt, and records its load and its result for the choice of instances. */
  async #tracked(
    call: ProxiedRequest,
    parts: ProxyAttempt,
    attempt: (attempt: ProxyAttempt) => Promise<ProxyOutcome>,
  ): Promise<ProxyOutcome> {
    const { target, tracked, leave } = parts;
    let hasFailed = true;
    this.#choice.loads.begin(target);
    this.#traffic.countAttempt(call);
    try {
      const outcome = await attempt(parts);
      hasFailed = outcome.kind === "failed" || call.status >= SERVER_ERROR;
      if (outcome.kind !== "failed") this.#choice.answered(target);
      else if (!outcome.isSent) this.#choice.failed(target);
      return outcome;
    } finally {
      this.#choice.loads.end(target, hasFailed);
      this.#inFlight.end(tracked);
      leave?.();
    }
  }

  /** Includes a client's request in the traffic statistics, if its host name has a route. */
  #track(call: ProxiedRequest): void {
    const route = this.#hosts?.get(call.host);
    if (route === undefined || this.#isOurs(call)) return;
    this.#traffic.visited(call.host);
    call.environment = route.environment;
  }

  /** Returns true if the request comes from Slipway itself. */
  #isOurs({ visit }: ProxiedRequest): boolean {
    return this.#pass !== undefined && visit.split(" ")[0] === this.#pass;
  }

  #resolveRoute(
    call: ProxiedRequest,
    client: StickyClientKey,
    silent: ReadonlySet<string>,
    arrived: number,
  ): ResolvedRoute {
    const { host, visit } = call;
    const isOurs = this.#isOurs(call);
    const [, requested, region] = isOurs ? visit.split(" ") : [];
    const route = requested === undefined ? this.#hosts?.get(host) : { deployment: requested };
    const { deployment = "", state = "open", reason, balance, canary }: Partial<EdgeRoute> = route ?? {};
    call.canary = undefined;
    if (state === "offline") return { kind: "page", page: pages.offlinePage(host, reason) };
    const isPerRequest = balance === undefined ? isGrpcCall(call.request) : balance === "request";
    if (this.#hosts === undefined || state === "held") {
      const page = pages.heldRequestTimeoutPage(host);
      return { kind: "deployment", deployment, targets: [], isAsleep: false, isPerRequest, page };
    }
    if (deployment === "") return { kind: "page", page: this.#noRoutePage(call) };
    const instances = this.#deployments.get(deployment);
    const { targets = [], states, isBroken } = instances ?? {};
    if (canary !== undefined && !isOurs) {
      call.split ??= new CanaryRequestAssigner(call, client, requestedResourceKind(call.request), {
        choice: this.#choice,
        traffic: this.#traffic,
        random: Math.random,
      });
      const live = { deployment, targets: this.#openTargets(deployment, arrived) };
      const canaryTargets = this.#openTargets(canary.deployment, arrived);
      const { unchecked = [] } = this.#deployments.get(canary.deployment) ?? {};
      const version = call.split.choose({ canary, live, canaryTargets, unchecked, isPerRequest }, silent);
      // Without an instance, the request waits for the live version or wakes it, as if there were no canary.
      if (version.targets.length > 0) {
        const page = pages.noInstancePage(
          host,
          version.deployment,
          this.#deployments.get(version.deployment),
        );
        return { kind: "deployment", isAsleep: false, isPerRequest, page, ...version };
      }
    } else call.split = undefined;
    if (isBroken === true) return { kind: "page", page: pages.startFailedPage(host) };
    const page = pages.noInstancePage(host, deployment, instances);
    const isAsleep = states === undefined && requested === undefined;
    const allowed = region === undefined ? targets : targets.filter((target) => target.region === region);
    return { kind: "deployment", deployment, targets: allowed, isAsleep, isPerRequest, page };
  }

  /** Returns a deployment's healthy instances, or none if a drain holds its requests. */
  #openTargets(deployment: string, arrived: number): readonly Upstream[] {
    if (this.#inFlight.isPaused(deployment, arrived)) return [];
    return this.#deployments.get(deployment)?.targets ?? [];
  }

  /** Returns the page for a host without a route. Only local clients see the list of deployed applications. */
  #noRoutePage({ host, request: { headers, socket } }: ProxiedRequest): EdgeStatusPage {
    const isBare = /^(localhost|127\.0\.0\.1|\[::1\]|)$/.test(host);
    const isNear = isBare || host.endsWith(".localhost");
    const port = /:\d+$/.exec(headers.host ?? "")?.[0] ?? "";
    // Omit the per-version host names.
    const open = [...(this.#hosts ?? [])].filter(
      ([known, { deployment, state }]) =>
        deployment !== undefined &&
        state !== "offline" &&
        !known.startsWith(`${deployment}.`) &&
        !isLinkHost(known),
    );
    const links = open.map(([known]) => `http://${known}${port}/`).toSorted();
    // A local proxy, trusted or not, can forward requests from remote clients with any host name.
    const isPassedOn = PROXY_HEADERS.some((name) => name in headers);
    const isFromHere = !isPassedOn && /^(::1|(::ffff:)?127\..*)$/.test(socket.remoteAddress ?? "");
    const displayed = isNear && isFromHere ? links : [];
    return isBare ? pages.hostIndexPage(displayed) : pages.unknownHostPage(host, displayed);
  }

  #requestWake(host: string, deployment: string): void {
    const now = performance.now();
    if (now - (this.#requested.get(deployment) ?? -Infinity) < POLL_MS) return;
    this.#requested.set(deployment, now);
    this.onWanted(host, deployment);
  }

  /** Resolves on the next snapshot or after `ms`, whichever comes first. */
  async #nextChange(ms: number): Promise<void> {
    await new Promise<void>((resolve) => {
      const check = (): void => {
        clearTimeout(timer);
        this.#waiting.delete(check);
        resolve();
      };
      const timer = setTimeout(check, ms);
      this.#waiting.add(check);
    });
  }
}

/** Returns the headers that the edge proxy adds to the response of an instance. */
function extraHeaders(
  { origin, split }: ProxiedRequest,
  { deployment, targets, isPerRequest }: DeploymentRoute,
  target: Upstream,
  client: StickyClientKey,
): Readonly<Record<string, string>> {
  const isSecure = origin.protocol === "https";
  const additions: Record<string, string> = {
    "X-Slipway-Deployment": deployment,
    "X-Slipway-Region": target.region,
  };
  const instanceCookie = isPerRequest
    ? undefined
    : instanceAffinityCookie(target, targets.length, client, isSecure);
  const versionCookie = split?.cookie(isSecure);
  const pageCookie = split?.pageCookie(isSecure);
  // Header names are case-insensitive, so each key produces its own Set-Cookie header.
  if (instanceCookie !== undefined) additions["Set-Cookie"] = instanceCookie;
  if (versionCookie !== undefined) additions["set-cookie"] = versionCookie;
  if (pageCookie !== undefined) additions["Set-cookie"] = pageCookie;
  return additions;
}
