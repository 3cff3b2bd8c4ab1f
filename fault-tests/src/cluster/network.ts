/**
 * Machines with cables to switches, made of network namespaces, bridges and pairs of virtual devices. Only for a process that `runApart`
 * has started: nothing of it can be seen or reached from outside, and all of it is gone when that process ends.
 */
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync } from "node:fs";

/** What a machine can be cut off from. Each is a network of its own. */
const WIRES = { clients: 1, servers: 2, log: 3 } as const;
export type Wire = keyof typeof WIRES;

const NETWORK = "10.77";
const OWN_NUMBER = 1;
const FIRST_NUMBER = 11;

export class Network {
  #machines = 0;

  constructor() {
    // `ip netns` keeps its names there.
    mountMemory("/run");
    mkdirSync("/run/netns");
    ip("link set lo up");
    for (const wire of Object.keys(WIRES) as Wire[]) {
      // With an address of its own: a bridge would take that of a machine, and change it when the machine is unplugged.
      ip(`link add ${wire} address 02:00:00:00:00:0${WIRES[wire]} type bridge forward_delay 0`);
      ip(`address add ${addressOn(wire, OWN_NUMBER)}/24 dev ${wire}`);
      ip(`link set ${wire} up`);
    }
  }

  /** Address of this process. */
  addressOn(wire: Wire): string {
    return addressOn(wire, OWN_NUMBER);
  }

  machine(name: string, wires: readonly Wire[]): Machine {
    this.#machines += 1;
    return new Machine(name, FIRST_NUMBER + this.#machines, wires);
  }
}

export class Machine {
  readonly name: string;
  /** Runs the command behind it on this machine. */
  readonly wrapper: readonly string[];
  readonly wires: readonly Wire[];
  readonly #number: number;

  constructor(name: string, number: number, wires: readonly Wire[]) {
    this.name = name;
    this.#number = number;
    this.wires = wires;
    this.wrapper = ["nsenter", `--net=/run/netns/${name}`];
    ip(`netns add ${name}`);
    ip(`-n ${name} link set lo up`);
    for (const wire of wires) {
      ip(`link add ${this.#cable(wire)} type veth peer name ${wire} netns ${name}`);
      ip(`-n ${name} address add ${this.addressOn(wire)}/24 dev ${wire}`);
      ip(`-n ${name} link set ${wire} up`);
      ip(`link set ${this.#cable(wire)} up`);
      this.plug(wire);
    }
  }

  addressOn(wire: Wire): string {
    return addressOn(wire, this.#number);
  }

  plug(wire: Wire): void {
    ip(`link set ${this.#cable(wire)} master ${wire}`);
  }

  /** Without a word to either side: what they send gets lost. */
  unplug(wire: Wire): void {
    ip(`link set ${this.#cable(wire)} nomaster`);
  }

  /** Packets that this machine has sent into the cable, whether or not it was plugged in. */
  packetsSentTo(wire: Wire): number {
    const prefix = `${this.#cable(wire)}:`;
    const line = readFileSync("/proc/self/net/dev", "utf8")
      .split("\n")
      .map((text) => text.trim())
      .find((text) => text.startsWith(prefix));
    return Number(line?.slice(prefix.length).trim().split(/\s+/)[1]);
  }

  #cable(wire: Wire): string {
    return `${this.name}-${wire}`;
  }
}

function addressOn(wire: Wire, number: number): string {
  return `${NETWORK}.${WIRES[wire]}.${number}`;
}

/** Files below this path are in memory, until this process ends. */
export function mountMemory(path: string): void {
  execFileSync("mount", ["-t", "tmpfs", "fault-tests", path]);
}

function ip(words: string): void {
  execFileSync("ip", words.split(" "));
}
