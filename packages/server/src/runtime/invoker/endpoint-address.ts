/**
 * Restricts connections to deployments to the allowed addresses. The check runs inside the connection's DNS lookup, so the
 * name is resolved only once and the connection uses the address that was checked. This prevents DNS rebinding.
 */

import { lookup as systemLookup, type LookupAddress } from "node:dns";
import { isIP, type LookupFunction } from "node:net";

import { HoldfastError } from "@holdfast/protocol";

import type { EgressRules } from "./egress-rules.ts";

export type ResolveHost = (
  name: string,
  done: (error: Error | null, addresses: readonly LookupAddress[]) => void,
) => void;

/**
 * Host names of cloud metadata services, which serve credentials. Their addresses are also rejected, but checking the name
 * gives an earlier and clearer error.
 */
const METADATA_NAMES = new Set([
  "metadata",
  "metadata.google.internal",
  "instance-data",
  "instance-data.ec2.internal",
]);

export class EndpointResolver {
  readonly #rules: EgressRules;
  readonly #resolve: ResolveHost;

  /** `resolve` defaults to the system resolver. */
  constructor(rules: EgressRules, resolve: ResolveHost = resolveBySystem) {
    this.#rules = rules;
    this.#resolve = resolve;
  }

  /**
   * Returns `node:http` options that connect only to the host of `url`. The options disable the agent, because an agent
   * could use a proxy. Throws `deployment-address-denied` if the host is an address that is not allowed.
   */
  connectOptions(url: URL): {
    readonly hostname: string;
    readonly port: string;
    readonly agent: false;
    readonly lookup: LookupFunction;
  } {
    // The URL parser has already normalized alternative IPv4 notations (decimal, octal, hex).
    const hostname = url.hostname.replace(/^\[|\]$/g, "");
    const name = hostname.replace(/\.$/, "").toLowerCase();
    if (METADATA_NAMES.has(name))
      throw denied(hostname, "which is the host name of a cloud metadata service");
    // Node does not call `lookup` for IP literals, so check them here.
    if (isIP(name) !== 0) {
      const rejection = this.#rules.rejectionOf(name);
      if (rejection !== undefined) throw denied(hostname, rejection);
    }
    return { hostname, port: url.port, agent: false, lookup: this.#lookup };
  }

  readonly #lookup: LookupFunction = (name, options, done) => {
    this.#resolve(name, (error, addresses) => {
      if (error !== null) {
        done(error, []);
        return;
      }
      const rejections = addresses.map(({ address }) => this.#rules.rejectionOf(address));
      const allowed = addresses.filter((_, at) => rejections[at] === undefined);
      const [first] = allowed;
      if (first === undefined) {
        const [rejected] = addresses;
        const reason =
          rejected === undefined
            ? "which does not resolve to an address"
            : `at ${rejected.address}, ${rejections[0]}`;
        done(denied(name, reason), []);
      } else if (options.all === true) done(null, allowed);
      else done(null, first.address, first.family);
    });
  };
}

const resolveBySystem: ResolveHost = (name, done) =>
  systemLookup(name, { all: true }, (error, addresses) => done(error, error === null ? addresses : []));

function denied(host: string, reason: string): HoldfastError {
  return new HoldfastError("deployment-address-denied", { host: host.slice(0, 200), reason });
}
