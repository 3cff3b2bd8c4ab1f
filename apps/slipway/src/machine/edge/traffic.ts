import { LATENCY_MS, type HostTraffic } from "../../model/interfaces/edge.ts";

const STATUS_ERROR = 500;

/** Counts visits by host name, and requests that are under way by deployment. */
export class Traffic {
  readonly #hosts = new Map<string, { -readonly [Key in keyof HostTraffic]: HostTraffic[Key] }>();
  readonly #underWay = new Map<string, number>();
  /** Called, and forgotten, when a deployment has no request any more. */
  readonly #onDrained = new Map<string, Set<() => void>>();

  visited(host: string): void {
    const known = this.#hosts.get(host);
    if (known === undefined) {
      const latency = Array.from({ length: LATENCY_MS.length + 1 }, () => 0);
      this.#hosts.set(host, { host, requests: 1, errors: 0, latency, lastVisit: Date.now() });
    } else {
      known.requests += 1;
      known.lastVisit = Date.now();
    }
  }

  answered(host: string, status: number, ms: number): void {
    const known = this.#hosts.get(host);
    if (known === undefined) return;
    if (status >= STATUS_ERROR) known.errors += 1;
    const index = LATENCY_MS.findIndex((limit) => ms <= limit);
    known.latency = known.latency.with(index, (known.latency.at(index) ?? 0) + 1);
  }

  /** Forgets host names that lead nowhere any more. */
  keep(hosts: ReadonlySet<string>): void {
    for (const host of this.#hosts.keys()) if (!hosts.has(host)) this.#hosts.delete(host);
  }

  lastVisit(host: string): number | undefined {
    return this.#hosts.get(host)?.lastVisit;
  }

  hosts(): readonly HostTraffic[] {
    return [...this.#hosts.values()].map((host) => ({ ...host }));
  }

  /** Counts a request to a deployment. The function that it returns ends it; calling that again changes nothing. */
  begin(deployment: string): () => void {
    this.#underWay.set(deployment, (this.#underWay.get(deployment) ?? 0) + 1);
    let isOver = false;
    return () => {
      if (isOver) return;
      isOver = true;
      const left = (this.#underWay.get(deployment) ?? 1) - 1;
      if (left > 0) return void this.#underWay.set(deployment, left);
      this.#underWay.delete(deployment);
      for (const tell of this.#onDrained.get(deployment) ?? []) tell();
      this.#onDrained.delete(deployment);
    };
  }

  /** Resolves when no request is under way at the deployment. */
  async whenDrained(deployment: string, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    if (!this.#underWay.has(deployment)) return;
    await new Promise<void>((resolve, reject) => {
      const waiting = this.#onDrained.get(deployment) ?? new Set();
      this.#onDrained.set(deployment, waiting);
      const onAbort = (): void => {
        waiting.delete(tell);
        reject(signal.reason as Error);
      };
      const tell = (): void => {
        signal.removeEventListener("abort", onAbort);
        resolve();
      };
      waiting.add(tell);
      signal.addEventListener("abort", onAbort, { once: true });
    });
  }
}
