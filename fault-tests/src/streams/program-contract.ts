/** The events, handlers and records that the stream experiments share with their handler program. */
import type { HandlerRef } from "@holdfast/protocol";
import { event, type EventDefinition } from "@holdfast/sdk";

/** The payload of an event is its label, which is unique in a run. `tick` has the key of a conversation. */
export const tick: EventDefinition<string> = event<string>("tick");
/** Accompanies every `tick`. Its key is its label, so each one starts a workflow. */
export const opened: EventDefinition<string> = event<string>("opened");
/** The label of the last `tick` of a key. It ends the waiters. */
export const LAST_LABEL = "last";

/** The parts of a turn's output, in order. `left` and `right` run concurrently. `doomed` always fails. */
export type OutputPart = "open" | "left" | "right" | "doomed" | "final" | "close";

/** `execution` is a random ID that a step chooses each time it runs. It is empty for a write from the handler. */
export type Item = {
  readonly turn: string;
  readonly part: OutputPart;
  readonly execution: string;
  readonly index: number;
};

/** The result of a turn: the executions that its steps returned, and the history that it read. */
export type TurnResult = { readonly executions: readonly string[]; readonly history: readonly string[] };

export type WaiterInput = { readonly key: string; readonly hasTimeout: boolean };

type Refs = {
  readonly turn: HandlerRef<[key: string, turn: string], TurnResult>;
  readonly history: HandlerRef<[key: string], string[]>;
  readonly inbox: HandlerRef<[key: string], string[]>;
  readonly collect: HandlerRef<[input: WaiterInput], string[]>;
};

export const REFS = {
  turn: { service: "chat", handler: "turn", kind: "exclusive" },
  history: { service: "chat", handler: "history", kind: "exclusive" },
  inbox: { service: "inbox", handler: "labels", kind: "exclusive" },
  collect: { service: "waiter", handler: "collect", kind: "plain" },
} as Refs;

export type Subscriber = "plain" | "object" | "batch" | "workflow";

/** A line of the ledger file, which is independent of the server and survives a kill of the handlers. */
export type LedgerLine =
  /** An execution of a step has written all of its items and is about to return. */
  | { readonly kind: "wrote"; readonly execution: string; readonly items: readonly Item[] }
  /** A subscriber has received events. A replay repeats the `receipt`, and a second delivery has a new one. */
  | {
      readonly kind: "received";
      readonly subscriber: Subscriber;
      readonly key: string;
      readonly receipt: string;
      readonly labels: readonly string[];
    };

/** Every turn writes to the stream of its conversation, and to a stream that all conversations of the cycle share. */
export function streamsOf(key: string): readonly [own: string, shared: string] {
  return [key, key.slice(0, key.indexOf("-"))];
}

export function historyOf(turn: string): readonly [question: string, answer: string] {
  return [`${turn} question`, `${turn} answer`];
}

/** A turn sends the first event once without an ID, and the second one twice with the same ID. */
export function labelsOf(turn: string): readonly [withoutId: string, withId: string] {
  return [`${turn}-a`, `${turn}-b`];
}
