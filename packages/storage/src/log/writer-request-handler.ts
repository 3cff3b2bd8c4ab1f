import { systemErrorCode } from "./disk.ts";
import { mergeFrameGroups, frameGroupBytes, type LogFrameGroup } from "./frame-group.ts";
import type { ReadableSegment } from "./log-reader.ts";
import type { LogWriter } from "./log-writer.ts";
import { LogCorruptError, LogFailedError, LogVersionError, type LogCorruptionReport } from "./log.ts";
import type { LogOpenReport } from "./open-log-directory.ts";

export type LogWriterRequest =
  | { readonly kind: "append"; readonly group: LogFrameGroup }
  | { readonly kind: "trim"; readonly upTo: number }
  | { readonly kind: "seal" }
  /** This request gets no reply. */
  | { readonly kind: "make-room" }
  | { readonly kind: "close" };

export type LogWriterReply =
  | {
      readonly kind: "opened";
      readonly epoch: number;
      readonly tail: number;
      readonly segments: readonly ReadableSegment[];
      readonly report: LogOpenReport;
    }
  | {
      readonly kind: "appended";
      /** The number of append requests that this reply covers, oldest first. */
      readonly groups: number;
      /** "ok" means that all of those appends are durable, and "full" means that none was stored. */
      readonly outcome: "ok" | "full";
      /** The current segments, if they have changed. */
      readonly segments: readonly ReadableSegment[] | undefined;
    }
  | {
      readonly kind: "trimmed";
      readonly segments: readonly ReadableSegment[];
      /** The reason that some segments could not be removed. */
      readonly failure: SerializedLogWriterError | undefined;
    }
  | { readonly kind: "sealed" }
  /** The idle log has replaced its segment. This is not a reply to a request. */
  | { readonly kind: "shrunk"; readonly segments: readonly ReadableSegment[] }
  | { readonly kind: "failed"; readonly failure: SerializedLogWriterError };

/** An error as plain fields, because errors lose their class when they are sent between threads. */
export type SerializedLogWriterError = {
  readonly name: string;
  readonly message: string;
  /** The system error code, such as "EIO". */
  readonly code: string | undefined;
  readonly report: LogCorruptionReport | undefined;
};

/** The maximum size of merged groups, so that one write stays bounded when many batches are waiting. */
const MERGED_BYTES_MAX = 8 * 1024 * 1024;

export class LogWriterRequestHandler {
  readonly #writer: LogWriter;
  readonly #reply: (reply: LogWriterReply) => void;
  #knownSegments: readonly ReadableSegment[];

  constructor(writer: LogWriter, reply: (reply: LogWriterReply) => void) {
    this.#writer = writer;
    this.#reply = reply;
    this.#knownSegments = writer.segments;
    const { epoch, tail, segments, report } = writer;
    reply({ kind: "opened", epoch, tail, segments, report });
  }

  /** Handles all requests that have arrived. Consecutive appends become one write and one sync. */
  handle(requests: readonly LogWriterRequest[]): void {
    for (let index = 0; index < requests.length;) {
      const groups = appendsFrom(requests, index);
      const request = requests[index];
      this.#guard(() => {
        if (groups.length > 0) this.#append(groups);
        else if (request !== undefined) this.#handleOther(request);
      });
      index += Math.max(1, groups.length);
    }
  }

  /** Prepares part of the next segment. Returns true if there is more to prepare. */
  prepare(): boolean {
    return this.#guard(() => this.#writer.prepare()) === true;
  }

  seal(): void {
    this.#guard(() => this.#writer.seal());
  }

  shrink(): void {
    this.#guard(() => this.#writer.shrink());
    if (this.#writer.segments === this.#knownSegments) return;
    this.#knownSegments = this.#writer.segments;
    this.#reply({ kind: "shrunk", segments: this.#knownSegments });
  }

  #append(groups: readonly LogFrameGroup[]): void {
    const group = mergeFrameGroups(groups);
    // Reject appends that were in flight when an earlier one found the disk full.
    const isNext = group.firstPosition === this.#writer.tail + 1;
    const outcome = isNext ? this.#writer.append(group) : "full";
    const { segments } = this.#writer;
    const changed = segments !== this.#knownSegments;
    this.#knownSegments = segments;
    this.#reply({
      kind: "appended",
      groups: groups.length,
      outcome,
      segments: changed ? segments : undefined,
    });
  }

  #handleOther(request: LogWriterRequest): void {
    switch (request.kind) {
      case "trim":
        this.#trim(request.upTo);
        return;
      case "seal":
        this.#writer.seal();
        this.#reply({ kind: "sealed" });
        return;
      case "make-room":
        this.#writer.reclaimSpace();
        return;
      case "close":
        this.#writer.close();
        return;
      case "append":
        throw new Error("Cannot handle an append outside of a group");
    }
  }

  #trim(upTo: number): void {
    let failure: SerializedLogWriterError | undefined;
    try {
      this.#writer.trim(upTo);
    } catch (error) {
      if (error instanceof LogFailedError) throw error;
      failure = serializeWriterError(error);
    }
    this.#knownSegments = this.#writer.segments;
    this.#reply({ kind: "trimmed", segments: this.#knownSegments, failure });
  }

  /** Runs `step` and reports any failure. A failed writer rejects all requests, so the rest of the queue fails too. */
  #guard<T>(step: () => T): T | undefined {
    try {
      return step();
    } catch (error) {
      this.#reply({ kind: "failed", failure: serializeWriterError(error) });
      return undefined;
    }
  }
}

/** Returns the longest run of appends with consecutive positions that starts at `index`. */
function appendsFrom(requests: readonly LogWriterRequest[], index: number): LogFrameGroup[] {
  const groups: LogFrameGroup[] = [];
  let bytes = 0;
  let nextPosition: number | undefined;
  for (let at = index; at < requests.length; at++) {
    const request = requests[at];
    if (request?.kind !== "append") break;
    const { group } = request;
    bytes += frameGroupBytes(group.payloadBytes);
    if (nextPosition !== undefined && (group.firstPosition !== nextPosition || bytes > MERGED_BYTES_MAX))
      break;
    groups.push(group);
    nextPosition = group.firstPosition + group.payloadBytes.length;
  }
  return groups;
}

export function serializeWriterError(error: unknown): SerializedLogWriterError {
  const { name, message } = error instanceof Error ? error : new Error(String(error));
  const report = error instanceof LogCorruptError ? error.report : undefined;
  return { name, message, code: systemErrorCode(error), report };
}

export function deserializeWriterError(failure: SerializedLogWriterError): Error {
  const { name, message, code, report } = failure;
  if (report !== undefined) return new LogCorruptError(message, report);
  if (name === "LogVersionError") return new LogVersionError(message);
  if (name === "LogFailedError") return new LogFailedError(message);
  return Object.assign(new Error(message), code === undefined ? {} : { code });
}
