/**
 * Connects the partitions of a world. The product's `PartitionLinks` exchange the messages, and its ingress computes the owner
 * of each request. Only the transports are replaced.
 */

import {
  COORDINATOR_ID,
  evenLayout,
  partitionOfId,
  type PartitionLayout,
  type OwnPartition,
} from "@holdfast/engine";
import type { Engine, HttpHandler, LinkMessageBatch, PartitionLinkAck } from "@holdfast/server/internals";

import type { WorldEvent } from "../../invariants/world-event.ts";
import type { Random } from "../../random.ts";
import type { Lifetime } from "../lifetime.ts";
import type { Scheduler } from "../scheduler.ts";
import type { PartitionTuning } from "../tuning.ts";
import { LinkEnd, type LinkFault } from "./link-connection.ts";

/** The delays before a sender connects again, after a connection has closed and after it has found no receiver. */
const RECONNECT_MS = 20;
const UNREACHABLE_MS = 500;
const UNAVAILABLE = 503;

type Handlers = { readonly ingress: HttpHandler; readonly admin: HttpHandler };
type Running = Handlers & { readonly engine: Engine; readonly lifetime: Lifetime };
type Connection = {
  readonly to: number;
  readonly sender: LinkEnd<PartitionLinkAck>;
  readonly receiver: LinkEnd<LinkMessageBatch>;
};

/** What the process of one partition needs. */
export type PartitionMember = {
  readonly placement: OwnPartition;
  readonly forwarders: readonly HttpHandler[];
  /** Connects an engine that has started. Returns the handlers for the ports that all partitions share. */
  readonly join: (running: Running) => Handlers;
};

type Environment = {
  readonly scheduler: Scheduler;
  emit(event: WorldEvent, partition: number): void;
};

/** Returns the layout at the start of a run. */
export function layoutOf({ aheadMs, initial = aheadMs.length, pinned }: PartitionTuning): PartitionLayout {
  return evenLayout(initial, pinned);
}

export class PartitionNetwork {
  readonly #world: Environment;
  readonly #layout: PartitionLayout;
  readonly #delayMs: () => number;
  /** The newest process of each partition that has started. */
  readonly #running = new Map<number, Running>();
  readonly #stalledUntil = new Map<number, number>();
  #connections: Connection[] = [];
  #requests = 0;

  constructor(world: Environment, layout: PartitionLayout, linkMs: number, random: Random) {
    const delays = random.fork("links");
    this.#world = world;
    this.#layout = layout;
    this.#delayMs = () => (linkMs * (1 + delays.below(1_000))) / 1_000;
  }

  memberAt(partition: number): PartitionMember {
    return {
      placement: { ...this.#layout, partition },
      forwarders: Array.from({ length: this.#layout.count }, (_, to) => this.#forwarder(to, "ingress")),
      join: (running) => this.#join(partition, running),
    };
  }

  /** Returns true if the fault affected a connection. */
  strike(fault: LinkFault, partition: number): boolean {
    const hit = this.#connections.filter(({ to, sender }) => to === partition && sender.isOpen);
    if (fault.kind === "link-stall") {
      const until = this.#world.scheduler.now + fault.ms;
      this.#stalledUntil.set(partition, Math.max(until, this.#stalledUntil.get(partition) ?? 0));
      return hit.length > 0;
    }
    for (const { sender, receiver } of hit) {
      sender.close();
      if (fault.lateMs === 0) receiver.close();
      receiver.hold(fault.lateMs);
      receiver.carry(undefined);
    }
    return hit.length > 0;
  }

  heal(): void {
    this.#stalledUntil.clear();
  }

  #join(partition: number, running: Running): Handlers {
    this.#running.set(partition, running);
    for (const to of running.engine.tables.partitions.others) this.#connect(partition, running, to);
    return {
      ingress: (req, res) => {
        // The product's request IDs are random.
        const forwarded = { requestId: `${this.#layout.count}-${this.#requests++}`, isRepeated: false };
        running.ingress(Object.assign(req, { forwarded }), res);
      },
      admin: (req, res) => {
        const [, , id = ""] = (req.url ?? "").split("/");
        this.#forwarder(partitionOfId(this.#layout, id) ?? COORDINATOR_ID, "admin")(req, res);
      },
    };
  }

  /** Forwards a request without a delay. If the owner crashes before it responds, the client times out. */
  #forwarder(to: number, port: keyof Handlers): HttpHandler {
    return (req, res) => {
      const owner = this.#running.get(to);
      if (owner?.lifetime.isAlive === true && !owner.lifetime.isFrozen) return owner[port](req, res);
      res.writeHead(UNAVAILABLE, []);
      res.end();
    };
  }

  #connect(from: number, source: Running, to: number): void {
    const again = (ms: number): void => void source.lifetime.after(ms, () => this.#connect(from, source, to));
    const target = this.#running.get(to);
    if (target?.lifetime.isAlive !== true || target.lifetime.isFrozen) return again(UNREACHABLE_MS);
    const common = { scheduler: this.#world.scheduler, delayMs: this.#delayMs };
    const sender = new LinkEnd<PartitionLinkAck>({
      ...common,
      lifetime: source.lifetime,
      stalledUntil: () => 0,
    });
    const stalledUntil = (): number => this.#stalledUntil.get(to) ?? 0;
    const receiver = new LinkEnd<LinkMessageBatch>({ ...common, lifetime: target.lifetime, stalledUntil });
    this.#connections = [...this.#connections.filter((each) => each.sender.isOpen), { to, sender, receiver }];
    source.lifetime.onEnd(() => receiver.carry(undefined));
    target.lifetime.onEnd(() => sender.carry(undefined));
    let hasResumed = false;
    const outgoing = source.engine.links?.openOutgoing(to, {
      send: (batch) => {
        if (!sender.isOpen) return;
        if (!hasResumed)
          this.#world.emit({ kind: "messages-resumed", other: to, last: batch.first - 1 }, from);
        hasResumed = true;
        const last = batch.first + batch.messages.length - 1;
        this.#world.emit({ kind: "messages-sent", other: to, last }, from);
        receiver.carry({ ...batch, messages: batch.messages.map((bytes) => new Uint8Array(bytes)) });
      },
      close: () => {
        sender.close();
        receiver.carry(undefined);
      },
    });
    sender.endpoint = {
      receive: (progress) => outgoing?.receive(progress),
      closed: () => {
        outgoing?.closed();
        again(RECONNECT_MS);
      },
    };
    receiver.endpoint = target.engine.links?.openIncoming(from, {
      send: (progress) => {
        if (!receiver.isOpen) return;
        this.#world.emit({ kind: "messages-acknowledged", other: from, last: progress.received }, to);
        sender.carry(progress);
      },
      close: () => {
        receiver.close();
        sender.carry(undefined);
      },
    });
  }
}
