import { once } from "node:events";
import { type AddressInfo, createServer, type Server } from "node:net";

/** Protocol 10, with the capabilities PROTOCOL_41, SECURE_CONNECTION and PLUGIN_AUTH. */
const GREETING = `\n8.4.0\0\x01\0\0\0abcdefgh\0\0\x82\x2d\x02\0\x08\0\x15${"\0".repeat(10)}ijklmnopqrst\0`;
const HEADER_BYTES = 4;

export type MysqlTokenServerOptions = {
  /** The default authentication plugin that the server announces. */
  readonly announced?: string;
  /** The plugin that the server then requests. */
  readonly requested?: string;
  /** The error number and SQLSTATE of the denial. */
  readonly denial?: readonly [number, string];
};

/**
 * Mocks a MySQL server with IAM authentication. It asks for the password in plain text, records it, and denies access.
 * `packets` has everything that clients have sent.
 */
export async function startMysqlTokenServer({
  announced = "mysql_native_password",
  requested = "mysql_clear_password",
  denial: [errno, sqlState] = [1045, "28000"],
}: MysqlTokenServerOptions = {}): Promise<
  Server & { readonly port: number; readonly tokens: readonly string[]; readonly packets: readonly Buffer[] }
> {
  const denial = `\xff${String.fromCodePoint(errno & 0xff, errno >> 8)}#${sqlState}Access denied`;
  const packets: Buffer[] = [];
  const tokens: string[] = [];
  const server = createServer((socket) => {
    let received = Buffer.alloc(0);
    socket.on("error", () => undefined).write(packet(0, `${GREETING}${announced}\0`));
    socket.on("data", (chunk: Buffer) => {
      received = Buffer.concat([received, chunk]);
      if (received.length < HEADER_BYTES || received.length < HEADER_BYTES + received.readUIntLE(0, 3))
        return;
      packets.push(received);
      if (received[3] === 1) socket.write(packet(2, `\xfe${requested}\0`));
      if (received[3] === 3) {
        tokens.push(received.subarray(HEADER_BYTES, -1).toString());
        socket.end(packet(4, denial));
      }
      received = Buffer.alloc(0);
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return Object.assign(server, { port: (server.address() as AddressInfo).port, tokens, packets });
}

function packet(sequence: number, payload: string): Buffer {
  return Buffer.concat([Buffer.from([payload.length, 0, 0, sequence]), Buffer.from(payload, "latin1")]);
}
