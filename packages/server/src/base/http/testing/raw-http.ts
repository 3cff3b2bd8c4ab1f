/** Raw HTTP for tests. It sends requests that no client library would send, and returns the raw responses. */

import { once } from "node:events";
import { connect } from "node:net";

export type RawResponse = { readonly status: number; readonly head: string; readonly body: string };

/**
 * The server runs in this process, so an immediate response takes a bounded number of event-loop ticks, however busy the
 * machine is.
 */
const QUIET_TURNS = 30;

/** Sends `bytes`, and returns everything received until the server closes the connection, or has responded and gone quiet. */
export async function exchangeRaw(port: number, bytes: string | Uint8Array): Promise<string> {
  const socket = connect(port, "127.0.0.1");
  // A server that rejects a request may close the connection while the client is still sending.
  socket.on("error", () => socket.destroy());
  await once(socket, "connect");
  socket.write(typeof bytes === "string" ? Buffer.from(bytes, "latin1") : bytes);
  const received: Buffer[] = [];
  socket.on("data", (chunk: Buffer) => received.push(chunk));
  await new Promise((resolve) => socket.once("data", resolve).once("close", resolve));
  for (let seen = 0; seen < received.length;) {
    seen = received.length;
    for (let turn = 0; turn < QUIET_TURNS; turn++) await new Promise(setImmediate);
  }
  socket.destroy();
  return Buffer.concat(received).toString("latin1");
}

/** Splits the received bytes into responses. Every response must have a content length. */
export function parseResponses(received: string): RawResponse[] {
  const responses: RawResponse[] = [];
  let rest = received;
  while (rest !== "") {
    const end = rest.indexOf("\r\n\r\n");
    const head = end === -1 ? rest : rest.slice(0, end);
    const status = Number(/^HTTP\/1\.1 (\d{3}) /.exec(head)?.[1]);
    if (Number.isNaN(status)) throw new Error(`This is no answer: ${JSON.stringify(rest.slice(0, 200))}`);
    const length = Number(/^content-length: (\d+)$/im.exec(head)?.[1] ?? 0);
    const bodyAt = head.length + 4;
    responses.push({ status, head, body: rest.slice(bodyAt, bodyAt + length) });
    rest = rest.slice(bodyAt + length);
  }
  return responses;
}
