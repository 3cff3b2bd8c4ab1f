import type { Fault } from "./fault.ts";
import type { Machine, Wire } from "./network.ts";

/** Disconnects a machine from the given networks while it keeps running. */
export function cutOff(name: string, machine: Machine, wires: readonly Wire[]): Fault {
  const sent = (): number => wires.reduce((sum, wire) => sum + machine.packetsSentTo(wire), 0);
  let before = 0;
  return {
    name: `${name} was cut off${wires.length === machine.wires.length ? "" : ` from the ${wires.join(" and ")}`}`,
    begin: async () => {
      for (const wire of wires) machine.unplug(wire);
      before = sent();
    },
    end: async () => {
      // Any packets sent while the machine was disconnected were lost.
      const isObserved = sent() > before;
      for (const wire of wires) machine.plug(wire);
      return isObserved;
    },
  };
}
