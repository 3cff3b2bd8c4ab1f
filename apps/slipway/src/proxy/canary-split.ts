import type { EdgeCanary } from "../model/interfaces/edge.ts";
import type { Target } from "./snapshot.ts";
import { cookieAttributes, type TargetChoice, type ClientIdentity } from "./target-choice.ts";
import type { Measured, Traffic } from "./traffic.ts";

/** The number of positions per percentage point. A client is in the canary's share if its position is below the share. */
const POSITIONS_PER_PERCENT = 100;
const POSITIONS = 100 * POSITIONS_PER_PERCENT;
/** The value is CANARY:POSITION:REGION. It names the canary, so that each release is tested on different clients. */
const COOKIE = /(?:^|;\s*)slipway-canary=([^:;]+):(\d{1,4}):([^;]+)/;

/** A deployment and the instances of it that a request may be sent to. */
export interface Version {
  readonly deployment: string;
  readonly targets: readonly Target[];
}

export interface SplitRoute {
  readonly canary: EdgeCanary;
  readonly live: Version;
  readonly canaryTargets: readonly Target[];
  /** The regions in which the canary's health is not known yet. */
  readonly unchecked: readonly string[];
  readonly isPerRequest: boolean;
}

/**
 * Assigns one request to the live version or to the canary. The assignment depends only on the client's cookie and on the
 * route, so all replicas of the edge proxy agree on it.
 */
export class CanarySplit {
  readonly #request: Measured;
  readonly #client: ClientIdentity;
  readonly #choice: TargetChoice;
  readonly #traffic: Traffic;
  /** The position of a client without a cookie. It stays the same for all attempts of the request. */
  readonly #position = Math.floor(Math.random() * POSITIONS);
  /** The canary that the latest `choose` returned. Undefined if it returned the live version. */
  #chosenCanary: string | undefined;
  #hasCanaryFailed = false;
  #isFallbackCounted = false;
  #newCookie: string | undefined;

  constructor(request: Measured, client: ClientIdentity, choice: TargetChoice, traffic: Traffic) {
    this.#request = request;
    this.#client = client;
    this.#choice = choice;
    this.#traffic = traffic;
  }

  /**
   * Chooses the version for the next attempt, and labels the request with it for the traffic counts. If the request belongs
   * to the canary but only the live version can serve it, also counts a failure of the canary, unless its health is unknown.
   */
  choose(route: SplitRoute, silent: ReadonlySet<string>): Version {
    const { canary, live, canaryTargets, isPerRequest } = route;
    const { step, deployment, percent } = canary;
    const liveRegion = this.#regionOf(live.targets, isPerRequest, silent);
    const { position, region } = this.#assign(route, liveRegion, silent);
    const share = Object.hasOwn(percent, region) ? (percent[region] ?? 0) : 0;
    if (position < share * POSITIONS_PER_PERCENT) {
      const targets = canaryTargets.filter((target) => target.region === region);
      const isUsable = !this.#hasCanaryFailed && this.#choice.usable(targets, silent).length > 0;
      this.#request.canary = { step, region, deployment };
      if (isUsable || liveRegion === undefined) {
        this.#chosenCanary = deployment;
        return { deployment, targets };
      }
      if (!this.#isFallbackCounted && (this.#hasCanaryFailed || !route.unchecked.includes(region))) {
        this.#traffic.countFallback(this.#request);
        this.#isFallbackCounted = true;
      }
    }
    this.#chosenCanary = undefined;
    this.#request.canary = { step, region: liveRegion ?? region, deployment: live.deployment };
    if (!isPerRequest) return live;
    return { ...live, targets: live.targets.filter((target) => target.region === liveRegion) };
  }

  /** Records a failed attempt. Returns true if it was sent to the canary, in which case a retry prefers the live version. */
  failed(deployment: string): boolean {
    const isCanary = deployment === this.#chosenCanary;
    this.#hasCanaryFailed ||= isCanary;
    return isCanary;
  }

  /** Returns the Set-Cookie value that keeps the client on its version. Undefined if the client needs no new cookie. */
  cookie(isSecure: boolean): string | undefined {
    return this.#newCookie && `slipway-canary=${this.#newCookie}${cookieAttributes(isSecure)}`;
  }

  /** Returns the client's position, and the region whose percentage applies to the client. */
  #assign(
    { canary, live, canaryTargets, isPerRequest }: SplitRoute,
    liveRegion: string | undefined,
    silent: ReadonlySet<string>,
  ): { readonly position: number; readonly region: string } {
    const cookie = isPerRequest ? null : COOKIE.exec(this.#client.cookie ?? "");
    const [, , digits, known = ""] = cookie?.[1] === canary.deployment ? cookie : [];
    const position = digits === undefined ? this.#position : Number(digits);
    // A region in which neither version has an instance is down or out of reach. That is not the canary's failure.
    const isInKnown = (target: Target): boolean => target.region === known;
    const region =
      live.targets.some(isInKnown) || canaryTargets.some(isInKnown)
        ? known
        : (liveRegion ?? this.#regionOf(canaryTargets, isPerRequest, silent));
    this.#newCookie =
      isPerRequest || region === known ? undefined : `${canary.deployment}:${position}:${region}`;
    return { position, region: region ?? Object.keys(canary.percent)[0] ?? "" };
  }

  /** Returns the region that would serve the request without a canary. Undefined if no instance is usable. */
  #regionOf(
    targets: readonly Target[],
    isPerRequest: boolean,
    silent: ReadonlySet<string>,
  ): string | undefined {
    if (!isPerRequest) return this.#choice.choose(targets, this.#client, silent, false)?.region;
    // Do not use the least busy instance. The canary relieves the live instances of its region, so that region would attract
    // the traffic of the other regions.
    const usable = this.#choice.usable(targets, silent);
    return usable[Math.floor(Math.random() * usable.length)]?.region;
  }
}
