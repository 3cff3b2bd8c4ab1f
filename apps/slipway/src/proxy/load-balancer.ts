import { hash } from "node:crypto";

import { upstreamKey, EdgeUpstreamLoadTracker } from "./instance-load.ts";
import type { Upstream } from "./routing-snapshot.ts";

/**
 * How long an instance is excluded after its first connection failure, in milliseconds. Each further failure doubles the
 * time.
 */
const LEFT_OUT_MS = 250;
const LEFT_OUT_MS_MAX = 8_000;

/** The affinity cookie, which keeps a client on the same instance. */
const COOKIE = /(?:^|;\s*)slipway=([^;]*)/;

export interface StickyClientKey {
  readonly cookie: string | undefined;
  readonly address: string;
}

/** Chooses an instance for each request. Temporarily excludes instances that do not accept connections. */
export class LoadBalancer {
  readonly loads = new EdgeUpstreamLoadTracker();
  readonly #failed = new Map<string, { readonly count: number; readonly until: number }>();

  /** Returns the instances that are not excluded. Includes the instances in `silent` only if there are no others. */
  usable(targets: readonly Upstream[], silent: ReadonlySet<string>): readonly Upstream[] {
    const now = performance.now();
    const ready = targets.filter((target) => (this.#failed.get(upstreamKey(target))?.until ?? 0) <= now);
    const others = ready.filter(({ id }) => !silent.has(id));
    return others.length > 0 ? others : ready;
  }

  /**
   * Chooses a usable instance, or returns undefined if there is none. With `isPerRequest`, uses the least busy instance.
   * Otherwise, uses the instance in the client's cookie, or one derived from the client's address. Adding or removing an
   * instance then reassigns only that instance's clients.
   */
  choose(
    targets: readonly Upstream[],
    client: StickyClientKey,
    silent: ReadonlySet<string>,
    isPerRequest: boolean,
  ): Upstream | undefined {
    const usable = this.usable(targets, silent);
    if (usable.length < 2) return usable[0];
    if (isPerRequest) return this.loads.leastBusy(usable, performance.now());
    const known = findStickyUpstream(usable, client);
    if (known !== undefined) return known;
    const rank = (target: Upstream): string => hash("sha1", `${client.address} ${target.id}`);
    return usable.reduce((best, target) => (rank(target) > rank(best) ? target : best));
  }

  /**
   * Records a connection failure. Ignores failures that are reported while the instance is already excluded, because they
   * come from attempts that started earlier.
   */
  failed(target: Upstream): void {
    const before = this.#failed.get(upstreamKey(target));
    if (before !== undefined && performance.now() < before.until) return;
    const count = (before?.count ?? 0) + 1;
    const pause = Math.min(LEFT_OUT_MS * 2 ** (count - 1), LEFT_OUT_MS_MAX);
    this.#failed.set(upstreamKey(target), { count, until: performance.now() + pause });
  }

  /** Resets the instance's failure count. */
  answered(target: Upstream): void {
    if (this.#failed.size > 0) this.#failed.delete(upstreamKey(target));
  }

  /** Forgets instances that no longer exist, because a new instance may reuse their port. */
  keep(targets: readonly Upstream[]): void {
    this.loads.keep(targets);
    const keys = new Set(targets.map(upstreamKey));
    for (const key of this.#failed.keys()) if (!keys.has(key)) this.#failed.delete(key);
  }
}

export function findStickyUpstream(
  targets: readonly Upstream[],
  { cookie }: StickyClientKey,
): Upstream | undefined {
  const id = COOKIE.exec(cookie ?? "")?.[1];
  return targets.find((target) => target.id === id);
}

/**
 * Returns the Set-Cookie value that pins a client to the instance. Returns undefined if there is only one instance or the
 * client already has the cookie.
 */
export function instanceAffinityCookie(
  target: Upstream,
  count: number,
  { cookie }: StickyClientKey,
  isSecure: boolean,
): string | undefined {
  if (count < 2 || COOKIE.exec(cookie ?? "")?.[1] === target.id) return undefined;
  return `slipway=${target.id}${edgeCookieAttributes(isSecure)}`;
}

export function edgeCookieAttributes(isSecure: boolean): string {
  return isSecure ? "; Path=/; HttpOnly; SameSite=Lax; Secure" : "; Path=/; HttpOnly; SameSite=Lax";
}
