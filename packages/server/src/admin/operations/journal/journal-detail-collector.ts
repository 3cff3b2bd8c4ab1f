/** Collects facts about an invocation's whole journal for the detail view, which shows only the first entries. */

import type { JournalEntry } from "@holdfast/engine";
import {
  type FailureInfo,
  type InvocationDetail,
  isCommandType,
  MessageType,
  tryDecodeEntry,
} from "@holdfast/protocol";

import { DETAILED_LENGTH_MAX, truncatePairs, truncateForList } from "../../../base/index.ts";
import { calleeText } from "./journal-view.ts";

const CALLEES_MAX = 10_000;

type Callee = InvocationDetail["callees"][number];

export class JournalDetailCollector {
  /** Journal positions by command index, for the commands that a failure refers to. */
  readonly #related = new Map<number, number | undefined>();
  /** Calls, keyed by the id of the completion that carries the callee's id. */
  readonly #calls = new Map<number, Omit<Callee, "id">>();
  readonly #callees: Callee[] = [];
  #headers: InvocationDetail["headers"];
  #callCount = 0;
  #commands = 0;
  #length = 0;

  /** `failures` are the failures that will be passed to `placed`. */
  constructor(failures: ReadonlyArray<FailureInfo | undefined>) {
    for (const failure of failures)
      if (failure?.relatedEntry !== undefined) this.#related.set(failure.relatedEntry.index, undefined);
  }

  readonly see = (entry: JournalEntry, index: number): void => {
    const { type } = entry;
    this.#length = index + 1;
    if (isCommandType(type)) {
      if (this.#related.has(this.#commands)) this.#related.set(this.#commands, index);
      this.#commands += 1;
    }
    const isCall = type === MessageType.Call || type === MessageType.OneWayCall;
    if (isCall) this.#callCount += 1;
    const isCallee = type === MessageType.CallInvocationIdCompletion && this.#calls.size > 0;
    if (!isCallee && !(isCall && this.#callCount <= CALLEES_MAX) && type !== MessageType.Input) return;
    const message = tryDecodeEntry(entry);
    if (message === undefined) return;
    if (message.type === MessageType.Input)
      this.#headers = truncatePairs(message.headers, DETAILED_LENGTH_MAX).pairs;
    else if ("invocationIdCompletionId" in message) {
      const target = truncateForList(message.name ?? calleeText(message));
      this.#calls.set(message.invocationIdCompletionId, { target, entryIndex: index });
    } else if (
      message.type === MessageType.CallInvocationIdCompletion &&
      message.result.kind === "invocation-id"
    ) {
      const call = this.#calls.get(message.completionId);
      if (call !== undefined) this.#callees.push({ id: message.result.id, ...call });
      this.#calls.delete(message.completionId);
    }
  };

  get found(): Pick<InvocationDetail, "callees" | "calleeCount" | "headers"> {
    return {
      callees: this.#callees,
      ...(this.#callCount > CALLEES_MAX ? { calleeCount: this.#callCount } : {}),
      ...(this.#headers === undefined ? {} : { headers: this.#headers }),
    };
  }

  /** Adds the journal position of the related entry to a failure. */
  placed(failure: FailureInfo): FailureInfo {
    const { relatedEntry } = failure;
    if (relatedEntry === undefined || this.#length === 0) return failure;
    const entryIndex = this.#related.get(relatedEntry.index) ?? this.#length;
    return { ...failure, relatedEntry: { ...relatedEntry, entryIndex } };
  }
}
