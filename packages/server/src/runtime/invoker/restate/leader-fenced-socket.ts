/**
 * A socket wrapper that stops a former leader from sending messages to handlers. Handlers cannot know which server is the
 * leader. A late acknowledgement of a step would make a handler run the next step, which the new leader may have recorded
 * long ago.
 *
 * After the engine has sent a message, the message can be delayed in two places:
 * - In Node, until the end of the tick. If the process freezes in the meantime, this socket holds the message until
 *   leadership is confirmed.
 * - In the operating system, while the machine is cut off from the network. This socket drops the message by resetting the
 *   connection before another server can take over. Only Linux reports whether there is unsent data.
 */

import { readFile } from "node:fs/promises";
import type { Socket } from "node:net";
import { Duplex } from "node:stream";

import type { Clock } from "../../../base/index.ts";
import type { RunIfLeader } from "../transport.ts";

/** The polling interval. It allows two checks between the moment leadership becomes uncertain and the earliest takeover. */
const POLL_MS = 100;
/** The size of an HTTP/2 frame header. It starts with three length bytes, followed by the frame type. */
const FRAME_HEAD_BYTES = 9;
const DATA_FRAME = 0;

export type LeaderFencedSocketOptions = {
  readonly clock: Clock;
  readonly whenLeading: RunIfLeader;
  /** The socket that carries HTTP/2: either `tcp` itself or a TLS socket on top of it. */
  readonly socket: Socket;
  readonly tcp: Socket;
};

export function leaderFencedSocket(options: LeaderFencedSocketOptions): Duplex {
  const { socket, whenLeading } = options;
  const onMessage = watchUnsent(options);
  const outer = new Duplex({
    read: () => void socket.resume(),
    writev: (chunks, done) => {
      const frames = Buffer.concat(chunks.map(({ chunk }) => chunk as Buffer));
      const write = (): void => void socket.write(frames, done);
      // Let pings through. They keep the connection and its running steps alive while the log is unavailable.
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
  // After an orderly close, deliver the buffered data before destroying the stream.
  socket.on("close", () => (socket.readableEnded && outer.readableLength > 0) || outer.destroy());
  outer.on("end", () => socket.destroyed && outer.destroy());
  return outer;
}

/** Returns true if `frames` contains a DATA frame. Node always writes whole frames. */
function hasMessage(frames: Buffer): boolean {
  for (let at = 0; at + FRAME_HEAD_BYTES <= frames.length; at += FRAME_HEAD_BYTES + frames.readUIntBE(at, 3))
    if (frames[at + 3] === DATA_FRAME) return true;
  return false;
}

/** Resets the connection if bytes remain unsent while leadership is in doubt. Call the returned function for each message. */
function watchUnsent({ clock, whenLeading, tcp }: LeaderFencedSocketOptions): () => void {
  let isWatching = false;
  let isUnconfirmed = false;
  let stop = (): void => {};
  const check = async (wasUnsent: boolean): Promise<void> => {
    if (!isUnconfirmed) {
      isUnconfirmed = true;
      whenLeading(() => (isUnconfirmed = false));
    }
    const isUnsent = isUnconfirmed && (await hasUnsent(tcp));
    if (tcp.destroyed) return;
    // Require two consecutive checks, because bytes seen only once may just be in transit.
    if (isUnconfirmed && isUnsent && wasUnsent) tcp.resetAndDestroy();
    // Everything has been delivered, and no message is sent until leadership is confirmed.
    else if (isUnconfirmed && !isUnsent) whenLeading(() => checkLater(false));
    else checkLater(isUnsent);
  };
  const checkLater = (wasUnsent: boolean): void => {
    if (!tcp.destroyed) stop = clock.after(POLL_MS, () => void check(wasUnsent));
  };
  tcp.once("close", () => stop());
  return () => {
    if (!isWatching) checkLater(false);
    isWatching = true;
  };
}

/** Returns true if the OS has bytes that the peer has not acknowledged. Returns false if the OS does not report this. */
async function hasUnsent({ localPort = 0, remotePort = 0, remoteFamily }: Socket): Promise<boolean> {
  const table = await readFile(`/proc/net/tcp${remoteFamily === "IPv6" ? "6" : ""}`, "latin1").catch(
    () => "",
  );
  const [local, remote] = [localPort, remotePort].map((port) => port.toString(16).padStart(4, "0"));
  // Match both addresses, the state and a nonzero send queue.
  return new RegExp(`:${local} \\w+:${remote} \\w\\w (?!0{8})`, "i").test(table);
}
