/**
 * A connection to the NATS servers, with the requests that the log makes. It switches to another server when the current one
 * stops responding. Every request finishes within a few seconds.
 */

import type { Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";

import type {
  JetStreamClient,
  JetStreamManager,
  JetStreamPublishOptions,
  PurgeOpts,
  StoredMsg,
  StreamConfig,
  StreamInfo,
} from "@nats-io/jetstream";
import type { MsgHdrs, NatsConnection } from "@nats-io/transport-node";

import { checkLogin } from "./login-check.ts";
import type { ParsedNatsUrl } from "./server-address.ts";

/**
 * The minimum server version. Older servers delete streams that they cannot read, or acknowledge an entry before it is on
 * disk.
 */
const VERSION_MIN = "2.15.3";
const CONNECT_MS = 1_500;
export const REQUEST_MS = 3_000;
const RECONNECT_MS = 100;
/** A replica that sends nothing for this long is considered unreachable. */
const SILENCE_MS = 500;
/** If this many bytes arrive within `SILENCE_MS`, a large message is still in transit. */
const TRANSIT_BYTES = 64 * 1024;
/** The connection switches to another server after this long without a response. */
const PATIENCE_MS = 3_000;
/**
 * The time without contact after which a replica counts as cut off, in nanoseconds. It is below the 4 s that servers wait
 * before they elect a new leader.
 */
const CUT_OFF_NS = 3e9;
/** Room for the headers that the client adds to a message. */
const HEADER_BYTES = 1_024;
const DEFAULT_PAYLOAD_BYTES = 1_024 * 1_024;

/** The error codes for a message whose expected sequence is wrong. */
export const NATS_WRONG_SEQUENCE_CODES: ReadonlySet<number> = new Set([10_071, 10_164]);
const UNAVAILABLE = 10_008;
const NO_MESSAGE = 404;

export type NatsDriver = Pick<
  typeof import("@nats-io/transport-node"),
  "connect" | "headers" | "credsAuthenticator"
> &
  Pick<typeof import("@nats-io/jetstream"), "jetstream" | "jetstreamManager">;

/** The NATS client has no public way to access its socket. */
type WithSocket = { readonly protocol?: { readonly transport?: { readonly socket?: Socket } } };

export class NatsClient {
  /** The address of this machine. Behind NAT or a load balancer, the server may see a different one. */
  readonly localAddress: string;
  readonly #driver: NatsDriver;
  readonly #nats: NatsConnection;
  readonly #publisher: JetStreamClient;
  readonly #manager: JetStreamManager;
  readonly #address: ParsedNatsUrl;
  /** The error of the last `#checkLogin`, until a server responds. */
  #loginProblem: string | undefined;
  #isCheckingLogin = false;
  /** The time of the last response or server switch. */
  #answeredAt = performance.now();
  /** The last known limit. The client has no server information while it reconnects. */
  #payloadBytesMax: number;

  /**
   * Checks the credentials once, and rejects if no server accepts them. `open` would instead retry forever, because a
   * cluster advertises all of its servers and the client retries those that have already rejected it.
   */
  static async tryLogin(driver: NatsDriver, { connection }: ParsedNatsUrl): Promise<void> {
    await checkLogin(driver.connect, { timeout: CONNECT_MS, ...connection });
  }

  static async open(driver: NatsDriver, address: ParsedNatsUrl): Promise<NatsClient> {
    const nats = await driver.connect({
      ...address.connection,
      name: "holdfast",
      // Use timeouts and pings, because a frozen server still accepts connections and never closes them.
      timeout: address.connection.timeout ?? CONNECT_MS,
      pingInterval: 2_000,
      maxPingOut: 2,
      reconnectTimeWait: RECONNECT_MS,
      maxReconnectAttempts: -1,
      ignoreAuthErrorAbort: true,
      // Disable async stack traces. The client would otherwise capture two per request, which costs more than all of its
      // other work.
      noAsyncTraces: true,
    });
    try {
      if (!address.allowOldServers) requireVersion(nats.info?.version ?? "0");
      const manager = await driver.jetstreamManager(nats, { timeout: REQUEST_MS, checkAPI: false });
      return new NatsClient(driver, nats, manager, address);
    } catch (error) {
      await nats.close();
      throw error;
    }
  }

  private constructor(
    driver: NatsDriver,
    nats: NatsConnection,
    manager: JetStreamManager,
    address: ParsedNatsUrl,
  ) {
    this.#address = address;
    this.#driver = driver;
    this.#nats = nats;
    this.#payloadBytesMax = nats.info?.max_payload ?? DEFAULT_PAYLOAD_BYTES;
    this.localAddress = (nats as WithSocket).protocol?.transport?.socket?.localAddress ?? "127.0.0.1";
    this.#manager = manager;
    this.#publisher = driver.jetstream(nats, { timeout: REQUEST_MS });
  }

  /** The maximum payload of one message, in bytes. */
  get messageBytesMax(): number {
    this.#payloadBytesMax = this.#nats.info?.max_payload ?? this.#payloadBytesMax;
    return this.#payloadBytesMax - HEADER_BYTES;
  }

  header(name: string, value: string): MsgHdrs {
    const headers = this.#driver.headers();
    headers.set(name, value);
    return headers;
  }

  /** Stores a message, and returns its sequence. */
  async publish(
    subject: string,
    bytes: Uint8Array,
    options: Partial<JetStreamPublishOptions>,
  ): Promise<number> {
    return (await this.#request(() => this.#publisher.publish(subject, bytes, options))).seq;
  }

  create(configuration: Partial<StreamConfig> & Pick<StreamConfig, "name">): Promise<StreamInfo> {
    return this.#request(() => this.#manager.streams.add(configuration));
  }

  /**
   * Returns the stream info from the stream's leader. If `filter` is given, it includes the message counts of the matching
   * subjects.
   */
  info(stream: string, filter?: string): Promise<StreamInfo> {
    return this.#request(async () => {
      const info = await this.#manager.streams.info(
        stream,
        filter === undefined ? undefined : { subjects_filter: filter },
      );
      // Reject a response from a leader that has lost its majority. A partitioned leader keeps responding for minutes after
      // the other servers have elected a new one, and its data is stale.
      const others = info.cluster?.replicas ?? [];
      const inReach = others.filter(({ active }) => active < CUT_OFF_NS).length;
      if (2 * (inReach + 1) <= others.length + 1 && others.length > 0)
        throw new Error("The NATS server cannot reach a majority of its cluster");
      return info;
    });
  }

  /** Returns the names of the streams that have a matching subject. */
  streamsWith(subject: string): Promise<readonly string[]> {
    return this.#request(async () => {
      const names: string[] = [];
      for await (const name of this.#manager.streams.names(subject)) names.push(name);
      return names;
    });
  }

  async purge(stream: string, what: PurgeOpts): Promise<void> {
    await this.#request(() => this.#manager.streams.purge(stream, what));
  }

  /** Returns the oldest message with this subject, from the stream's leader. */
  async oldest(stream: string, subject: string): Promise<StoredMsg | undefined> {
    // The leader supports this query too, although the client's types omit it.
    const query = { seq: 1, next_by_subj: subject };
    return (await this.#request(() => this.#manager.streams.getMessage(stream, query))) ?? undefined;
  }

  /** Asks the stream's leader to step down. */
  async dismissLeader(stream: string): Promise<void> {
    const subject = `$JS.API.STREAM.LEADER.STEPDOWN.${stream}`;
    await this.#request(() => this.#nats.request(subject, "", { timeout: REQUEST_MS }));
  }

  /** Returns the newest message with this subject, from any replica of the stream. */
  async newest(stream: string, subject: string): Promise<StoredMsg | undefined> {
    return (
      (await this.#request(() => this.#manager.direct.getMessage(stream, { last_by_subj: subject }))) ??
      undefined
    );
  }

  /**
   * Returns messages starting at this sequence, from any replica. If the replica stops responding, returns those received so
   * far.
   */
  async messages(
    stream: string,
    seq: number,
    batch: number,
    bytesMax: number,
  ): Promise<readonly StoredMsg[]> {
    const found: StoredMsg[] = [];
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const received = (): number => (this.#nats as WithSocket).protocol?.transport?.socket?.bytesRead ?? 0;
    let before = received();
    const timer = setTimeout(() => {
      if (received() - before < TRANSIT_BYTES) resolve();
      else timer.refresh();
      before = received();
    }, SILENCE_MS);
    const response = await this.#manager.direct.getBatch(stream, {
      seq,
      batch,
      max_bytes: bytesMax,
      callback: (end, message) => {
        timer.refresh();
        if (end === null) found.push(message);
        else if (end.err === undefined || natsErrorCode(end.err) === NO_MESSAGE) resolve();
        else reject(end.err);
      },
    });
    try {
      await promise;
    } finally {
      clearTimeout(timer);
      response.stop();
    }
    return found;
  }

  async #request<Answer>(request: () => Promise<Answer>): Promise<Answer> {
    try {
      const response = await request();
      this.#answeredAt = performance.now();
      this.#loginProblem = undefined;
      return response;
    } catch (error) {
      const code = natsErrorCode(error);
      const now = performance.now();
      // The client reconnects in the background, so a failed handshake appears only as a request without a response.
      if (code === undefined) this.#annotateError(error);
      else this.#loginProblem = undefined;
      // A partitioned server also rejects entries, so a rejection does not count as a healthy response.
      if (code !== undefined && NATS_WRONG_SEQUENCE_CODES.has(code)) throw error;
      if (code !== undefined && code !== UNAVAILABLE) this.#answeredAt = now;
      else if (now - this.#answeredAt > PATIENCE_MS) {
        this.#answeredAt = now;
        if (code === undefined) void this.#checkLogin();
        await this.#nats.reconnect().catch(() => undefined);
        // Anything sent while the old connection is closing is lost.
        await sleep(RECONNECT_MS);
      }
      throw error;
    }
  }

  #annotateError(error: unknown): void {
    const problem = this.#loginProblem;
    if (problem !== undefined && error instanceof Error && !error.message.includes(problem))
      error.message += `. A new connection failed: ${problem}`;
    else this.#address.login.annotateError(error);
  }

  /** The client does not report why a reconnection fails, so a separate connection finds the cause. Never rejects. */
  async #checkLogin(): Promise<void> {
    if (this.#isCheckingLogin || this.#nats.isClosed()) return;
    this.#isCheckingLogin = true;
    try {
      await NatsClient.tryLogin(this.#driver, this.#address);
      this.#loginProblem = undefined;
    } catch (error) {
      // The client wraps the errors of TLS.
      const { cause } = error as Error;
      const reason = (cause instanceof Error && cause.message !== "" ? cause : error) as Error;
      this.#address.login.annotateError(reason);
      this.#loginProblem = reason.message;
    } finally {
      this.#isCheckingLogin = false;
    }
  }

  close(): Promise<void> {
    return this.#nats.close();
  }
}

/** Returns the code of a server's error response, or undefined if the server did not respond. */
export function natsErrorCode(error: unknown): number | undefined {
  const { code } = error as { readonly code?: unknown };
  return typeof code === "number" ? code : undefined;
}

function requireVersion(version: string): void {
  const [found = [], desired = []] = [version, VERSION_MIN].map((text) => text.split(/\D/, 3).map(Number));
  const differing = desired.findIndex((part, index) => part !== found[index]);
  if (differing < 0 || (found[differing] ?? 0) > (desired[differing] ?? 0)) return;
  throw new Error(
    `NATS server version ${version} can lose log entries. Upgrade all servers to ${VERSION_MIN} or later. ` +
      "For testing, add ?allow-old-servers to the URL",
  );
}
