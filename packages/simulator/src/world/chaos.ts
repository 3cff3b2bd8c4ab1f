/** Injects the faults of a plan, and removes all of them when `heal` is called. */

import { type InjectedFault } from "../../../storage/src/log/testing/fault-disk.ts";
import type { Random } from "../random.ts";
import type { EngineHost } from "./engine-host.ts";
import { grow } from "./partitions/growth.ts";
import type { Fault } from "./plan.ts";
import type { World } from "./world.ts";

/** Faults that are armed on the disk in advance. Only the disk can tell whether and when one took effect. */
const PREPARED: ReadonlyArray<readonly [InjectedFault, Fault["kind"]]> = [
  ["stop", "engine-crash"],
  ["sync", "sync-fails"],
  ["open", "open-fails"],
  ["read", "read-fails"],
];

/** Faults that disrupt communication between an engine and a running process, or distort how long one waits for the other. */
const DIVIDING: ReadonlySet<Fault["kind"]> = new Set<Fault["kind"]>([
  "engine-freeze",
  "handlers-freeze",
  "net-stall",
  "net-cut",
  "net-slow",
  "clock-jump",
]);

/**
 * A fault that is active for a period of time. It counts as having taken effect if it affected an operation during that
 * period.
 */
type LastingFault = {
  readonly kind: Fault["kind"];
  /** Returns the number of operations that this kind of fault has affected so far. */
  readonly done: () => number;
  readonly doneBefore: number;
};

export class Chaos {
  readonly #world: World;
  readonly #random: Random;
  #isHealed = false;
  /** The fault counts, excluding prepared faults and faults that are still active. */
  readonly #struck = new Map<string, number>();
  readonly #lasting = new Set<LastingFault>();

  constructor(world: World, random: Random) {
    this.#world = world;
    this.#random = random;
  }

  /** The number of faults that actually affected something, by kind. */
  get struck(): ReadonlyMap<string, number> {
    const struck = new Map(this.#struck);
    for (const { disk } of this.#world.hosts)
      for (const [injected, kind] of PREPARED) add(struck, kind, disk.injected.get(injected) ?? 0);
    for (const fault of this.#lasting) if (hasStruck(fault)) add(struck, fault.kind, 1);
    return struck;
  }

  strike(fault: Fault): void {
    if (this.#isHealed) return;
    if (DIVIDING.has(fault.kind)) this.#world.emit({ kind: "divided" });
    if (this.#carryOut(fault)) add(this.#struck, fault.kind, 1);
  }

  /** Injects a fault. Returns true if it took effect immediately. */
  #carryOut(fault: Fault): boolean {
    const world = this.#world;
    // Before a growth, fewer partitions exist.
    const partition = (fault.partition ?? 0) % world.hosts.length;
    const host = world.host(partition);
    switch (fault.kind) {
      case "engine-crash":
        return this.#crash(host, fault);
      case "engine-freeze":
        return this.#freeze(world.engines[partition]?.lifetime, fault.ms);
      case "engine-stop":
        return host.stopEngine(fault.downMs);
      case "handlers-stop":
        return world.stopHandlers(fault.version, fault.downMs);
      case "handlers-crash":
        return world.crashHandlers(fault.version, fault.downMs);
      case "handlers-freeze":
        return this.#freeze(world.handlers(fault.version)[0]?.lifetime, fault.ms);
      case "net-reset":
        return world.network.reset(addressOf(fault.to)) > 0;
      case "net-stall":
        return world.network.stall(addressOf(fault.to), fault.ms, fault.direction) > 0;
      case "net-cut":
        return this.#cut(fault);
      case "net-slow":
        world.network.slowDown(fault.factor);
        return this.#last(fault, () => world.network.slowed);
      case "disk-full":
        host.disk.setCapacity(host.disk.usedBytes() + this.#random.below(2_000));
        return this.#last(fault, () => host.disk.injected.get("full") ?? 0);
      case "disk-slow":
        world.slowness = fault.factor;
        return this.#last(fault, () => world.slowed);
      case "sync-fails":
        host.disk.failSync(fault.after, fault.leaves);
        host.downMs = fault.downMs;
        return false;
      case "open-fails":
        host.disk.failOpen(fault.after);
        host.downMs = fault.downMs;
        return false;
      case "read-fails":
        host.disk.failRead(fault.after);
        host.downMs = fault.downMs;
        return false;
      case "commits-fail":
        world.commitsFail = true;
        return this.#last(fault, () => world.failedCommits);
      case "clock-jump":
        // An empty log would simply start earlier. Schedules end at fixed times, so one could then run every second for a day.
        if (fault.ms < 0 && !world.hasAcknowledged) return false;
        world.wall.jump(fault.ms);
        return true;
      case "rot":
        return host.rot(fault.where, fault.what);
      case "grow":
        grow(world).then(
          (hasGrown) => add(this.#struck, fault.kind, Number(hasGrown)),
          (error: unknown) => world.fail(error),
        );
        return false;
      case "link-stall":
      case "link-break":
        return world.partitions?.strike(fault, partition) === true;
      default:
        return world.cluster?.strike(fault) === true;
    }
  }

  #crash(host: EngineHost, fault: Fault & { readonly kind: "engine-crash" }): boolean {
    host.crashHow = fault.how;
    host.downMs = fault.downMs;
    if (fault.afterOperations === 0) {
      if (host.process === undefined) return false;
      host.crashEngine(fault.how, fault.downMs);
      return true;
    }
    // To crash in the middle of a write or sync, let the simulated disk trigger the crash after a number of operations. If
    // the engine is currently down, the crash happens during its next startup.
    host.disk.stopAfter(fault.afterOperations);
    return false;
  }

  /** Partitions the network. The network ends the partition automatically. */
  #cut(fault: Fault & { readonly kind: "net-cut" }): false {
    const { network } = this.#world;
    this.#last(fault, () => network.divided);
    network.cut(addressOf(fault.to), fault.ms);
    return false;
  }

  #freeze(lifetime: World["clientsLifetime"] | undefined, ms: number): boolean {
    if (lifetime === undefined || !lifetime.isAlive || lifetime.isFrozen) return false;
    lifetime.freeze();
    this.#later(ms, () => lifetime.thaw());
    return true;
  }

  /** Tracks a lasting fault until it ends. Its effect is undone only when the last active fault of the same kind ends. */
  #last({ kind, ms }: Fault & { readonly ms: number }, done: () => number): false {
    const lasting: LastingFault = { kind, done, doneBefore: done() };
    this.#lasting.add(lasting);
    this.#later(ms, () => {
      if (!this.#lasting.has(lasting)) return;
      this.#end(lasting);
      if ([...this.#lasting].every((other) => other.kind !== kind)) this.#undo(kind);
    });
    return false;
  }

  #end(fault: LastingFault): void {
    this.#lasting.delete(fault);
    if (hasStruck(fault)) add(this.#struck, fault.kind, 1);
  }

  #undo(kind: Fault["kind"]): void {
    const world = this.#world;
    if (kind === "disk-full") for (const { disk } of world.hosts) disk.setCapacity(Number.POSITIVE_INFINITY);
    if (kind === "disk-slow") world.slowness = 1;
    if (kind === "net-slow") world.network.slowDown(1);
    if (kind === "commits-fail") world.commitsFail = false;
  }

  #later(ms: number, undo: () => void): void {
    this.#world.scheduler.after(ms, undo);
  }

  heal(): void {
    this.#isHealed = true;
    const world = this.#world;
    for (const fault of this.#lasting) this.#end(fault);
    for (const kind of ["disk-full", "disk-slow", "commits-fail"] as const) this.#undo(kind);
    world.network.heal();
    for (const { disk } of world.hosts) {
      disk.failSync(0);
      disk.failOpen(0);
      disk.failRead(0);
      disk.stopAfter(Number.POSITIVE_INFINITY);
    }
    for (const process of world.engines) process?.lifetime.thaw();
    world.partitions?.heal();
    world.cluster?.heal();
    for (const version of [1, 2] as const)
      for (const { lifetime } of world.handlers(version)) lifetime.thaw();
  }
}

function hasStruck({ done, doneBefore }: LastingFault): boolean {
  return done() > doneBefore;
}

function add(counts: Map<string, number>, kind: string, count: number): void {
  if (count > 0) counts.set(kind, (counts.get(kind) ?? 0) + count);
}

export function addressOf(link: "handlers-1" | "handlers-2" | "ingress"): string {
  return link === "ingress" ? "engine:8080" : `${link}:9080`;
}
