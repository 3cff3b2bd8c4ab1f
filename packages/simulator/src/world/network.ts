/**
 * The network between simulated processes. A connection is an ordered byte stream in each direction. Data can be delayed or
 * split into chunks at any byte, and a connection can be reset at any time or stall silently.
 *
 * When a process is killed, its connections close after the data that it had written is delivered. When a machine loses
 * power, its peers are not notified.
 */

import type { Random } from "../random.ts";
import type { Lifetime } from "./lifetime.ts";
import type { Scheduler } from "./scheduler.ts";
import { SimSocket, type Carrier } from "./sim-socket.ts";

export type NetworkOptions = {
  /** The range of the delay of a chunk. */
  readonly delayMinMs: number;
  readonly delayMaxMs: number;
  /** The probability that a write is split into two chunks. */
  readonly cutChance: number;
};

/** How long to wait for an unresponsive machine. */
const CONNECT_TIMEOUT_MS = 10_000;

export type ConnectListener = {
  /** `name` is the name of the listener that accepted the connection. */
  readonly opened: (socket: SimSocket, name: string) => void;
  readonly failed: (reason: string) => void;
};

/**
 * Accepts a connection. `from` is the lifetime of the connecting process. `term` is the leadership term that the connecting
 * process sends in its request headers.
 */
export type Accept = (socket: SimSocket, from: Lifetime, term: string) => void;

type Listening = {
  readonly lifetime: Lifetime;
  readonly accept: Accept;
  readonly name: string;
  readonly isOpen: () => boolean;
};

export class Network {
  readonly #scheduler: Scheduler;
  readonly #random: Random;
  readonly #options: NetworkOptions;
  /** The listeners at each address. Connections are distributed among them round-robin. */
  readonly #listening = new Map<string, Listening[]>();
  readonly #connections = new Set<Connection>();
  /** The unreachable addresses, with the time at which each becomes reachable again. */
  readonly #cutUntil = new Map<string, number>();
  #slowness = 1;
  /** The number of connections and connection attempts that partitions have affected. */
  divided = 0;
  /** The number of delays that were lengthened by a slowdown. */
  slowed = 0;

  constructor(scheduler: Scheduler, random: Random, options: NetworkOptions) {
    this.#scheduler = scheduler;
    this.#random = random;
    this.#options = options;
  }

  /** Registers a listener at an address. `isOpen` returns whether the listener currently accepts new connections. */
  listen(
    address: string,
    lifetime: Lifetime,
    accept: Accept,
    name = address,
    isOpen: () => boolean = () => true,
  ): void {
    this.#listening.set(address, [...this.#alive(address), { lifetime, accept, name, isOpen }]);
  }

  #alive(address: string): Listening[] {
    return (this.#listening.get(address) ?? []).filter(({ lifetime }) => lifetime.isAlive);
  }

  /** Picks the next live listener round-robin, like a load balancer with health checks. */
  #next(address: string): Listening | undefined {
    const alive = this.#alive(address);
    const next = alive.find(({ isOpen }) => isOpen());
    if (next !== undefined)
      this.#listening.set(address, [...alive.filter((listening) => listening !== next), next]);
    return next;
  }

  /** Opens a connection. `listener` is always called asynchronously, and only while `lifetime` is alive. */
  connect(address: string, lifetime: Lifetime, listener: ConnectListener, term = ""): void {
    const delay = this.#delay();
    const target = this.#next(address);
    if (target === undefined) {
      lifetime.after(delay, () => listener.failed("ECONNREFUSED"));
      return;
    }
    if (this.#isCut(address)) {
      this.divided += 1;
      lifetime.after(CONNECT_TIMEOUT_MS, () => listener.failed("ETIMEDOUT"));
      return;
    }
    const connection = new Connection(address, this.#scheduler, () => this.#delay(), this.#chunks);
    const socket = connection.join(lifetime);
    // The peer's first data may arrive before this end is notified that it is connected.
    socket.pause();
    const accepted = connection.join(target.lifetime);
    let isSettled = false;
    this.#connections.add(connection);
    connection.onOver = () => this.#connections.delete(connection);
    target.lifetime.after(delay, () => {
      target.accept(accepted, lifetime, term);
      lifetime.after(this.#delay(), () => {
        if (isSettled) return;
        isSettled = true;
        listener.opened(socket, target.name);
        socket.resume();
      });
    });
    // A frozen process or a machine without power neither accepts nor refuses the connection.
    lifetime.after(CONNECT_TIMEOUT_MS, () => {
      if (isSettled) return;
      isSettled = true;
      socket.destroy();
      listener.failed("ETIMEDOUT");
    });
  }

  #delay(): number {
    const { delayMinMs, delayMaxMs } = this.#options;
    if (this.#slowness > 1) this.slowed += 1;
    return (delayMinMs + (delayMaxMs - delayMinMs) * (this.#random.below(1_000) / 1_000)) * this.#slowness;
  }

  /** Randomly splits a write into two chunks. */
  readonly #chunks = (bytes: Buffer | undefined): ReadonlyArray<Buffer | undefined> => {
    if (bytes === undefined || bytes.length < 2 || !this.#random.chance(this.#options.cutChance))
      return [bytes];
    const cut = this.#random.between(1, bytes.length - 1);
    return [bytes.subarray(0, cut), bytes.subarray(cut)];
  };

  #isCut(address: string): boolean {
    return (this.#cutUntil.get(address) ?? 0) > this.#scheduler.now;
  }

  #matching(address: string): Connection[] {
    return [...this.#connections].filter((connection) => connection.address === address);
  }

  /** Resets the connections to an address and discards their in-flight data. Returns the number of connections. */
  reset(address: string): number {
    const hit = this.#matching(address);
    for (const connection of hit) connection.reset();
    return hit.length;
  }

  /** Stalls the connections to an address for `ms`, in one or both directions. */
  stall(address: string, ms: number, direction: "both" | "to-listener" | "from-listener"): number {
    const hit = this.#matching(address);
    for (const connection of hit) connection.stall(ms, direction);
    return hit.length;
  }

  /** Partitions the network. For `ms`, no data passes to or from the address, and new connections time out. */
  cut(address: string, ms: number): void {
    const until = this.#scheduler.now + ms;
    this.#cutUntil.set(address, Math.max(until, this.#cutUntil.get(address) ?? 0));
    this.divided += this.stall(address, ms, "both");
  }

  /** Multiplies all delays by `factor`. */
  slowDown(factor: number): void {
    this.#slowness = factor;
  }

  heal(): void {
    this.#cutUntil.clear();
    this.#slowness = 1;
    for (const connection of this.#connections) connection.stall(0, "both");
  }

  /** Handles the end of a process. If `silently` is true, its machine lost power, so its peers are not notified. */
  processEnded(lifetime: Lifetime, silently: boolean): void {
    for (const connection of Array.from(this.#connections)) connection.processEnded(lifetime, silently);
  }
}

type Direction = {
  /** The pending chunks, oldest first. `undefined` marks the end of the stream. */
  readonly queue: Array<Buffer | undefined>;
  stalledUntil: number;
};

class Connection implements Carrier {
  readonly address: string;
  onOver: () => void = () => {};
  readonly #scheduler: Scheduler;
  readonly #delay: () => number;
  readonly #chunks: (bytes: Buffer | undefined) => ReadonlyArray<Buffer | undefined>;
  /** The connecting end, followed by the listening end. */
  readonly #ends: SimSocket[] = [];
  readonly #directions: readonly [Direction, Direction] = [
    { queue: [], stalledUntil: 0 },
    { queue: [], stalledUntil: 0 },
  ];
  #isOver = false;
  #isSilent = false;

  constructor(
    address: string,
    scheduler: Scheduler,
    delay: () => number,
    chunks: (bytes: Buffer | undefined) => ReadonlyArray<Buffer | undefined>,
  ) {
    this.address = address;
    this.#scheduler = scheduler;
    this.#delay = delay;
    this.#chunks = chunks;
  }

  join(lifetime: Lifetime): SimSocket {
    const socket = new SimSocket(lifetime, this);
    this.#ends.push(socket);
    return socket;
  }

  carry(from: SimSocket, bytes: Buffer | undefined): void {
    if (this.#isOver || this.#isSilent) return;
    const side = this.#ends.indexOf(from);
    for (const chunk of this.#chunks(bytes)) {
      this.#directions[side === 0 ? 0 : 1].queue.push(chunk);
      this.#scheduleDelivery(side, this.#delay());
    }
  }

  #scheduleDelivery(side: number, delay: number): void {
    const receiver = this.#ends[1 - side];
    receiver?.lifetime.after(delay, () => this.#deliver(side));
  }

  #deliver(side: number): void {
    if (this.#isOver || this.#isSilent) return;
    const direction = this.#directions[side === 0 ? 0 : 1];
    const rest = direction.stalledUntil - this.#scheduler.now;
    if (rest > 0) {
      // Round up to whole milliseconds. A smaller delay might not advance the floating-point time.
      this.#scheduleDelivery(side, Math.ceil(rest));
      return;
    }
    if (direction.queue.length === 0) return;
    const chunk = direction.queue.shift();
    this.#ends[1 - side]?.received(chunk);
    if (chunk !== undefined) this.#ends[side]?.delivered(chunk.length);
  }

  /** Closes one end. The other end sees the close after all previously sent data. */
  left(from: SimSocket): void {
    const side = this.#ends.indexOf(from);
    const other = this.#ends[1 - side];
    if (other === undefined || this.#isOver || this.#isSilent) return;
    const tell = (): void => {
      if (this.#isOver || this.#isSilent) return;
      const { queue, stalledUntil } = this.#directions[side === 0 ? 0 : 1];
      const rest = Math.max(0, Math.ceil(stalledUntil - this.#scheduler.now));
      if (queue.length > 0 || rest > 0) {
        other.lifetime.after(rest + this.#delay() + 1, tell);
        return;
      }
      this.#over();
      other.received(undefined);
      other.broken(undefined);
    };
    other.lifetime.after(this.#delay() + 1, tell);
    if (!other.lifetime.isAlive) this.#over();
  }

  reset(): void {
    if (this.#isOver) return;
    this.#over();
    for (const end of this.#ends) {
      end.lifetime.after(0, () => end.broken(Object.assign(new Error("ECONNRESET"), { code: "ECONNRESET" })));
    }
  }

  stall(ms: number, direction: "both" | "to-listener" | "from-listener"): void {
    const until = this.#scheduler.now + ms;
    if (direction !== "from-listener") this.#directions[0].stalledUntil = until;
    if (direction !== "to-listener") this.#directions[1].stalledUntil = until;
  }

  processEnded(lifetime: Lifetime, silently: boolean): void {
    const end = this.#ends.find((one) => one.lifetime === lifetime);
    if (end === undefined) return;
    if (silently) this.#isSilent = true;
    else this.left(end);
  }

  #over(): void {
    this.#isOver = true;
    this.onOver();
  }
}
