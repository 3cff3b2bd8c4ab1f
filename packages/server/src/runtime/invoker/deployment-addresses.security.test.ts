/**
 * Tests that registering a deployment cannot give an attacker access to the server's network. This must hold for discovery
 * and for the native transport, however an address is written, and whatever a name resolves to at any time.
 */

import assert from "node:assert/strict";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { after, before, beforeEach, describe, it } from "node:test";

import { HoldfastError, MANIFEST_MEDIA_TYPE, type StartMessage } from "@holdfast/protocol";
import { until } from "@holdfast/testkit";
import "@holdfast/testkit/loopback-only";

import { systemClock } from "../../base/clock.ts";
import { discoverManifest } from "./discovery.ts";
import { invokerNetworkRules, type EgressSettings } from "./egress-rules.ts";
import { EndpointResolver, type ResolveHost } from "./endpoint-address.ts";
import { dialOverHttp } from "./native-dial.ts";
import { NativeTransport } from "./native-transport.ts";
import { scriptedManifest } from "./testing/scripted-endpoint.ts";

const EVERYWHERE: EgressSettings = { allowed: [], denied: [] };
const PRODUCTION: EgressSettings = { allowed: [], denied: ["loopback", "private"] };

let server: Server;
/** The paths of the requests that arrived. */
let arrived: string[] = [];
let redirectTo: string | undefined;

before(async () => {
  server = createServer((request, response) => {
    arrived.push(request.url ?? "");
    if (redirectTo !== undefined) response.writeHead(302, { location: redirectTo }).end();
    else {
      response.writeHead(200, { "content-type": MANIFEST_MEDIA_TYPE });
      response.end(JSON.stringify(scriptedManifest));
    }
  });
  await new Promise<void>((resolve) => {
    server.listen(0, "127.0.0.1", resolve);
  });
});
after(async () => {
  server.closeAllConnections();
  await new Promise<void>((resolve) => {
    server.close(() => resolve());
  });
});
/** Call this in each suite. Hooks outside of a suite would apply to the tests of every file. */
function freshForEachTest(): void {
  beforeEach(() => {
    arrived = [];
    redirectTo = undefined;
  });
}

function port(): number {
  return (server.address() as AddressInfo).port;
}

/** Returns a resolver that responds to the nth lookup of any name with the nth row, and then keeps repeating the last row. */
function resolver(...responses: ReadonlyArray<readonly string[]>): ResolveHost & { asked: string[] } {
  const asked: string[] = [];
  const resolve: ResolveHost = (name, done) => {
    const addresses = responses[Math.min(asked.length, responses.length - 1)] ?? [];
    asked.push(name);
    const found = addresses.map((address) => ({ address, family: address.includes(":") ? 6 : 4 }));
    setImmediate(() => done(null, found));
  };
  return Object.assign(resolve, { asked });
}

/** Runs discovery at `url`, and returns "manifest" or the error's code. */
async function discovered(url: string, settings: EgressSettings, resolve: ResolveHost): Promise<string> {
  try {
    await discoverManifest(url, {}, new EndpointResolver(invokerNetworkRules(settings), resolve));
    return "manifest";
  } catch (error) {
    assert.ok(error instanceof HoldfastError, String(error));
    return error.code;
  }
}

/** Opens a session on the native transport, and returns the reason why it was lost. */
async function lostBecause(url: string, settings: EgressSettings, resolve: ResolveHost): Promise<string> {
  const addresses = new EndpointResolver(invokerNetworkRules(settings), resolve);
  const dial = dialOverHttp(addresses);
  const transport = new NativeTransport({
    clock: systemClock,
    url,
    headers: {},
    messageBytesMax: 1_000,
    dial,
  });
  const lost: string[] = [];
  const listener = {
    onMessage: () => assert.fail(),
    onLost: (_code: string, reason: string) => void lost.push(reason),
  };
  transport.open({} as StartMessage, [], listener);
  await until(() => lost.length === 1, "the loss");
  transport.close();
  return lost[0] ?? "";
}

describe("an address that is always denied", () => {
  freshForEachTest();
  const spellings: ReadonlyArray<readonly [what: string, host: string]> = [
    ["the metadata service", "169.254.169.254"],
    ["in decimal", "2852039166"],
    ["in octal", "0251.0376.0251.0376"],
    ["in hex", "0xa9.0xfe.0xa9.0xfe"],
    ["as one hex number", "0xA9FEA9FE"],
    ["with fewer parts", "169.254.43518"],
    ["with a dot at the end", "169.254.169.254."],
    ["in full-width digits", "１６９.254.169.254"],
    ["with ideographic full stops", "169。254。169。254"],
    ["percent-encoded", "%31%36%39.254.169.254"],
    ["mapped into IPv6", "[::ffff:169.254.169.254]"],
    ["mapped into IPv6 in hex", "[::ffff:a9fe:a9fe]"],
    ["compatible with IPv6", "[::169.254.169.254]"],
    ["behind NAT64", "[64:ff9b::169.254.169.254]"],
    ["behind a NAT64 of one's own", "[64:ff9b:1::a9fe:a9fe]"],
    ["behind 6to4", "[2002:a9fe:a9fe::1]"],
    ["behind Teredo", "[2001:0:4136:e378:8000:63bf:5601:5601]"],
    ["link-local in IPv6", "[fe80::1]"],
    ["site-local in IPv6", "[fec0::1]"],
    ["multicast", "224.0.0.1"],
    ["multicast in IPv6", "[ff02::1]"],
    ["broadcast", "255.255.255.255"],
    ["reserved", "240.0.0.1"],
    ["unspecified", "0.0.0.0"],
    ["as a bare zero", "0"],
    ["of this network", "0.1.2.3"],
    ["unspecified in IPv6", "[::]"],
    ["unspecified, mapped", "[::ffff:0.0.0.0]"],
    ["AWS in IPv6", "[fd00:ec2::254]"],
    ["Alibaba", "100.100.100.200"],
    ["Oracle", "192.0.0.192"],
    ["Azure", "168.63.129.16"],
    ["Google by name", "metadata.google.internal"],
    ["Google by name, in capitals and absolute", "METADATA.google.internal."],
  ];
  for (const [what, host] of spellings) {
    it(`${what} (${host}) is rejected by discovery and by the transport, without a DNS lookup`, async () => {
      const resolve = resolver(["127.0.0.1"]);
      const url = `http://${host}:${port()}`;
      assert.equal(await discovered(url, EVERYWHERE, resolve), "deployment-address-denied");
      assert.match(await lostBecause(url, EVERYWHERE, resolve), /does not connect to/);
      assert.deepEqual([resolve.asked, arrived], [[], []]);
    });
  }

  it("cannot be allowed", async () => {
    const settings = { allowed: ["169.254.0.0/16", "169.254.169.254"], denied: [] };
    const url = "http://169.254.169.254";
    assert.equal(await discovered(url, settings, resolver()), "deployment-address-denied");
  });

  it("is rejected if a name resolves to it, and so is a name without any address", async () => {
    for (const addresses of [["169.254.169.254"], ["fe80::1%eth0"], ["::ffff:a9fe:a9fe"], ["nonsense"], []]) {
      const resolve = resolver(addresses);
      const url = `http://rebound.example:${port()}`;
      assert.equal(await discovered(url, EVERYWHERE, resolve), "deployment-address-denied");
      assert.match(await lostBecause(url, EVERYWHERE, resolve), /does not connect to/);
    }
    assert.deepEqual(arrived, []);
  });
});

describe("an address that the configuration denies", () => {
  freshForEachTest();
  const rows: ReadonlyArray<readonly [host: string, settings: EgressSettings, isOpen: boolean]> = [
    ["127.0.0.1", EVERYWHERE, true],
    ["127.0.0.1", PRODUCTION, false],
    ["2130706433", PRODUCTION, false],
    ["127.1", PRODUCTION, false],
    ["[::1]", PRODUCTION, false],
    ["[::ffff:7f00:1]", PRODUCTION, false],
    ["10.0.0.7", PRODUCTION, false],
    ["172.31.255.255", PRODUCTION, false],
    ["192.168.1.1", PRODUCTION, false],
    ["100.64.0.1", PRODUCTION, false],
    ["[fd12::1]", PRODUCTION, false],
    ["[64:ff9b::10.0.0.7]", PRODUCTION, false],
    ["127.0.0.1", { allowed: ["10.1.0.0/16"], denied: [] }, false],
    ["127.0.0.1", { allowed: ["127.0.0.1"], denied: [] }, true],
    ["127.0.0.1", { allowed: ["loopback"], denied: ["127.0.0.1/32"] }, false],
  ];
  for (const [host, settings, isOpen] of rows) {
    it(`${host} with ${JSON.stringify(settings)} is ${isOpen ? "open" : "closed"}`, async () => {
      const expected = isOpen ? "manifest" : "deployment-address-denied";
      assert.equal(await discovered(`http://${host}:${port()}`, settings, resolver()), expected);
      assert.equal(arrived.length, isOpen ? 1 : 0);
    });
  }

  it("is skipped if a name also resolves to other addresses", async () => {
    const resolve = resolver(["169.254.1.1", "127.0.0.1"]);
    assert.equal(await discovered(`http://both.example:${port()}`, EVERYWHERE, resolve), "manifest");
  });

  it("must be written as a network", () => {
    for (const text of ["10.0.0.0/33", "::/129", "lan", "10.0.0.0/8/8", "10.0.0.0/-1", "", "10.0.0"]) {
      assert.throws(() => invokerNetworkRules({ allowed: [text], denied: [] }), { code: "config-invalid" });
    }
  });
});

describe("a name that resolves differently each time", () => {
  freshForEachTest();
  it("is resolved once per connection, and the address that was checked is the one that is dialed", async () => {
    const resolve = resolver(["127.0.0.1"], ["169.254.169.254"]);
    assert.equal(await discovered(`http://flips.example:${port()}`, EVERYWHERE, resolve), "manifest");
    assert.deepEqual(resolve.asked, ["flips.example"]);
  });

  it("is checked again when the transport dials it after registration", async () => {
    const resolve = resolver(["127.0.0.1"], ["10.0.0.7"]);
    const addresses = { allowed: ["loopback"], denied: [] };
    const url = `http://flips.example:${port()}`;
    assert.equal(await discovered(url, addresses, resolve), "manifest");
    assert.match(await lostBecause(url, addresses, resolve), /at 10\.0\.0\.7, which is not listed in/);
  });
});

describe("discovery", () => {
  freshForEachTest();
  it("does not follow redirects", async () => {
    redirectTo = `http://127.0.0.1:${port()}/elsewhere`;
    const outcome = await discovered(`http://127.0.0.1:${port()}`, EVERYWHERE, resolver());
    assert.equal(outcome, "deployment-incompatible");
    assert.deepEqual(arrived, ["/discover"]);
  });

  it("supports only http and https, and does not send credentials from a URL", async () => {
    for (const url of [
      "file:///etc/passwd",
      "gopher://127.0.0.1/",
      "ftp://127.0.0.1",
      "http://u:p@127.0.0.1",
    ]) {
      assert.equal(await discovered(url, EVERYWHERE, resolver()), "deployment-unreachable");
    }
    assert.equal(
      await discovered(`http://127.0.0.1@169.254.169.254:${port()}`, EVERYWHERE, resolver()),
      "deployment-unreachable",
    );
    assert.deepEqual(arrived, []);
  });
});
