// A test process connects to this machine only: the tests of refused addresses name real hosts, and must not reach one when the
// refusal they test is broken. `npm test` loads this before the test files; such tests also import it, for a run with `node --test`.

import { BlockList, Socket } from "node:net";

const otherHosts = new BlockList();
otherHosts.addRange("0.0.0.1", "126.255.255.255");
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
