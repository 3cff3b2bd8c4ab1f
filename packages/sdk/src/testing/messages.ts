/** Engine messages for tests. */
import {
  encodeValue,
  MessageType,
  type JournalMessage,
  type Notification,
  type StartMessage,
} from "@holdfast/protocol";

export const INVOCATION_ID = "inv_1foAirY4KKzi4tTP0Tg6aeuiRBSQFCQt9k";
export const INPUT: JournalMessage = { type: MessageType.Input, headers: [], value: encodeValue(undefined) };
export const CANCEL: Notification = { type: MessageType.Signal, index: 1, result: { kind: "void" } };

/** Creates a named signal or, if `name` is a number, the outcome of an awakeable. */
export function signal(name: string | number, value?: unknown, more: { toNewest?: true } = {}): Notification {
  const result = { kind: "value", value: encodeValue(value) } as const;
  return {
    type: MessageType.Signal,
    result,
    ...(typeof name === "number" ? { index: name } : { signalName: name }),
    ...more,
  };
}

/** Creates the Start message for a first attempt of tested/run, whose journal contains only its input. */
export function startMessage(change: Partial<StartMessage> = {}): StartMessage {
  return {
    type: MessageType.Start,
    invocationId: INVOCATION_ID,
    knownEntries: 1,
    state: [],
    partialState: false,
    key: "",
    retryCount: 0,
    sinceLastEntryMs: 0,
    randomSeed: 7n,
    service: "tested",
    handler: "run",
    attempt: 1,
    stepFailures: [],
    recordedOn: "",
    deployment: "dp_1",
    ...change,
  };
}
