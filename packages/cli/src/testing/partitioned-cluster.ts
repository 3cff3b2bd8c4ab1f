/** A cluster of server processes on a shared log, for tests of the placement of partitions. */

import assert from "node:assert/strict";
import { existsSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";

import { object } from "@holdfast/sdk";
import { evenLayout, routeToPartition } from "@holdfast/server/internals";
import { EngineProcess, TemporaryDirectory, until } from "@holdfast/testkit";

export const POLL = { pauseMs: 300 };
/** One key of each partition. */
export const KEYS = [0, 1].map((partition) =>
  ["a", "b", "c", "d", "e", "f", "g"].find((key) => routeToPartition(evenLayout(2), key) === partition),
);
export const counter = object("counter", {
  add: async (ctx) => {
    const total = ((await ctx.state.get<number>("total")) ?? 0) + 1;
    ctx.state.set("total", total);
    return total;
  },
});

/** Servers with two partitions. Each server's name is one letter, to which the cluster adds a suffix. */
export class PartitionedCluster implements AsyncDisposable {
  readonly servers = new Map<string, EngineProcess>();
  readonly #opened = new AsyncDisposableStack();
  readonly #folder = this.#opened.use(new TemporaryDirectory());
  readonly #settings: Record<string, string | number>;
  #total = 0;

  constructor(url: string, settings = {}) {
    this.#settings = { "log.url": url, "partitions.count": 2, ...settings };
  }

  get any(): EngineProcess {
    return [...this.servers.values()][0];
  }

  async start(names: readonly string[], extra = {}, options = {}): Promise<void> {
    const startOne = async (name: string): Promise<void> => {
      const settings = { ...this.#settings, "cluster.name": name, ...extra };
      this.servers.set(
        name,
        this.#opened.use(await EngineProcess.start({ ...options, data: this.#folder.file(name), settings })),
      );
    };
    await Promise.all(names.map(startOne));
  }

  async stop(name: string): Promise<void> {
    assert.equal((await this.servers.get(name).stop()).code, 0);
    this.servers.delete(name);
  }

  async destroy(name: string): Promise<void> {
    await this.servers.get(name).kill();
    this.servers.delete(name);
    rmSync(this.#folder.file(name), { recursive: true, maxRetries: 10 });
  }

  /** Returns the directories of a server's copies. */
  stored(name: string): string[] {
    const path = join(this.#folder.file(name), "partitions-0");
    return existsSync(path) ? readdirSync(path).toSorted() : [];
  }

  /** Returns undefined while the leader is changing. An idle connection would delay the removal of a copy. */
  async get(path: string) {
    const response = await fetch(this.any.adminUrl + path, { headers: { connection: "close" } });
    const body = await response.json();
    return response.ok ? body : undefined;
  }

  /** Waits until the disks have these numbers of copies, all of which run. Returns the cluster's state. */
  settled(counts: readonly number[]) {
    const names = [...this.servers.keys()].toSorted();
    const copies = counts.reduce((sum, count) => sum + count) / 2;
    let info;
    const isPlaced = ({ id, servers, holders }): boolean => {
      const running = servers.map(({ name }) => name).toSorted();
      return (
        running.length === copies &&
        isDeepStrictEqual(running, holders?.toSorted() ?? running) &&
        isDeepStrictEqual(
          running.map((name) => name[0]),
          names.filter((name) => this.stored(name).includes(String(id))),
        )
      );
    };
    const isSettled = async () => {
      info = await this.get("/cluster");
      const stored = names.map((name) => this.stored(name).length).toSorted((a, b) => a - b);
      return isDeepStrictEqual(stored, counts) && info?.partitions.every(isPlaced) && info;
    };
    return until(isSettled, () => JSON.stringify([names.map((name) => this.stored(name)), info]), POLL);
  }

  /** Increments a counter in each partition through every server, without retries. */
  async increment(): Promise<void> {
    for (const { ingressUrl } of this.servers.values()) {
      this.#total += 1;
      for (const key of KEYS) {
        const response = await fetch(`${ingressUrl}/counter/${key}/add`, {
          method: "POST",
          headers: { connection: "close" },
        });
        assert.equal(await response.text(), String(this.#total));
      }
    }
  }

  /** Keeps calling until `work` has finished. */
  async underLoad(work: () => Promise<unknown>): Promise<void> {
    let isDone = false;
    const load = until(() => this.increment().then(() => isDone), "the work to finish", { pauseMs: 50 });
    await Promise.all([load, work().finally(() => (isDone = true))]);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#opened.disposeAsync();
  }
}
