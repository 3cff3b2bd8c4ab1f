/**
 * The last place at which a leader that was replaced can keep a message from handlers that cannot know who leads. Told late that a step is
 * recorded, they would run the next one, which the new leader may have recorded long ago. A message waits in two places after the engine
 * has let it go:
 * - in Node, until the end of the turn. If the process stands still meanwhile, it is held here until the server is known to lead.
 * - in the operating system, while the machine is cut off from the network. The connection is reset before another server can take over,
 *   which drops the message. Only Linux says whether there is one.
 */

import { readFile } from "node:fs/promises";
import type { Socket } from "node:net";
import { Duplex } from "node:stream";

import type { Clock } from "../../base/clock.ts";
import type { WhenLeading } from "../wire.ts";

/** Two looks fit between the moment from which the lead is in doubt and the earliest takeover, ms. */
const LOOK_MS = 100;
/** Of a frame of HTTP/2: three bytes of length, then its type. */
const FRAME_HEAD_BYTES = 9;
const DATA_FRAME = 0;

export type LeadingSocketOptions = {
  readonly clock: Clock;
  readonly whenLeading: WhenLeading;
  /** Carries HTTP/2. It is `tcp`, or TLS on top of that. */
  readonly socket: Socket;
  readonly tcp: Socket;
};

/** What a session of HTTP/2 uses in place of the socket. */
export function leadingSocket(options: LeadingSocketOptions): Duplex {
  const { socket, whenLeading } = options;
  const onMessage = watchUnsent(options);
  const outer = new Duplex({
    read: () => void socket.resume(),
    writev: (pieces, done) => {
      const frames = Buffer.concat(pieces.map(({ chunk }) => chunk as Buffer));
      const write = (): void => void socket.write(frames, done);
      // Pings keep the connection, and steps that run, while the log is away.
      if (!hasMessage(frames)) return write();
      onMessage();
      return whenLeading(write);
    },
    final: (done) => void socket.end(done),
    destroy: (error, done) => {
      socket.destroy();
      done(error);
    },
  });
  socket.on("data", (data) => outer.push(data) || socket.pause());
  socket.on("end", () => outer.push(null));
  socket.on("error", (error) => outer.destroy(error));
  // What has come before an orderly end is read first.
  socket.on("close", () => (socket.readableEnded && outer.readableLength > 0) || outer.destroy());
  outer.on("end", () => socket.destroyed && outer.destroy());
  return outer;
}

/** Node writes whole frames. */
function hasMessage(frames: Buffer): boolean {
  for (let at = 0; at + FRAME_HEAD_BYTES <= frames.length; at += FRAME_HEAD_BYTES + frames.readUIntBE(at, 3))
    if (frames[at + 3] === DATA_FRAME) return true;
  return false;
}

/** Resets the connection if bytes stay unsent while the lead is in doubt. Returns what to call for each message. */
function watchUnsent({ clock, whenLeading, tcp }: LeadingSocketOptions): () => void {
  let isWatching = false;
  let isInDoubt = false;
  let stop = (): void => {};
  const look = async (wasUnsent: boolean): Promise<void> => {
    if (!isInDoubt) {
      isInDoubt = true;
      whenLeading(() => (isInDoubt = false));
    }
    const isUnsent = isInDoubt && (await hasUnsent(tcp));
    if (tcp.destroyed) return;
    // Seen once, they may just be on their way.
    if (isInDoubt && isUnsent && wasUnsent) tcp.resetAndDestroy();
    // All has arrived, and no message follows until the doubt is over.
    else if (isInDoubt && !isUnsent) whenLeading(() => lookLater(false));
    else lookLater(isUnsent);
  };
  const lookLater = (wasUnsent: boolean): void => {
    if (!tcp.destroyed) stop = clock.after(LOOK_MS, () => void look(wasUnsent));
  };
  tcp.once("close", () => stop());
  return () => {
    if (!isWatching) lookLater(false);
    isWatching = true;
  };
}

/** Whether the operating system has bytes that the other machine has not confirmed. False if it does not say. */
async function hasUnsent({ localPort = 0, remotePort = 0, remoteFamily }: Socket): Promise<boolean> {
  const table = await readFile(`/proc/net/tcp${remoteFamily === "IPv6" ? "6" : ""}`, "latin1").catch(
    () => "",
  );
  const [local, remote] = [localPort, remotePort].map((port) => port.toString(16).padStart(4, "0"));
  // Both addresses, the state, and the bytes to send.
  return new RegExp(`:${local} \\w+:${remote} \\w\\w (?!0{8})`, "i").test(table);
}
