import type { IncomingMessage } from "node:http";
import { BlockList, isIP } from "node:net";
import { TLSSocket } from "node:tls";

/** Where a request came from, as the application is told. */
export interface Origin {
  /** Address of the visitor. */
  readonly address: string;
  /** X-Forwarded-For: the visitor's address, after those that a trusted proxy named before it. */
  readonly addresses: string;
  readonly host: string;
  readonly protocol: string;
  /** The header Forwarded, with the same facts. */
  readonly forwarded: string;
}

/** Proxies whose word counts: addresses, and networks such as 10.0.0.0/8. Throws if one is neither. */
export function trustProxies(entries: readonly string[]): BlockList {
  const trusted = new BlockList();
  for (const entry of entries) {
    const [address = "", bits] = entry.split("/");
    const version = isIP(address);
    const length = Number(bits ?? (version === 6 ? 128 : 32));
    if (version === 0 || !Number.isInteger(length) || length < 0 || length > (version === 6 ? 128 : 32)) {
      throw new RangeError(`"${entry}" is neither an IP address nor a network such as 10.0.0.0/8`);
    }
    trusted.addSubnet(address, length, version === 6 ? "ipv6" : "ipv4");
  }
  return trusted;
}

/** What the connection says, or what a trusted proxy in front of it says. */
export function originOf(request: IncomingMessage, trusted: BlockList): Origin {
  const { headers, socket } = request;
  const peer = plainAddress(socket.remoteAddress ?? "");
  const own = { host: headers.host ?? "", protocol: socket instanceof TLSSocket ? "https" : "http" };
  if (!isTrusted(peer, trusted)) return origin({ ...own, address: peer, addresses: peer });
  const said = forwardedOf(headers.forwarded);
  const addresses = textOf(headers["x-forwarded-for"]) ?? said.addresses ?? peer;
  return {
    ...origin({
      address: visitorOf(addresses, trusted),
      addresses,
      host: textOf(headers["x-forwarded-host"]) ?? said.host ?? own.host,
      protocol: textOf(headers["x-forwarded-proto"]) ?? said.protocol ?? own.protocol,
    }),
    ...(headers.forwarded === undefined ? {} : { forwarded: headers.forwarded }),
  };
}

function origin(facts: Omit<Origin, "forwarded">): Origin {
  const { address, host, protocol } = facts;
  const name = isIP(address) === 6 ? `"[${address}]"` : address || "unknown";
  const forwarded = `for=${name};host="${host.replaceAll(/["\\]/g, "")}";proto=${protocol}`;
  return { ...facts, forwarded };
}

/** The last address that is no trusted proxy: those before it can be made up by the visitor. */
function visitorOf(addresses: string, trusted: BlockList): string {
  const all = addresses.split(",").map((address) => plainAddress(address.trim()));
  return all.findLast((address) => !isTrusted(address, trusted)) ?? all[0] ?? "";
}

function isTrusted(address: string, trusted: BlockList): boolean {
  const version = isIP(address);
  return version !== 0 && trusted.check(address, version === 6 ? "ipv6" : "ipv4");
}

/** An IPv4 address that arrived at an IPv6 socket, as people write it. */
function plainAddress(address: string): string {
  return address.startsWith("::ffff:") && address.includes(".") ? address.slice("::ffff:".length) : address;
}

/** Reads the header Forwarded (RFC 7239), as far as it says where a visitor came from. */
function forwardedOf(header = ""): { addresses?: string; host?: string; protocol?: string } {
  const values = (name: string): readonly string[] =>
    [...header.matchAll(new RegExp(`(?:^|[;,\\s])${name}=(?:"([^"]*)"|([^;,\\s]*))`, "gi"))].map(
      ([, quoted, plain]) => quoted ?? plain ?? "",
    );
  const addresses = values("for").map((address) => address.replace(/^\[(.*)\](:\d+)?$/, "$1"));
  const [host] = values("host");
  const [protocol] = values("proto");
  return {
    ...(addresses.length === 0 ? {} : { addresses: addresses.join(", ") }),
    ...(host === undefined ? {} : { host }),
    ...(protocol === undefined ? {} : { protocol }),
  };
}

/** A header that may occur several times, as one. Undefined when it says nothing. */
function textOf(header: string | readonly string[] | undefined): string | undefined {
  const text = typeof header === "object" ? header.join(", ") : header;
  return text === undefined || text.trim() === "" ? undefined : text;
}
