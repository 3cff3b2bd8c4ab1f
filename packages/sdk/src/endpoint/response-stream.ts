/** The response to one attempt. It streams the messages that the handler sends. */
import {
  ABORT_REASON_CONNECTION_LOST,
  FrameWriter,
  MessageType,
  type EngineSessionPort,
  type EngineMessage,
  type SdkSessionPort,
  type SdkMessage,
  isFinalAttemptMessage,
} from "@holdfast/protocol";

import type { Environment } from "../replay/environment.ts";
import { messageTooLargeError } from "../replay/error-conversion.ts";
import { SilenceDetector } from "./silence-detector.ts";

/** The session number. It is constant, because each request carries exactly one session. */
const SESSION = 1;
/** Pings keep the response open. Proxies commonly close an idle response after a minute, and Bun does so after ten seconds. */
const PING_INTERVAL_MS = 5_000;

export interface StreamedAttemptOptions {
  readonly environment: Environment;
  readonly journal: readonly EngineMessage[];
  readonly open: (engine: EngineSessionPort) => SdkSessionPort;
}

type Chunk = Uint8Array<ArrayBuffer>;

/** Runs the attempt until it ends, or until the handler waits for a result that is not in the journal. */
export function attemptResponseStream(attempt: StreamedAttemptOptions): ReadableStream<Chunk> {
  return new ReadableStream(new AttemptResponse(attempt));
}

class AttemptResponse implements UnderlyingDefaultSource<Chunk>, EngineSessionPort {
  readonly #attempt: StreamedAttemptOptions;
  readonly #writer = new FrameWriter();
  readonly #silence: SilenceDetector;
  #controller: ReadableStreamDefaultController<Chunk> | undefined;
  #session: SdkSessionPort | undefined;
  #isFlushScheduled = false;
  #isOver = false;
  #stopPinging: () => void = () => {};

  constructor(attempt: StreamedAttemptOptions) {
    this.#attempt = attempt;
    this.#silence = new SilenceDetector(attempt.environment.elapsed);
  }

  wasSilent(): boolean {
    return this.#silence.wasSilent();
  }

  start(controller: ReadableStreamDefaultController<Chunk>): void {
    this.#controller = controller;
    const { journal, open } = this.#attempt;
    this.#pingLater();
    const session = open(this);
    this.#session = session;
    for (const message of journal) session.receive(message);
    // The engine sends nothing more, so the handler can only continue in the next attempt.
    session.receive({ type: MessageType.SuspendRequest });
  }

  /** Called when the engine closes the request. */
  cancel(): void {
    if (this.#isOver) return;
    this.#end();
    this.#session?.abort(this.wasSilent() ? ABORT_REASON_CONNECTION_LOST : "the engine closed the request");
  }

  receive(message: SdkMessage): void {
    if (this.#isOver) return;
    try {
      this.#writer.appendMessage(SESSION, message);
    } catch (error) {
      this.#writer.appendMessage(SESSION, messageTooLargeError(error, message));
      this.closed();
      this.#session?.abort("a message was too large");
      return;
    }
    if (isFinalAttemptMessage(message)) this.closed();
    else this.#flushSoon();
  }

  closed(): void {
    if (this.#isOver) return;
    this.#end();
    this.#flush();
    this.#controller?.close();
  }

  #end(): void {
    this.#isOver = true;
    this.#stopPinging();
  }

  /**
   * Delays the flush, because the attempt may end the next time the handler is idle. The delay lets the attempt's final
   * messages be sent and recorded together.
   */
  #flushSoon(): void {
    if (this.#isFlushScheduled) return;
    this.#isFlushScheduled = true;
    const { turns } = this.#attempt.environment;
    turns.whenQuiet(() =>
      turns.whenQuiet(() => {
        this.#isFlushScheduled = false;
        if (!this.#isOver) this.#flush();
      }),
    );
  }

  #flush(): void {
    if (this.#writer.length > 0) this.#controller?.enqueue(this.#writer.take() as Chunk);
  }

  #pingLater(): void {
    this.#stopPinging = this.#attempt.environment.timers.set(PING_INTERVAL_MS, () => {
      this.#silence.recordPing();
      this.#writer.appendPing();
      this.#flush();
      this.#pingLater();
    });
  }
}
