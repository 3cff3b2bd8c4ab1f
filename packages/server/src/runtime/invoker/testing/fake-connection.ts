import { EventEmitter } from "node:events";

import type { ByteSocket } from "../../../base/byte-socket.ts";
import { VirtualClock } from "../../../base/virtual-clock.ts";
import { NativeEndpointLink } from "../native-connection.ts";

/** Creates a native transport connection whose socket and clock the test controls. */
export function fakeConnection(write: (bytes: Uint8Array) => boolean = () => true) {
  const ignore = (): void => {};
  const clock = new VirtualClock(0);
  const socket = Object.assign(new EventEmitter(), {
    write,
    setNoDelay: ignore,
    destroySoon: ignore,
    isLost: false,
  });
  const connection = new NativeEndpointLink({
    clock,
    socket: socket as unknown as ByteSocket,
    messageBytesMax: 1_000_000,
    onGoAway: ignore,
    onAtWork: ignore,
    onBrokenOff: ignore,
    onClosed: () => (socket.isLost = true),
  });
  return { clock, socket, connection };
}
