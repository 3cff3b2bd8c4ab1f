/** Copies the output of a build's pods to its log. Every line is written once, however often Slipway reattaches. */

import { createHash } from "node:crypto";
import { existsSync, readFileSync, renameSync, statSync, truncateSync, writeFileSync } from "node:fs";

import { BUILD_LIMITS } from "../builders/build-limits.ts";
import { BuildLog, LineSplitter } from "../builders/build-log.ts";
import { tryParseJsonBytes } from "../images/manifests.ts";
import type { LogArchive } from "../model/interfaces/log-archive.ts";
import type { K8sApiClient } from "../runtimes/kubernetes/cluster-api.ts";
import type { K8sObject } from "../runtimes/kubernetes/resource-kinds.ts";
import { buildContainerState } from "./job-outcome.ts";
import { BUILD_CONTAINERS } from "./job-protocol.ts";

/** A silent stream is reopened after this time, because it is indistinguishable from a lost connection. */
const IDLE_MS = 60_000;
const TIMESTAMP = /^(\d{4}-\d\d-\d\dT\S+) /;
/** A pod truncates its own output. This higher limit leaves room for the final lines and for a retry. */
const BYTES_MAX = 3 * BUILD_LIMITS.logBytes;

type Positions = Pick<LogArchive, "position" | "setPosition">;

export class BuildJobLog implements Disposable {
  readonly #path: string;
  readonly #positions: Positions;
  readonly #log: BuildLog;
  /** The containers whose output has been copied to its end. */
  readonly #complete = new Set<string>();

  constructor(path: string, archive: Positions | undefined, onLine: (line: string) => void) {
    this.#path = path;
    this.#positions = archive ?? openPositionsFile(path);
    this.#log = new BuildLog({ path, bytesMax: BYTES_MAX, onLine });
  }

  /** Writes one of Slipway's own lines, unless the log already has it. */
  async note(line: string): Promise<void> {
    const writer = createHash("sha256").update(line).digest("base64url");
    if ((await this.#positions.position(this.#path, writer)) !== undefined) return;
    this.#log.write([line]);
    this.#positions.setPosition(this.#path, writer, "written");
  }

  /** Copies the output of the containers that have started, and follows the running one. Calls must not overlap. */
  async copy(
    api: Pick<K8sApiClient, "stream">,
    podPath: string,
    pod: K8sObject,
    signal: AbortSignal,
  ): Promise<void> {
    for (const container of BUILD_CONTAINERS) {
      const writer = `${pod.metadata.uid}-${container}`;
      const { running, terminated } = buildContainerState(pod, container);
      if ((running ?? terminated) === undefined || this.#complete.has(writer)) continue;
      const position = (await this.#positions.position(this.#path, writer)) ?? "";
      const [sinceTime = "", count = 0] = position.split(" ");
      const query = {
        container,
        follow: terminated === undefined,
        timestamps: true,
        ...(sinceTime !== "" && { sinceTime }),
      };
      const response = await api.stream(`${podPath}/log`, { query, idleMs: IDLE_MS, signal });
      await this.#append(writer, response.setEncoding("utf8"), sinceTime, Number(count));
      if (terminated !== undefined) this.#complete.add(writer);
    }
  }

  /** A position is a timestamp and the number of lines with that timestamp. The stream can start up to a second earlier. */
  async #append(
    writer: string,
    output: AsyncIterable<string>,
    sinceTime: string,
    sinceCount: number,
  ): Promise<void> {
    const splitter = new LineSplitter();
    let [time, count, isNew] = ["", 0, false];
    for await (const chunk of output) {
      const lines: string[] = [];
      for (const line of splitter.push(chunk)) {
        const stamp = TIMESTAMP.exec(line)?.[1];
        if (stamp === undefined) continue;
        [time, count] = [stamp, stamp === time ? count + 1 : 1];
        isNew ||= time > sinceTime || (time === sinceTime && count > sinceCount);
        if (isNew) lines.push(line.slice(stamp.length + 1));
      }
      if (lines.length === 0) continue;
      this.#log.write(lines);
      this.#positions.setPosition(this.#path, writer, `${time} ${count}`);
    }
  }

  [Symbol.dispose](): void {
    this.#log.end();
  }
}

/**
 * Keeps the positions in a file, with the size of the log. If the process dies between a write and its position, the next one
 * removes those lines and copies them again.
 */
function openPositionsFile(log: string): Positions {
  const file = `${log}.positions`;
  const logBytes = (): number => statSync(log, { throwIfNoEntry: false })?.size ?? 0;
  const saved = existsSync(file) ? tryParseJsonBytes(readFileSync(file)) : undefined;
  const { bytes = Infinity, positions = {} } = (saved ?? {}) as {
    bytes?: number;
    positions?: Record<string, string>;
  };
  if (logBytes() > bytes) truncateSync(log, bytes);
  return {
    position: (_, writer) => Promise.resolve(positions[writer]),
    setPosition(_, writer, position) {
      positions[writer] = position;
      writeFileSync(`${file}.new`, JSON.stringify({ bytes: logBytes(), positions }));
      renameSync(`${file}.new`, file);
    },
  };
}
