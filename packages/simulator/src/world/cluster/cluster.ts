/** Simulates several servers, their shared log and the faults that affect them. */

import { HoldfastError } from "@holdfast/protocol";
import { LogCorruptError, MemoryStoreData } from "@holdfast/storage";

import type { WorldEvent } from "../../invariants/world-event.ts";
import type { EngineMachine } from "../engine-machine.ts";
import type { ClusterTuning } from "../tuning.ts";
import type { WorldMarker } from "../world-markers.ts";
import type { ClusterFault, DiskOf, ServerChoice, UnreadBy } from "./cluster-fault.ts";
import { Degradations } from "./degradations.ts";
import { SharedHistory } from "./history.ts";
import { LogSystem } from "./log-system.ts";
import { LostEntries } from "./lost-entries.ts";
import { ServerProcess } from "./server-process.ts";

/**
 * The factor by which heartbeats slow down once a single server is left. Otherwise a month of heartbeats would dominate the
 * run.
 */
const SLOW = 10_000;
/** The maximum time to wait for the log to contain an entry that some servers have not read yet. */
const UNREAD_MS_MAX = 1_000;
/** How long a server stays down before and after it runs with the wrong secret. */
const RESTART_MS = 500;

/** A server machine. The data on its disk outlives its processes. */
type Server = {
  readonly number: number;
  memory: MemoryStoreData;
  /** The number of data directories that the server has used so far. */
  directories: number;
  process: ServerProcess | undefined;
  readonly ailments: Degradations;
};

export type ClusterOptions = {
  readonly machine: Omit<EngineMachine, "disk" | "storeMemory" | "latency" | "failCommit">;
  readonly tuning: ClusterTuning;
  readonly commitMs: () => number;
  readonly emit: (event: WorldEvent) => void;
  readonly fail: (error: unknown) => void;
  readonly seen: (marker: WorldMarker) => void;
};

export class Cluster {
  readonly system: LogSystem;
  readonly #options: ClusterOptions;
  readonly #history: SharedHistory;
  readonly #servers: readonly Server[];
  #processes = 0;
  /** True once only a single server is left. */
  #isCalm = false;
  #forgotten: LostEntries | undefined;
  /** How long to freeze the next server that connects to handlers. */
  #freezeAtDialMs: number | undefined;

  constructor(options: ClusterOptions) {
    this.#options = options;
    const { machine, tuning, emit, fail, seen } = options;
    const { scheduler, random } = machine;
    this.system = new LogSystem({
      scheduler,
      random: random.fork("log system"),
      delayMs: tuning.logMs,
      onCarriedOut: () => {
        if (this.#forgotten === undefined) this.#history.poll();
        else this.#forgotten.poll();
      },
    });
    const { memory } = this.system;
    this.#history = new SharedHistory({ memory, emit, fail, seen, now: () => scheduler.now });
    this.#servers = Array.from({ length: tuning.servers }, (_, number) => ({
      number,
      memory: new MemoryStoreData(),
      directories: 1,
      process: undefined,
      ailments: new Degradations({
        scheduler,
        lifetime: () => (this.hasForgotten ? undefined : this.#servers[number]?.process?.lifetime),
        couldHandOver: () => this.#servers[number]?.process?.engine !== undefined && this.#hasSuccessor(),
        fail: (what) => fail(new Error(`LOG-12: server ${number} ${what}`)),
      }),
    }));
  }

  start(): void {
    for (const server of this.#servers) this.#start(server);
  }

  #hasSuccessor(): boolean {
    return this.#servers.some(({ process }) => process?.couldLead === true && !process.lifetime.isFrozen);
  }

  #start(server: Server, idSecret = ""): void {
    const { machine, tuning, commitMs, fail, seen } = this.#options;
    const { number, directories } = server;
    this.#processes += 1;
    const process = new ServerProcess(
      {
        ...machine,
        number,
        name: `server-${number}-${directories}`,
        storeMemory: server.memory,
        system: this.system,
        cluster: tuning,
        commitMs,
        pace: () => (this.#isCalm ? SLOW : 1),
        idSecret,
        disk: () => server.ailments.disk,
        hasSuccessor: () => this.#hasSuccessor(),
      },
      `process ${this.#processes}`,
      {
        emit: (event) => {
          if (!this.hasForgotten) this.#history.follows(event);
        },
        dialing: () => {
          const ms = this.#freezeAtDialMs;
          this.#freezeAtDialMs = undefined;
          if (ms !== undefined && !this.hasForgotten) this.#freeze({ server: number, ms });
        },
        sending: (life, invocation) => {
          if (!this.hasForgotten) this.#history.acts(life, `a journal of ${invocation} was sent`);
        },
        gaveWay: () => {
          seen("cluster: an unhealthy leader handed over leadership");
          server.ailments.gaveWay();
        },
        led: (epoch, tables) => {
          if (this.hasForgotten) return;
          if (idSecret !== "")
            fail(new Error(`INV-3: server ${number} became leader with a different id secret`));
          this.#history.led(epoch, tables);
        },
        foundElsewhere: () => seen("cluster: a server resumed from another server's checkpoint"),
        ended: (reason) => this.#ended(server, reason, idSecret),
        defect: fail,
      },
    );
    server.process = process;
    process.start();
  }

  /**
   * Handles a process that exited on its own. This is valid only if it detected lost entries, has the wrong secret, or needs a
   * checkpoint that the loss invalidated.
   */
  #ended(server: Server, reason: Error, idSecret: string): void {
    const hasRefused = reason instanceof HoldfastError && reason.code === "config-invalid";
    if (this.hasForgotten && (reason.cause ?? reason) instanceof LogCorruptError) {
      this.#options.seen("cluster: a server detected that the log had lost entries");
      this.#end(server, false);
    } else if (hasRefused && idSecret !== "") {
      this.#options.seen("cluster: a server with a different secret did not start");
      this.#restart(server, "");
    } else if (hasRefused && this.#forgotten?.preventsStartFrom(server.memory.appliedPosition) === true) {
      this.#end(server, false);
    } else {
      const what = `LOG-1: server ${server.number} exited unexpectedly: ${reason.name}: ${reason.message}`;
      this.#options.fail(new Error(what, { cause: reason }));
    }
  }

  #restart(server: Server, idSecret: string): true {
    this.#end(server, false);
    return this.#for(RESTART_MS, () => {
      if (!this.#isCalm) this.#start(server, idSecret);
    });
  }

  #end(server: Server, silently: boolean): void {
    const { process } = server;
    if (process === undefined) return;
    server.process = undefined;
    process.lifetime.end();
    this.#options.machine.network.processEnded(process.lifetime, silently);
  }

  /** The current leader. If several servers believe that they lead, this is the one with the highest epoch. */
  get leading(): ServerProcess | undefined {
    const leading = this.#servers.flatMap(({ process }) => (process?.engine === undefined ? [] : process));
    return leading.sort((a, b) => b.epoch - a.epoch)[0];
  }

  #chosen(choice: ServerChoice): Server | undefined {
    const { leading } = this;
    return choice === "leader"
      ? this.#servers.find(({ process }) => process !== undefined && process === leading)
      : this.#servers[choice];
  }

  /** Injects a fault. Returns true if it took effect. */
  strike(fault: ClusterFault): boolean {
    const { system } = this;
    const { memory } = system;
    if (this.hasForgotten) return false;
    switch (fault.kind) {
      case "server-crash":
        return this.#crash(fault);
      case "server-freeze":
        return this.#freeze(fault);
      case "freeze-at-dial":
        this.#freezeAtDialMs = fault.ms;
        return true;
      case "server-slow":
        return this.#chosen(fault.server)?.ailments.slowDown(fault) === true;
      case "server-disk-full":
        return this.#chosen(fault.server)?.ailments.fillDisk(fault) === true;
      case "server-secret":
        return this.#changeSecret(fault.server);
      case "hand-over":
        this.leading?.handOver();
        return this.leading !== undefined;
      case "log-cut": {
        const server = this.#chosen(fault.server);
        if (server === undefined) return false;
        system.cutOff.add(server.number);
        return this.#for(fault.ms, () => system.cutOff.delete(server.number));
      }
      case "log-trouble":
        system.trouble = fault.share;
        return this.#for(fault.ms, () => (system.trouble = 0));
      case "log-late":
        system.late.set(fault.entry, fault);
        return true;
      case "log-down":
        system.isDown = true;
        return this.#for(fault.ms, () => (system.isDown = false));
      case "log-sessions-ended":
        memory.isStandbyAway = true;
        return this.#for(fault.ms, () => {
          if (memory.doubtful !== undefined && fault.standby === "is promoted")
            this.#options.seen("cluster: a failover lost the entry of a terminated session");
          system.standbyReturns(fault.standby);
        });
      case "log-full":
        memory.capacityBytes = memory.usedBytes + fault.leftBytes;
        return this.#for(fault.ms, () => (memory.capacityBytes = Number.POSITIVE_INFINITY));
      case "log-forgets":
        this.#forget(fault.entries);
        return true;
    }
  }

  #for(ms: number, undo: () => void): true {
    this.#options.machine.scheduler.after(ms, undo);
    return true;
  }

  #crash({
    server: choice,
    how,
    downMs,
    losesDisk,
  }: ClusterFault & { readonly kind: "server-crash" }): boolean {
    const server = this.#chosen(choice);
    if (server?.process === undefined) return false;
    const isLeading = server.process === this.leading;
    this.#end(server, how === "power");
    if (isLeading) this.#options.emit({ kind: "crashed", life: this.#history.epoch, how });
    if (losesDisk) {
      server.memory = new MemoryStoreData();
      server.directories += 1;
    }
    return this.#for(downMs, () => {
      if (!this.#isCalm) this.#start(server);
    });
  }

  #changeSecret(choice: ServerChoice): boolean {
    const { leading } = this;
    const server = this.#chosen(choice);
    // The correct secret is not established until the first server has become leader.
    if (leading === undefined || server?.process === undefined) return false;
    if (server.process === leading)
      this.#options.emit({ kind: "crashed", life: this.#history.epoch, how: "kill" });
    return this.#restart(server, "another one");
  }

  #freeze({ server: choice, ms }: { readonly server: ServerChoice; readonly ms: number }): boolean {
    const lifetime = this.#chosen(choice)?.process?.lifetime;
    if (lifetime === undefined || lifetime.isFrozen) return false;
    lifetime.freeze();
    return this.#for(ms, () => lifetime.thaw());
  }

  heal(): void {
    this.system.heal();
    this.#freezeAtDialMs = undefined;
    for (const { process, ailments } of this.#servers) {
      ailments.heal();
      process?.lifetime.thaw();
    }
  }

  /**
   * Checks that the cluster has agreed on a leader. Call this 30 seconds after all faults were removed. It then stops all
   * other servers, so that idle days are cheap to simulate.
   */
  requireAgreement(): void {
    if (this.#forgotten !== undefined) {
      this.#requireNoticed(this.#forgotten);
      return;
    }
    const { leading } = this;
    if (leading === undefined || leading.epoch !== this.#history.epoch)
      throw new Error(
        `INV-1: the server of epoch ${this.#history.epoch} is not the leader 30 seconds after all faults were removed`,
      );
    for (const server of this.#servers) if (server.process !== leading) this.#end(server, false);
    this.#isCalm = true;
  }

  /** True once the log has lost entries. From then on, the only guarantee is that the loss is detected. */
  get hasForgotten(): boolean {
    return this.#forgotten !== undefined;
  }

  /**
   * Waits until exactly `servers` servers lag behind the log, and then drops the entries that they have not read. The
   * servers that are ahead are frozen, so that a lagging server becomes leader without those entries.
   */
  #forgetUnread(servers: number, triesLeft = UNREAD_MS_MAX): void {
    const { last } = this.system.memory;
    const running = this.#servers.flatMap(({ process }) => process ?? []);
    const behind = running.map(({ position }) => position).filter((position) => position < last);
    if (this.leading?.position === last && behind.length === servers) {
      const read = Math.min(...behind);
      for (const { position, lifetime } of running) if (position > read) lifetime.freeze();
      this.#forget(last - read);
    } else if (triesLeft > 0) {
      this.#options.machine.scheduler.after(1, () => this.#forgetUnread(servers, triesLeft - 1));
    }
  }

  #forget(entries: number | DiskOf | UnreadBy): void {
    if (typeof entries === "object" && "unreadBy" in entries) {
      this.#forgetUnread(entries.unreadBy);
      return;
    }
    const { memory } = this.system;
    if (memory.entries.size === 0) return;
    this.system.standbyReturns("is promoted");
    const count =
      typeof entries === "number"
        ? entries
        : memory.last + 1 - (this.#servers[entries.diskOf]?.memory.appliedPosition ?? 0);
    const known = new Map<object, number>();
    for (const { process, memory: disk } of this.#servers) {
      if (process !== undefined) known.set(process, process.position);
      known.set(disk, disk.appliedPosition);
    }
    this.#forgotten = new LostEntries(memory, count, known);
  }

  #requireNoticed(forgotten: LostEntries): void {
    for (const { process, memory: disk, number } of this.#servers) {
      const missed = process === undefined ? undefined : forgotten.missedBy(process, disk);
      if (missed !== undefined)
        throw new Error(
          `LOG-1: the log has lost position ${missed}, which server ${number} had seen, but the server is still running`,
        );
    }
  }
}
