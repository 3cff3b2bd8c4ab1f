import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";

import { LimitedLog } from "../../processes/limited-log.ts";
import { linesOf } from "./cluster-api.ts";
import { CONTAINER, containerOf, type ClusterObject } from "./kinds.ts";
import type { Memory } from "./memory.ts";
import type { Namespace } from "./namespace.ts";
import { lastExitOf, type PodContainer } from "./reasons.ts";

const PAUSE_MS = 250;
const PAUSE_MS_MAX = 8_000;
/** A quiet log cannot be told from a lost connection, so it is asked for anew after this time, ms. */
const QUIET_MS = 120_000;
/** What a line has beyond this is left out. */
const LINE_BYTES_MAX = 1024 * 1024;
const TIME = /^(\d{4}-\d\d-\d\dT\S+) /;
const TIME_BYTES_MAX = 40;
const TAIL = { tailLines: 100, limitBytes: LINE_BYTES_MAX };

interface Copy {
  readonly path: string;
  readonly stop: AbortController;
  /** Time of the last line. */
  cursor: string;
  /** The container with this number of restarts has ended, and all of its lines are here. */
  whole: number;
}

/** Copies what pods print into the logs of their deployments. After a break it goes on behind the last line that it has. */
export class PodLogs {
  readonly #namespace: Namespace;
  readonly #remembered: Map<string, string>;
  /** By the pods' uids. */
  readonly #copies = new Map<string, Copy>();
  /** By their paths. Several pods may write into one. */
  readonly #files = new Map<string, LimitedLog>();

  constructor(namespace: Namespace, remembered: Memory["logs"]) {
    this.#namespace = namespace;
    this.#remembered = new Map(Object.entries(remembered));
  }

  get memory(): Memory["logs"] {
    return Object.fromEntries([
      ...this.#remembered,
      ...[...this.#copies].map(([uid, { cursor }]) => [uid, cursor] as const),
    ]);
  }

  /** Until the pod is gone. It may be called again and again. */
  copy({ metadata: { name, uid = "" } }: ClusterObject, path: string): void {
    if (this.#copies.has(uid)) return;
    const copy = { path, stop: new AbortController(), cursor: this.#remembered.get(uid) ?? "", whole: -1 };
    this.#copies.set(uid, copy);
    if (!this.#files.has(path)) this.#files.set(path, new LimitedLog(path));
    void this.#run(name, copy); // It handles its errors.
  }

  /** Appends the last lines of a container other than the application's to its pod's log, if the node still has them. */
  async copyTail({ pod: { metadata }, name }: PodContainer): Promise<void> {
    const copy = this.#copies.get(metadata.uid ?? "");
    if (copy === undefined) return;
    const path = `${this.#namespace.pathOf("Pod", metadata.name)}/log`;
    const output = await this.#namespace.api
      .stream(path, { query: { container: name, ...TAIL }, signal: copy.stop.signal })
      .then(text)
      .catch(() => "");
    if (output === "") return;
    const file = this.#files.get(copy.path);
    file?.note(`${metadata.name}: the last output of its container "${name}" follows`);
    file?.write(Buffer.from(`${output.trimEnd()}\n`));
  }

  isWhole(pod: ClusterObject): boolean {
    return this.#copies.get(pod.metadata.uid ?? "")?.whole === containerOf(pod)?.restartCount;
  }

  /** Ends the copies of all other pods. */
  keep(pods: readonly ClusterObject[]): void {
    const uids = new Set(pods.map(({ metadata }) => metadata.uid));
    for (const uid of this.#remembered.keys()) if (!uids.has(uid)) this.#remembered.delete(uid);
    for (const [uid, { stop }] of this.#copies) {
      if (uids.has(uid)) continue;
      stop.abort();
      this.#copies.delete(uid);
    }
    const paths = new Set([...this.#copies.values()].map(({ path }) => path));
    for (const [path, file] of this.#files) {
      if (paths.has(path)) continue;
      file.close();
      this.#files.delete(path);
    }
  }

  async #run(name: string, copy: Copy): Promise<void> {
    const { signal } = copy.stop;
    for (let pauseMs = PAUSE_MS; !signal.aborted;) {
      const pod = this.#namespace.get("Pod", name);
      const { state, restartCount = 0 } = containerOf(pod) ?? {};
      const exit = pod && state?.running === undefined ? lastExitOf(pod) : undefined;
      try {
        if (state?.running !== undefined || (exit !== undefined && copy.whole < restartCount))
          await this.#read(name, copy);
        if (exit !== undefined && copy.whole < restartCount) {
          copy.whole = restartCount;
          this.#files.get(copy.path)?.note(`${name}: ${exit.reason}`);
        }
        pauseMs = PAUSE_MS;
      } catch {
        pauseMs = Math.min(2 * pauseMs, PAUSE_MS_MAX); // Its node keeps the lines meanwhile.
      }
      await sleep(pauseMs, undefined, { signal }).catch(() => undefined);
    }
  }

  async #read(name: string, copy: Copy): Promise<void> {
    const { cursor: from, stop } = copy;
    const query = {
      container: CONTAINER,
      follow: true,
      timestamps: true,
      ...(from !== "" && { sinceTime: from }),
    };
    const path = `${this.#namespace.pathOf("Pod", name)}/log`;
    const response = await this.#namespace.api.stream(path, {
      query,
      silenceMs: QUIET_MS,
      signal: stop.signal,
    });
    // The cluster counts in whole seconds. Only the beginning is compared: the times of two outputs are not in order.
    let isNew = false;
    for await (const line of linesOf(response, LINE_BYTES_MAX)) {
      const time = TIME.exec(line.toString("latin1", 0, TIME_BYTES_MAX))?.[1];
      if (time === undefined || (!isNew && time <= from) || stop.signal.aborted) continue;
      isNew = true;
      if (time > copy.cursor) copy.cursor = time;
      const words = line.subarray(time.length + 1);
      this.#files
        .get(copy.path)
        ?.write(words.at(-1) === 10 ? words : Buffer.concat([words, Buffer.from("\n")]));
    }
  }
}
