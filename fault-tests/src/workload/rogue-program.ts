/**
 * A misbehaving handler process. It responds to discovery normally, then violates the protocol in a random way on each
 * attempt. Prints the port it listens on. Usage: `rogue-program.ts PORT SEED`.
 */
import { createServer } from "node:http";
import type { AddressInfo, Socket } from "node:net";

import {
  FrameDecoder,
  FrameWriter,
  MANIFEST_MEDIA_TYPE,
  MessageType,
  NATIVE_UPGRADE_TOKEN,
  type EndpointManifest,
} from "@holdfast/protocol";
import { seededRandom } from "@holdfast/testkit";

import { between, oneOf } from "./random.ts";

const MESSAGE_TYPES = Object.values(MessageType);
const random = seededRandom(Number(process.argv[3] ?? 1));

const manifest: EndpointManifest = {
  wires: ["native"],
  sdk: "rogue/1",
  runtime: "rogue/1",
  services: [{ name: "rogue", kind: "service", handlers: [{ name: "go", kind: "plain" }] }],
};

type Misbehaviour = (socket: Socket, session: number) => void;

const output = { type: MessageType.Output, result: { kind: "void" } } as const;

function frames(write: (writer: FrameWriter) => void): Uint8Array {
  const writer = new FrameWriter();
  write(writer);
  return writer.take();
}

function noise(bytes: number): Uint8Array {
  return Uint8Array.from({ length: bytes }, () => between(random, 0, 255));
}

const misbehaviours: readonly [Misbehaviour, ...Misbehaviour[]] = [
  // Random bytes that are not frames.
  (socket) => socket.write(noise(between(random, 1, 4_096))),
  // A frame of a random type with a random body.
  (socket, session) =>
    socket.write(
      frames((writer) =>
        writer.append(oneOf(random, [0, ...MESSAGE_TYPES]), session, noise(between(random, 0, 64))),
      ),
    ),
  // Outputs for the sessions of other attempts.
  (socket, session) =>
    socket.write(
      frames((writer) => {
        for (let other = 1; other < 40; other++) {
          if (other === session) continue;
          writer.appendMessage(other, output);
          writer.appendMessage(other, { type: MessageType.End });
        }
      }),
    ),
  // A partial frame, followed by a disconnect.
  (socket, session) => {
    const whole = frames((writer) => writer.appendMessage(session, output));
    socket.end(whole.subarray(0, between(random, 1, whole.length - 1)));
  },
  // No response, followed by a disconnect.
  (socket) => setTimeout(() => socket.destroy(), between(random, 10, 500)),
  // A duplicate command, and `End` before the output.
  (socket, session) =>
    socket.write(
      frames((writer) => {
        writer.appendMessage(session, { type: MessageType.Run, completionId: 1, name: "step" });
        writer.appendMessage(session, { type: MessageType.Run, completionId: 1, name: "step" });
        writer.appendMessage(session, { type: MessageType.End });
        writer.appendMessage(session, output);
      }),
    ),
  // A flood of results for steps that never started.
  (socket, session) =>
    socket.write(
      frames((writer) => {
        for (let id = 1; id < 2_000; id++)
          writer.appendMessage(session, {
            type: MessageType.ProposeRunCompletion,
            completionId: id,
            result: { kind: "void" },
          });
      }),
    ),
];

const server = createServer((request, response) => {
  const isDiscovery = request.url === "/discover";
  response.writeHead(isDiscovery ? 200 : 404, { "content-type": MANIFEST_MEDIA_TYPE });
  response.end(isDiscovery ? JSON.stringify(manifest) : "<html>not here</html>");
});
server.on("upgrade", (_request, duplex, head) => {
  const socket = duplex as Socket;
  const decoder = new FrameDecoder();
  socket.on("error", () => socket.destroy()); // The engine dropped the connection because of the misbehavior.
  socket.write(
    `HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: ${NATIVE_UPGRADE_TOKEN}\r\n\r\n`,
  );
  const take = (chunk: Uint8Array): void => {
    for (const { type, session } of decoder.push(chunk))
      if (type === MessageType.Start && !socket.destroyed) oneOf(random, misbehaviours)(socket, session);
  };
  socket.on("data", take);
  if (head.length > 0) take(head);
});
server.listen(Number(process.argv[2] ?? 0), "127.0.0.1", () => {
  console.log(`listening ${(server.address() as AddressInfo).port}`);
});
