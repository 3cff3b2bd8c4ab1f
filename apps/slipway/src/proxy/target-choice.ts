import { hash } from "node:crypto";

import type { Target } from "./snapshot.ts";

/** How long an instance is left out after the first connection that failed, ms. Each further failure doubles it. */
const LEFT_OUT_MS = 250;
const LEFT_OUT_MS_MAX = 8_000;

/** The cookie that keeps a visitor at one of several instances. */
const COOKIE = /(?:^|;\s*)slipway=([^;]*)/;

export interface Visitor {
  readonly cookie: string | undefined;
  readonly address: string;
}

/** Chooses instances for visitors, and leaves out for a while those that accept no connections. */
export class TargetChoice {
  readonly #failed = new Map<string, { readonly count: number; readonly until: number }>();

  /**
   * One visitor stays with one instance: that of the cookie, else one that follows from the address. When an instance comes or
   * goes, only its own visitors change. One of `silent` is chosen only if there is no other. Undefined when there is none at all.
   */
  choose(targets: readonly Target[], visitor: Visitor, silent: ReadonlySet<string>): Target | undefined {
    const now = performance.now();
    const ready = targets.filter((target) => (this.#failed.get(keyOf(target))?.until ?? 0) <= now);
    const others = ready.filter(({ id }) => !silent.has(id));
    const usable = others.length > 0 ? others : ready;
    if (usable.length < 2) return usable[0];
    const id = COOKIE.exec(visitor.cookie ?? "")?.[1];
    const known = usable.find((target) => target.id === id);
    if (known !== undefined) return known;
    const rank = (target: Target): string => hash("sha1", `${visitor.address} ${target.id}`);
    return usable.reduce((best, target) => (rank(target) > rank(best) ? target : best));
  }

  /** No connection to the instance could be made. Those that fail while it is left out were begun before, and do not count again. */
  failed(target: Target): void {
    const before = this.#failed.get(keyOf(target));
    if (before !== undefined && performance.now() < before.until) return;
    const count = (before?.count ?? 0) + 1;
    const pause = Math.min(LEFT_OUT_MS * 2 ** (count - 1), LEFT_OUT_MS_MAX);
    this.#failed.set(keyOf(target), { count, until: performance.now() + pause });
  }

  /** Its next failure is a first one again. */
  answered(target: Target): void {
    if (this.#failed.size > 0) this.#failed.delete(keyOf(target));
  }

  /** Forgets instances that are gone: another one may get their port. */
  keep(targets: readonly Target[]): void {
    const keys = new Set(targets.map(keyOf));
    for (const key of this.#failed.keys()) if (!keys.has(key)) this.#failed.delete(key);
  }
}

/** The header that keeps a visitor at the instance. Undefined if there is no choice, or the visitor has it. */
export function cookieFor(
  target: Target,
  count: number,
  { cookie }: Visitor,
  isSecure: boolean,
): string | undefined {
  if (count < 2 || COOKIE.exec(cookie ?? "")?.[1] === target.id) return undefined;
  return `slipway=${target.id}; Path=/; HttpOnly; SameSite=Lax${isSecure ? "; Secure" : ""}`;
}

function keyOf({ address }: Target): string {
  return `${address.host} ${address.port}`;
}
