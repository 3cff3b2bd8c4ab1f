/**
 * Simulates machines, cables and switches with network namespaces, veth pairs and bridges. Use this only in a process
 * started by `runIsolated`. The network is then isolated from the host and disappears when that process exits.
 */
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync } from "node:fs";

/** The separate networks from which a machine can be disconnected. */
const SUBNETS = { clients: 1, servers: 2, log: 3 } as const;
export type Subnet = keyof typeof SUBNETS;

const NETWORK = "10.77";
const OWN_NUMBER = 1;
const FIRST_NUMBER = 11;

export class Network {
  #machines = 0;

  constructor() {
    // `ip netns` stores its namespace names under /run.
    mountTmpfs("/run");
    mkdirSync("/run/netns");
    ip("link set lo up");
    for (const subnet of Object.keys(SUBNETS) as Subnet[]) {
      // Set a fixed MAC address. Otherwise the bridge would adopt a machine's address, and change it when that machine is
      // unplugged.
      ip(`link add ${subnet} address 02:00:00:00:00:0${SUBNETS[subnet]} type bridge forward_delay 0`);
      ip(`address add ${addressOn(subnet, OWN_NUMBER)}/24 dev ${subnet}`);
      ip(`link set ${subnet} up`);
    }
  }

  /** Returns this process's address on the given network. */
  addressOn(subnet: Subnet): string {
    return addressOn(subnet, OWN_NUMBER);
  }

  machine(name: string, subnets: readonly Subnet[]): Machine {
    this.#machines += 1;
    return new Machine(name, FIRST_NUMBER + this.#machines, subnets);
  }
}

export class Machine {
  readonly name: string;
  /** A command prefix that runs a command on this machine. */
  readonly wrapper: readonly string[];
  readonly wires: readonly Subnet[];
  readonly #number: number;

  constructor(name: string, number: number, subnets: readonly Subnet[]) {
    this.name = name;
    this.#number = number;
    this.wires = subnets;
    this.wrapper = ["nsenter", `--net=/run/netns/${name}`];
    ip(`netns add ${name}`);
    ip(`-n ${name} link set lo up`);
    for (const subnet of subnets) {
      ip(`link add ${this.#cable(subnet)} type veth peer name ${subnet} netns ${name}`);
      ip(`-n ${name} address add ${this.addressOn(subnet)}/24 dev ${subnet}`);
      ip(`-n ${name} link set ${subnet} up`);
      ip(`link set ${this.#cable(subnet)} up`);
      this.plug(subnet);
    }
  }

  addressOn(subnet: Subnet): string {
    return addressOn(subnet, this.#number);
  }

  plug(subnet: Subnet): void {
    ip(`link set ${this.#cable(subnet)} master ${subnet}`);
  }

  /** Disconnects the machine silently. Packets in both directions are dropped. */
  unplug(subnet: Subnet): void {
    ip(`link set ${this.#cable(subnet)} nomaster`);
  }

  /** Returns the number of packets this machine has sent on the network, whether or not it was plugged in. */
  packetsSentTo(subnet: Subnet): number {
    const prefix = `${this.#cable(subnet)}:`;
    const line = readFileSync("/proc/self/net/dev", "utf8")
      .split("\n")
      .map((text) => text.trim())
      .find((text) => text.startsWith(prefix));
    return Number(line?.slice(prefix.length).trim().split(/\s+/)[1]);
  }

  #cable(subnet: Subnet): string {
    return `${this.name}-${subnet}`;
  }
}

function addressOn(subnet: Subnet, number: number): string {
  return `${NETWORK}.${SUBNETS[subnet]}.${number}`;
}

/** Mounts a tmpfs at `path`. The mount lasts until this process exits. */
export function mountTmpfs(path: string): void {
  execFileSync("mount", ["-t", "tmpfs", "fault-tests", path]);
}

function ip(args: string): void {
  execFileSync("ip", args.split(" "));
}
