/** The transport for handlers that run in the engine's own process. It passes message objects directly, without a socket. */

import type { JournalEntry, StateSnapshot } from "@holdfast/engine";
import {
  decodeMessage,
  encodeMessage,
  type FetchedStateMessage,
  MessageType,
  NO_NEW_SEEDS_MESSAGE,
  NO_FETCHED_READS_MESSAGE,
  NO_OMITTED_RESULTS_MESSAGE,
  NO_STRICT_CANCEL_ERROR,
  type EngineMessage,
  type HandlerEndpoint,
  type SdkMessage,
  type SdkSessionPort,
  type StartMessage,
} from "@holdfast/protocol";

import { withWholeState } from "./state-delivery.ts";
import { StateServer } from "./state-server.ts";
import {
  failedSession,
  type RestateAttemptInfo,
  runAck,
  type SdkSession,
  type SessionListener,
  type DeploymentLink,
} from "./transport.ts";

export class InProcessTransport implements DeploymentLink {
  readonly #endpoint: HandlerEndpoint;
  readonly #messageBytesMax: number;
  readonly isReachable = true;
  readonly streamsJournal = true;
  readonly servesState = true;

  constructor(endpoint: HandlerEndpoint, messageBytesMax: number) {
    this.#endpoint = endpoint;
    this.#messageBytesMax = messageBytesMax;
  }

  /** Does nothing, because messages are delivered immediately. */
  send(): void {}

  open(
    start: StartMessage,
    journal: readonly JournalEntry[],
    listener: SessionListener,
    _restate?: RestateAttemptInfo,
    snapshot?: StateSnapshot,
  ): SdkSession {
    // The services may come from an older copy of the package.
    if (start.isStrict === true && this.#endpoint.manifest.takesFailures !== true)
      return failedSession(listener, "protocol-violation", NO_STRICT_CANCEL_ERROR.message);
    if (start.newSeeds !== undefined && this.#endpoint.manifest.takesNewSeeds !== true)
      return failedSession(listener, "protocol-violation", NO_NEW_SEEDS_MESSAGE);
    // Every SDK that takes new seeds also replays omitted results.
    if (start.hasOmittedResults === true && this.#endpoint.manifest.takesNewSeeds !== true)
      return failedSession(listener, "protocol-violation", NO_OMITTED_RESULTS_MESSAGE);
    if (start.hasFetchedReads === true && this.#endpoint.fetchesState !== true)
      return failedSession(listener, "protocol-violation", NO_FETCHED_READS_MESSAGE);
    let isOver = false;
    const failTooLarge = (reason: string): void => {
      if (isOver) return;
      isOver = true;
      sdk.abort("message too large");
      receiver.onLost("message-too-large", reason, true);
    };
    // The response is deferred, because the SDK is the caller and must not be reentered.
    const send = (message: FetchedStateMessage): void => queueMicrotask(() => sdk.receive(message));
    const stateServer =
      snapshot !== undefined && this.#endpoint.fetchesState === true
        ? new StateServer(snapshot, listener, { messageBytesMax: this.#messageBytesMax, send, failTooLarge })
        : undefined;
    const receiver = stateServer ?? listener;
    const sent: StartMessage =
      stateServer === undefined ? withWholeState(start, snapshot) : { ...start, servesState: true };
    const sdk: SdkSessionPort = this.#endpoint.open(sent, {
      receive: (message) => {
        if (isOver) return;
        const body = encodeMessage(message);
        if (body.length > this.#messageBytesMax) {
          const reason = `A message of ${body.length} bytes exceeds the limit session.messageBytesMax (${this.#messageBytesMax})`;
          return failTooLarge(reason);
        }
        // Decode the encoded message instead of passing on the original object, which may differ from its encoding. The
        // state machine must see exactly what a replay will read from the log.
        receiver.onMessage(decodeMessage(message.type, body) as SdkMessage, body);
      },
      closed: (reason) => {
        if (isOver) return;
        isOver = true;
        receiver.onLost("connection-lost", reason, true);
      },
    });
    for (const entry of journal) sdk.receive(decode(entry));
    return {
      deliver: (entry) => sdk.receive(decode(entry)),
      ackRun: (completionId, _, links) => sdk.receive(runAck(completionId, links)),
      requestSuspend: (drains) =>
        sdk.receive({ type: MessageType.SuspendRequest, ...(drains === true ? { drains } : {}) }),
      suspendEarly: (early) => sdk.receive({ type: MessageType.SuspendRequest, early }),
      requestAwaited: () => {
        sdk.receive({ type: MessageType.AwaitingRequest });
        return !isOver;
      },
      abort: (reason) => {
        isOver = true;
        sdk.abort(reason);
      },
      consumed: (bytes) => stateServer?.consumed(bytes),
    };
  }

  close(): void {}
}

function decode(entry: JournalEntry): EngineMessage {
  return decodeMessage(entry.type, entry.body) as EngineMessage;
}
