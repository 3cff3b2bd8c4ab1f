import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";

import type { LogArchive } from "../../model/interfaces/log-archive.ts";
import { RotatingLog } from "../../processes/rotating-log.ts";
import { isK8sApiError, readResponseLines } from "./cluster-api.ts";
import type { K8sNamespaceCache } from "./namespace-cache.ts";
import type { SavedRegionState } from "./region-state.ts";
import { CONTAINER, appContainerStatus, labelValue, type K8sObject } from "./resource-kinds.ts";
import { lastAppExit, type PodContainerRef } from "./start-blockers.ts";

/** How long to wait for a container's remaining log lines after it exits, in milliseconds. */
export const LAST_LINES_MS = 5_000;
const PAUSE_MS = 250;
const PAUSE_MS_MAX = 8_000;
/** An idle log stream is reopened after this many milliseconds, because it is indistinguishable from a lost connection. */
const QUIET_MS = 120_000;
/** Longer lines are truncated. */
const LINE_BYTES_MAX = 1024 * 1024;
const TIME = /^(\d{4}-\d\d-\d\dT\S+) /;
const TIME_BYTES_MAX = 40;
const TAIL = { tailLines: 100, limitBytes: LINE_BYTES_MAX };

interface Copy {
  readonly uid: string;
  readonly pod: string;
  readonly program: string;
  readonly path: string;
  readonly stop: AbortController;
  /** The timestamp of the last copied line. */
  cursor: string;
  /** The restart count of the latest container run that has exited and whose log is fully copied. */
  whole: number;
  isReading: boolean;
  /** True from a failed attempt until a stream has been read to its end. */
  hasFailed: boolean;
  /** The pause before the next attempt. It grows only while requests fail, because an idle stream also ends with an error. */
  pauseMs: number;
  /** Set if the pod was removed during a read. Stops the copy if that read does not end. */
  stopTimer?: NodeJS.Timeout;
}

/** Copies pod output into the deployments' logs. After an interruption, copying resumes after the last copied line. */
export class PodLogCollector {
  readonly #namespace: K8sNamespaceCache;
  /** With replicas, the archive stores each position atomically with the lines before it. */
  readonly #archive: LogArchive | undefined;
  readonly #remembered: Map<string, string>;
  /** Active copies by pod UID. */
  readonly #copies = new Map<string, Copy>();
  /** Log files by path. Several pods may write to the same file. */
  readonly #files = new Map<string, RotatingLog>();

  constructor(namespace: K8sNamespaceCache, remembered: SavedRegionState["logs"], archive?: LogArchive) {
    this.#archive = archive;
    this.#namespace = namespace;
    this.#remembered = new Map(Object.entries(remembered));
  }

  get memory(): SavedRegionState["logs"] {
    if (this.#archive !== undefined) return Object.fromEntries(this.#remembered);
    return Object.fromEntries([
      ...this.#remembered,
      ...[...this.#copies].map(([uid, { cursor }]) => [uid, cursor] as const),
    ]);
  }

  /** Copies the pod's log to `path` until `keep`, `end` or `close` ends the copy. Idempotent. */
  copy(pod: K8sObject, path: string): void {
    const { name, uid = "" } = pod.metadata;
    if (this.#copies.has(uid)) return;
    const copy = {
      uid,
      pod: name,
      program: labelValue(pod, "program"),
      path,
      stop: new AbortController(),
      cursor: this.#remembered.get(uid) ?? "",
      whole: -1,
      isReading: false,
      hasFailed: false,
      pauseMs: PAUSE_MS,
    };
    this.#copies.set(uid, copy);
    if (!this.#files.has(path)) this.#files.set(path, new RotatingLog(path));
    void this.#run(copy); // `#run` handles its own errors.
  }

  /** Appends the last lines of an init container or sidecar to its pod's log, if the node still has them. */
  async copyTail({ pod: { metadata }, name }: PodContainerRef): Promise<void> {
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

  /** Returns whether output may still arrive from a pod of this program that has exited or is gone. */
  isDraining(program: string): boolean {
    const isIncomplete = (pod: K8sObject): boolean => {
      const { state, restartCount } = appContainerStatus(pod) ?? {};
      const copy = this.#copies.get(pod.metadata.uid ?? "");
      return state?.terminated !== undefined && copy?.whole !== restartCount;
    };
    return (
      this.#namespace.listPods(program).some(isIncomplete) ||
      [...this.#copies.values()].some((copy) => copy.program === program && copy.stopTimer !== undefined)
    );
  }

  /**
   * Finishes the copies of all pods that are not in `pods`. An open stream gets `LAST_LINES_MS` to end, because Kubernetes can
   * remove a pod before it has delivered the last lines.
   */
  keep(pods: readonly K8sObject[]): void {
    const uids = new Set(pods.map(({ metadata }) => metadata.uid));
    for (const uid of this.#remembered.keys()) if (!uids.has(uid)) this.#remembered.delete(uid);
    for (const copy of this.#copies.values()) {
      if (uids.has(copy.uid)) continue;
      if (copy.isReading) copy.stopTimer ??= setTimeout(() => this.#finish(copy), LAST_LINES_MS);
      else this.#finish(copy);
    }
  }

  /** Stops the copies of a program's pods, so that no later line reaches the log. */
  end(program: string): void {
    const isDraining = this.isDraining(program);
    for (const copy of this.#copies.values()) {
      if (copy.program !== program) continue;
      // A restart can resume this copy for as long as the pod exists.
      if (this.#archive === undefined) this.#remembered.set(copy.uid, copy.cursor);
      copy.hasFailed ||= isDraining;
      this.#finish(copy);
    }
  }

  /** Stops all copies immediately. */
  close(): void {
    for (const copy of this.#copies.values()) this.#stop(copy);
  }

  #finish(copy: Copy): void {
    if ((copy.isReading || copy.hasFailed) && !copy.stop.signal.aborted)
      this.#files
        .get(copy.path)
        ?.note(`${copy.pod}: the end of its output did not arrive, so lines may be missing`);
    this.#stop(copy);
  }

  #stop({ uid, path, stop, stopTimer }: Copy): void {
    if (stop.signal.aborted) return;
    stop.abort();
    clearTimeout(stopTimer);
    this.#copies.delete(uid);
    if ([...this.#copies.values()].some((other) => other.path === path)) return;
    this.#files.get(path)?.close();
    this.#files.delete(path);
  }

  async #run(copy: Copy): Promise<void> {
    const { signal } = copy.stop;
    let isResumed = this.#archive === undefined;
    while (!signal.aborted) {
      const pod = this.#namespace.get("Pod", copy.pod);
      const { state, restartCount = 0 } = appContainerStatus(pod) ?? {};
      const exit = pod && state?.running === undefined ? lastAppExit(pod) : undefined;
      try {
        if (!isResumed) {
          const position = await this.#archive?.position(copy.path, copy.uid);
          if (position !== undefined) [copy.cursor, copy.whole] = JSON.parse(position) as [string, number];
          isResumed = true;
        }
        copy.isReading = state?.running !== undefined || (exit !== undefined && copy.whole < restartCount);
        if (copy.isReading) await this.#read(copy);
        if (exit !== undefined && copy.whole < restartCount) {
          copy.whole = restartCount;
          this.#files.get(copy.path)?.note(`${copy.pod}: ${exit.reason}`);
          this.#recordPosition(copy);
        }
        copy.pauseMs = PAUSE_MS;
      } catch (error) {
        // These statuses usually mean that the container never ran, or that the pod is gone.
        if (!isK8sApiError(error, 400, 404)) copy.hasFailed = true;
        copy.pauseMs = Math.min(2 * copy.pauseMs, PAUSE_MS_MAX); // The node retains the lines in the meantime.
      }
      copy.isReading = false;
      if (copy.stopTimer !== undefined) this.#finish(copy);
      await sleep(copy.pauseMs, undefined, { signal }).catch(() => undefined);
    }
  }

  async #read(copy: Copy): Promise<void> {
    const { cursor: from, stop } = copy;
    const query = {
      container: CONTAINER,
      follow: true,
      timestamps: true,
      ...(from !== "" && { sinceTime: from }),
    };
    const path = `${this.#namespace.pathOf("Pod", copy.pod)}/log`;
    const response = await this.#namespace.api.stream(path, {
      query,
      idleMs: QUIET_MS,
      signal: stop.signal,
    });
    copy.pauseMs = PAUSE_MS;
    // `sinceTime` has one-second resolution, so skip lines that were already copied. Skip only at the start, because stdout
    // and stderr timestamps can be out of order.
    let isNew = false;
    for await (const line of readResponseLines(response, LINE_BYTES_MAX)) {
      const time = TIME.exec(line.toString("latin1", 0, TIME_BYTES_MAX))?.[1];
      if (time === undefined || (!isNew && time <= from) || stop.signal.aborted) continue;
      isNew = true;
      if (time > copy.cursor) copy.cursor = time;
      const at = Date.parse(time) || undefined;
      const content = line.subarray(time.length + 1);
      this.#files
        .get(copy.path)
        ?.write(content.at(-1) === 10 ? content : Buffer.concat([content, Buffer.from("\n")]), at);
      this.#recordPosition(copy);
    }
    copy.hasFailed = false;
  }

  #recordPosition({ path, uid, cursor, whole, stopTimer }: Copy): void {
    // No leader resumes a removed pod, and its deployment's archive may already be deleted.
    if (stopTimer !== undefined) return;
    this.#archive?.setPosition(path, uid, JSON.stringify([cursor, whole]));
  }
}
