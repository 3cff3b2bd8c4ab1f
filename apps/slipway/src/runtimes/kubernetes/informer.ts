import { setTimeout as sleep } from "node:timers/promises";

import { errorSummary } from "../../model/error-messages.ts";
import { ApiError, isK8sApiError, readResponseLines, type K8sApiClient } from "./cluster-api.ts";
import type { K8sObject } from "./resource-kinds.ts";

/** The API server ends each watch after this time. A watch that lasts much longer has silently lost its connection. */
const WATCH_MS = 20_000;
const PAUSE_MS = 250;
const PAUSE_MS_MAX = 5_000;
const GONE = 410;

export interface K8sInformerOptions {
  readonly api: K8sApiClient;
  readonly path: string;
  readonly labelSelector: string;
  readonly fieldSelector?: string;
  /** True if Slipway writes these objects. A new leader then takes them over before it lists them. */
  readonly isOwned?: boolean;
  readonly onWarning?: ((message: string) => void) | undefined;
  readonly onChange: () => void;
  /** The objects that Slipway last saw before it restarted. */
  readonly known?: readonly K8sObject[];
  readonly watchMs?: number;
}

type WatchEvent =
  | { readonly type: "ADDED" | "MODIFIED" | "DELETED" | "BOOKMARK"; readonly object: K8sObject }
  | { readonly type: "ERROR"; readonly object: { readonly code: number; readonly message: string } };

/** A local cache of Slipway's objects of one kind. It keeps the last known state while the API server is unreachable. */
export class K8sInformer {
  /** Objects by name. */
  objects: Map<string, K8sObject>;
  /** True if the objects have been listed and no request has failed since. */
  isCurrent = false;
  failure: string | undefined = undefined;
  readonly #options: K8sInformerOptions;

  constructor(options: K8sInformerOptions) {
    this.#options = options;
    this.objects = byName(options.known ?? []);
  }

  /** Lists and watches the objects until `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { api, path, labelSelector, fieldSelector, isOwned = false, onWarning, onChange } = this.#options;
    for (let pauseMs = PAUSE_MS; !signal.aborted; pauseMs = Math.min(2 * pauseMs, PAUSE_MS_MAX)) {
      try {
        if (isOwned && api.leadership !== undefined) await api.takeOver(path, labelSelector, onWarning);
        const list = await api.list(path, labelSelector, fieldSelector);
        this.objects = byName(list.items);
        this.isCurrent = true;
        this.failure = undefined;
        onChange();
        for (let version = list.metadata.resourceVersion; !signal.aborted; pauseMs = PAUSE_MS)
          version = await this.#watch(version, signal);
      } catch (error) {
        // An interrupted or expired watch is not a failure, as long as the next list succeeds.
        if (!this.isCurrent || isK8sApiError(error, 403)) this.failure = errorSummary(error);
        this.isCurrent = false;
        if (!signal.aborted) onChange();
        if (isK8sApiError(error, GONE)) pauseMs = PAUSE_MS;
      }
      await sleep(pauseMs, undefined, { signal }).catch(() => undefined);
    }
  }

  /** Returns the resource version from which the next watch resumes. */
  async #watch(from: string, signal: AbortSignal): Promise<string> {
    const { api, path, labelSelector, fieldSelector, onChange, watchMs = WATCH_MS } = this.#options;
    const timeoutSeconds = Math.ceil(watchMs / 1_000);
    const query = {
      labelSelector,
      ...(fieldSelector && { fieldSelector }),
      watch: true,
      allowWatchBookmarks: true,
      resourceVersion: from,
      timeoutSeconds,
    };
    const pause = sleep(PAUSE_MS); // Avoids a busy loop if a proxy ends each watch immediately.
    let version = from;
    for await (const line of readResponseLines(
      await api.stream(path, { query, idleMs: 1.5 * watchMs, signal }),
    )) {
      const { type, object } = JSON.parse(line.toString()) as WatchEvent;
      if (type === "ERROR") throw new ApiError(object.code, object.message);
      version = object.metadata.resourceVersion ?? version;
      if (type === "BOOKMARK") continue;
      if (type === "DELETED") this.objects.delete(object.metadata.name);
      else this.objects.set(object.metadata.name, object);
      onChange();
    }
    await pause;
    return version;
  }
}

function byName(objects: readonly K8sObject[]): Map<string, K8sObject> {
  return new Map(objects.map((object) => [object.metadata.name, object]));
}
