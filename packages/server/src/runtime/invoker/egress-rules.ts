/**
 * Rules for deployment addresses. Registering a deployment makes the server connect to an arbitrary address from inside its
 * own network. Without rules, an admin API client could reach a cloud metadata service or unauthenticated internal services
 * (SSRF). The rules apply to the IP address that is dialed, not to host names.
 */

import { BlockList, isIP, isIPv4 } from "node:net";

import { HoldfastError } from "@holdfast/protocol";

export type EgressRules = {
  /** Returns the reason if the address is not allowed, otherwise undefined. `address` is an IPv4 or IPv6 address, not a name. */
  rejectionOf(address: string): string | undefined;
};

export type EgressSettings = {
  /** If not empty, an address must match one of these. Each entry is "loopback", "private", an address or a CIDR block. */
  readonly allowed: readonly string[];
  /** An address must not match any of these. */
  readonly denied: readonly string[];
};

type Family = "ipv4" | "ipv6";

/**
 * Ranges that are denied regardless of the configuration. No handler can run at these addresses, and some of them serve
 * credentials.
 */
const NEVER: ReadonlyArray<readonly [what: string, blocks: readonly string[]]> = [
  ["an unspecified address", ["0.0.0.0/8", "::/128"]],
  ["a link-local address", ["169.254.0.0/16", "fe80::/10"]],
  ["a multicast address", ["224.0.0.0/4", "ff00::/8"]],
  ["a reserved or broadcast address", ["240.0.0.0/4"]],
  // The metadata addresses of AWS (IPv6), Alibaba, Oracle and Azure. Other providers use link-local addresses.
  [
    "a cloud metadata service",
    ["fd00:ec2::254/128", "100.100.100.200/32", "192.0.0.192/32", "168.63.129.16/32"],
  ],
  ["a 6to4 or Teredo tunnel address", ["2002::/16", "2001::/32"]],
  ["a site-local address", ["fec0::/10"]],
];

const NAMED: Readonly<Record<string, readonly string[]>> = {
  loopback: ["127.0.0.0/8", "::1/128"],
  private: ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "fc00::/7"],
};

/** IPv6 ranges whose addresses embed the IPv4 destination: translated (NAT64) and IPv4-mapped addresses. */
const EMBEDDING = blockList(["64:ff9b::/96", "64:ff9b:1::/48", "::ffff:0:0/96", "::/96"]);
const IPV6_GROUPS = 8;

/** Throws `config-invalid` for an invalid network. */
export function invokerNetworkRules(settings: EgressSettings): EgressRules {
  const never = NEVER.map(([what, blocks]) => [what, blockList(blocks)] as const);
  const denied = blockList(expand(settings.denied, "deployments.deniedNetworks"));
  const allowed = blockList(expand(settings.allowed, "deployments.allowedNetworks"));
  const rejectionOf = (address: string): string | undefined => {
    // A zone ("fe80::1%eth0") selects the interface and is not part of the address.
    const plain = address.split("%", 1)[0] ?? "";
    if (isIP(plain) === 0) return "which is not an IP address";
    const embedded = embeddedIpv4(plain);
    if (embedded !== undefined) return rejectionOf(embedded);
    const family = familyOf(plain);
    const [what] = never.find(([, blocks]) => blocks.check(plain, family)) ?? [];
    if (what !== undefined) return `which is ${what}`;
    if (denied.check(plain, family)) return "which is listed in deployments.deniedNetworks";
    if (settings.allowed.length === 0 || allowed.check(plain, family)) return undefined;
    return "which is not listed in deployments.allowedNetworks";
  };
  return { rejectionOf };
}

/**
 * Returns a predicate that tests whether an address is in `networks`, which use the `EgressSettings` syntax. Throws
 * `config-invalid` for an invalid network.
 */
export function cidrMatcher(networks: readonly string[], key: string): (address: string) => boolean {
  const list = blockList(expand(networks, key));
  return (address) => {
    if (isIP(address) === 0) return false;
    const plain = embeddedIpv4(address) ?? address;
    return list.check(plain, familyOf(plain));
  };
}

/** Returns the IPv4 address embedded in an IPv6 address, if any. `::` and `::1` contain none. */
function embeddedIpv4(address: string): string | undefined {
  if (isIPv4(address) || !EMBEDDING.check(address, "ipv6")) return undefined;
  const groups = groupsOf(address);
  const [high = 0, low = 0] = groups.slice(-2);
  if (high === 0 && low <= 1 && groups.every((group, at) => at >= IPV6_GROUPS - 1 || group === 0))
    return undefined;
  return [high >> 8, high & 0xff, low >> 8, low & 0xff].join(".");
}

/** Returns the eight 16-bit groups of a valid IPv6 address. */
function groupsOf(address: string): number[] {
  const read = (text: string): number[] =>
    text === ""
      ? []
      : text.split(":").flatMap((group) => (isIPv4(group) ? pairsOf(group) : [parseInt(group, 16)]));
  const [head = "", tail] = address.split("::", 2);
  const before = read(head);
  if (tail === undefined) return before;
  const after = read(tail);
  const zeros = Array.from({ length: IPV6_GROUPS - before.length - after.length }, () => 0);
  return [...before, ...zeros, ...after];
}

function pairsOf(ipv4: string): number[] {
  const [a = 0, b = 0, c = 0, d = 0] = ipv4.split(".").map(Number);
  return [(a << 8) | b, (c << 8) | d];
}

function expand(networks: readonly string[], key: string): string[] {
  return networks.flatMap((text) => {
    const named = NAMED[text.toLowerCase()];
    if (named !== undefined) return named;
    const [address = "", prefix, more] = text.split("/");
    const bits = isIP(address) === 6 ? 128 : 32;
    const isPrefix = prefix === undefined || (/^\d{1,3}$/.test(prefix) && Number(prefix) <= bits);
    if (isIP(address) !== 0 && isPrefix && more === undefined) return [`${address}/${prefix ?? bits}`];
    const reason = `"${text}" is not an IP address, a CIDR block such as 10.0.0.0/8, "loopback" or "private"`;
    throw new HoldfastError("config-invalid", { key, reason });
  });
}

function blockList(blocks: readonly string[]): BlockList {
  const list = new BlockList();
  for (const block of blocks) {
    const [address = "", prefix] = block.split("/");
    list.addSubnet(address, Number(prefix), familyOf(address));
  }
  return list;
}

function familyOf(address: string): Family {
  return isIPv4(address) ? "ipv4" : "ipv6";
}
