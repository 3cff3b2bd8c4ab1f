// A test process connects to this machine only: the tests of refused addresses name real hosts, and must not reach one when the
// refusal they test is broken. `npm test` loads this before the test files; such tests also import it, for a run with `node --test`.

import { BlockList, Socket } from "node:net";
import { networkInterfaces } from "node:os";

/**
 * A test with a cluster runs again in a network namespace that it has made (Slipway's own-network.ts). The kernel says whether this is
 * one: loopback has that namespace's address, and there is no other interface by which a packet could leave. The pods' bridges come later.
 */
function isInOwnNetwork(): boolean {
  const addresses = Object.values(networkInterfaces()).flatMap((ofOne) => ofOne ?? []);
  return (
    addresses.every(({ internal }) => internal) && addresses.some(({ cidr }) => cidr === "10.200.0.1/32")
  );
}

const otherHosts = new BlockList();
otherHosts.addRange("0.0.0.1", "10.200.255.255");
// The pods of a test's cluster.
if (!isInOwnNetwork()) otherHosts.addSubnet("10.201.0.0", 16);
otherHosts.addRange("10.202.0.0", "126.255.255.255");
otherHosts.addRange("128.0.0.0", "255.255.255.255");
// IPv4 addresses that are mapped into IPv6 are judged as what they are.
otherHosts.addRange("::2", "::fffe:ffff:ffff", "ipv6");
otherHosts.addRange("::1:0:0:0", "ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff", "ipv6");

/** Node checks the list, which `connect` takes as an option, after it has looked a name up. */
type WithBlockList = Socket & { blockList?: BlockList };

const connect = Socket.prototype.connect as (this: Socket, ...args: unknown[]) => Socket;
Socket.prototype.connect = function connectToLoopback(this: WithBlockList, ...args: unknown[]): Socket {
  this.blockList = otherHosts;
  return connect.apply(this, args);
};
