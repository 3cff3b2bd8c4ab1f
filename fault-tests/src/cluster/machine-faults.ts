import type { Fault } from "./fault.ts";
import type { Machine, Wire } from "./network.ts";

/** The machine runs on, without these networks. */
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
      // What it has sent meanwhile has reached nobody.
      const isObserved = sent() > before;
      for (const wire of wires) machine.plug(wire);
      return isObserved;
    },
  };
}
