/**
 * Simulates machines, cables and switches with network namespaces, veth pairs and bridges. Use this only in a process
 * started by `runApart`. The network is then isolated from the host and disappears when that process exits.
 */
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync } from "node:fs";

/** The separate networks from which a machine can be disconnected. */
const WIRES = { clients: 1, servers: 2, log: 3 } as const;
export type Wire = keyof typeof WIRES;

const NETWORK = "10.77";
const OWN_NUMBER = 1;
const FIRST_NUMBER = 11;

export class Network {
  #machines = 0;

  constructor() {
    // `ip netns` stores its namespace names under /run.
    mountMemory("/run");
    mkdirSync("/run/netns");
    ip("link set lo up");
    for (const wire of Object.keys(WIRES) as Wire[]) {
      // Set a fixed MAC address. Otherwise the bridge would adopt a machine's address, and change it when that machine is
      // unplugged.
      ip(`link add ${wire} address 02:00:00:00:00:0${WIRES[wire]} type bridge forward_delay 0`);
      ip(`address add ${addressOn(wire, OWN_NUMBER)}/24 dev ${wire}`);
      ip(`link set ${wire} up`);
    }
  }

  /** Returns this process's address on the given network. */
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
  /** A command prefix that runs a command on this machine. */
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

  /** Disconnects the machine silently. Packets in both directions are dropped. */
  unplug(wire: Wire): void {
    ip(`link set ${this.#cable(wire)} nomaster`);
  }

  /** Returns the number of packets this machine has sent on the network, whether or not it was plugged in. */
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

/** Mounts a tmpfs at `path`. The mount lasts until this process exits. */
export function mountMemory(path: string): void {
  execFileSync("mount", ["-t", "tmpfs", "fault-tests", path]);
}

function ip(words: string): void {
  execFileSync("ip", words.split(" "));
}
