import type { Fault } from "./fault.ts";
import type { Machine, Subnet } from "./network.ts";

/** Disconnects a machine from the given networks while it keeps running. */
export function disconnectFault(name: string, machine: Machine, subnets: readonly Subnet[]): Fault {
  const sent = (): number => subnets.reduce((sum, subnet) => sum + machine.packetsSentTo(subnet), 0);
  let before = 0;
  return {
    name: `${name} was cut off${subnets.length === machine.wires.length ? "" : ` from the ${subnets.join(" and ")}`}`,
    begin: async () => {
      for (const subnet of subnets) machine.unplug(subnet);
      before = sent();
    },
    end: async () => {
      // Any packets sent while the machine was disconnected were lost.
      const isObserved = sent() > before;
      for (const subnet of subnets) machine.plug(subnet);
      return isObserved;
    },
  };
}
