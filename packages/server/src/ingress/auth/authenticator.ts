/** Determines the principal of a request from its token. */

import { isIP } from "node:net";

import { HoldfastError, MINUTE, SECOND } from "@holdfast/protocol";

import type { HttpRequest } from "../../base/index.ts";
import type { TokenVerifier } from "./principal.ts";
import { RateLimiter } from "./rate-limiter.ts";

export type AuthenticatorOptions = {
  readonly verifier: TokenVerifier;
  /** The maximum number of requests per second for one principal. */
  readonly principalRateMax: number;
  /** The maximum number of invalid tokens per minute from one address. */
  readonly failuresMax: number;
  readonly addressOf: (req: HttpRequest) => string;
  /** Returns the wall-clock time, in ms. */
  readonly now: () => number;
};

/**
 * The maximum number of concurrent verifications for one address. A failure is counted only when its verification ends, so
 * without this cap a burst of requests could bypass the failure limit.
 */
export const CONCURRENT_AUTH_PER_IP_MAX = 8;
const BEARER = /^bearer +(\S+)$/i;

/** Returns the principal, nearly always synchronously. Throws or rejects with a HoldfastError. */
export type Authenticate = (req: HttpRequest) => string | Promise<string>;

/**
 * Creates the authentication function. It rate-limits invalid tokens per address. The purpose is to limit the cost of
 * signature verification, since guessing a token is not feasible. While an address is over the limit, new tokens from it are
 * rejected. Previously valid tokens are still accepted until they expire, because the address may be a proxy with many
 * callers.
 */
export function createAuthenticator(options: AuthenticatorOptions): Authenticate {
  const { verifier, now } = options;
  const rates = new RateLimiter(options.principalRateMax, SECOND, now);
  const failures = new RateLimiter(options.failuresMax, MINUTE, now);
  const slots = new PerIpSemaphore(CONCURRENT_AUTH_PER_IP_MAX);
  /**
   * The verifications that are waiting or in flight, by address and token. Later requests join them, which preserves request
   * order.
   */
  const pending = new Map<string, Promise<string>>();
  const admit = (principal: string): string => {
    if (!rates.allows(principal)) {
      throw tooMany(
        `more than ${options.principalRateMax} per second`,
        "ingress.principalRateMax",
        options.principalRateMax,
      );
    }
    rates.count(principal);
    return principal;
  };
  const requireAllowance = (token: string, address: string): void => {
    if (failures.allows(address) || verifier.wasValid(token)) return;
    throw tooMany(
      `more than ${options.failuresMax} per minute with an invalid token`,
      "ingress.authFailuresMax",
      options.failuresMax,
    );
  };
  const verify = async (token: string, address: string): Promise<string> => {
    // The address may have reached the limit while this request was waiting.
    requireAllowance(token, address);
    const principal = await (verifier.known(token) ?? verifier.verify(token));
    if (principal !== undefined) return principal;
    failures.count(address);
    throw unauthorized();
  };
  return (req) => {
    const token = BEARER.exec(req.headers.authorization ?? "")?.[1];
    if (token === undefined) throw unauthorized();
    const joined = pending.size === 0 ? undefined : pending.get(`${options.addressOf(req)} ${token}`);
    if (joined !== undefined) return joined.then(admit);
    const known = verifier.known(token);
    if (known !== undefined) return admit(known);
    const address = options.addressOf(req);
    requireAllowance(token, address);
    const key = `${address} ${token}`;
    const verification = slots.run(address, () => verify(token, address)).finally(() => pending.delete(key));
    pending.set(key, verification);
    return verification.then(admit);
  };
}

/** Returns the same error for every invalid token, so that an attacker cannot learn which check a forged token failed. */
function unauthorized(): HoldfastError {
  const hint =
    "Send Authorization: Bearer <token> with a token that is configured on this server or signed by its JWT issuer.";
  return new HoldfastError("unauthorized", {}, { hint });
}

function tooMany(reason: string, name: string, limit: number): HoldfastError {
  return new HoldfastError("rate-limited", { reason, name, limit });
}

// Determines the address of a caller that may be behind proxies. Each proxy appends its client's address to X-Forwarded-For.

/**
 * Returns a function that finds the nearest address that is not a trusted proxy. Earlier entries in the header come from an
 * untrusted party, and are ignored.
 */
export function clientIpResolver(isProxy: (address: string) => boolean): (req: HttpRequest) => string {
  return ({ headers, socket, forwarded }) => {
    let address = forwarded?.client ?? socket.remoteAddress ?? "";
    const hops = headers["x-forwarded-for"];
    if (typeof hops !== "string") return address;
    for (const hop of hops.split(",").reverse()) {
      const next = hop.trim();
      if (!isProxy(address) || isIP(next) === 0) return address;
      address = next;
    }
    return address;
  };
}

/** The waiting requests form a linked list, so that each operation takes constant time. */
type Waiter = { readonly start: () => void; next?: Waiter };
type Slots = { used: number; first?: Waiter | undefined; last?: Waiter };

/** Limits how many tokens from one address are verified concurrently. Further requests wait in order of arrival. */
class PerIpSemaphore {
  readonly #slotsMax: number;
  /** An address has an entry only while it uses a slot. */
  readonly #byAddress = new Map<string, Slots>();

  constructor(slotsMax: number) {
    this.#slotsMax = slotsMax;
  }

  async run<Result>(address: string, work: () => Promise<Result>): Promise<Result> {
    const slots = this.#byAddress.get(address) ?? { used: 0 };
    this.#byAddress.set(address, slots);
    if (slots.used < this.#slotsMax) slots.used += 1;
    else await new Promise<void>((start) => enqueue(slots, { start }));
    try {
      return await work();
    } finally {
      // The slot passes directly to the next request, so a new request cannot overtake it.
      const { first } = slots;
      slots.first = first?.next;
      if (first !== undefined) first.start();
      else if ((slots.used -= 1) === 0) this.#byAddress.delete(address);
    }
  }
}

function enqueue(slots: Slots, waiter: Waiter): void {
  if (slots.first === undefined || slots.last === undefined) slots.first = waiter;
  else slots.last.next = waiter;
  slots.last = waiter;
}
