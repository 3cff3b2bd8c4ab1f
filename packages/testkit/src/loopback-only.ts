// Prevents a test process from connecting to other machines. Tests of address blocking use real host addresses, and must not
// reach those hosts even if the guard under test is broken. `npm test` preloads this module. Those tests also import it, so
// that it applies when they are run with `node --test`.

import { BlockList, Socket } from "node:net";
import { networkInterfaces } from "node:os";

/**
 * Returns true inside the private network namespace in which a cluster test reruns itself (Slipway's network-namespace.ts). In
 * that namespace, loopback has a known address and there is no other interface through which a packet could leave. The pods'
 * bridges are created later.
 */
function isInOwnNetwork(): boolean {
  const addresses = Object.values(networkInterfaces()).flatMap((ofOne) => ofOne ?? []);
  return (
    addresses.every(({ internal }) => internal) && addresses.some(({ cidr }) => cidr === "10.200.0.1/32")
  );
}

const otherHosts = new BlockList();
otherHosts.addRange("0.0.0.1", "10.200.255.255");
// The pod network of a test cluster.
if (!isInOwnNetwork()) otherHosts.addSubnet("10.201.0.0", 16);
otherHosts.addRange("10.202.0.0", "126.255.255.255");
otherHosts.addRange("128.0.0.0", "255.255.255.255");
// Skip the IPv4-mapped range, whose addresses are checked against the IPv4 rules.
otherHosts.addRange("::2", "::fffe:ffff:ffff", "ipv6");
otherHosts.addRange("::1:0:0:0", "ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff", "ipv6");

/** Node checks `blockList`, which is normally a `connect` option, after it has resolved the host name. */
type WithBlockList = Socket & { blockList?: BlockList };

const connect = Socket.prototype.connect as (this: Socket, ...args: unknown[]) => Socket;
Socket.prototype.connect = function connectToLoopback(this: WithBlockList, ...args: unknown[]): Socket {
  this.blockList = otherHosts;
  return connect.apply(this, args);
};
