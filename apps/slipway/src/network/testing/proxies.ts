import { once } from "node:events";
import { createServer as createPlainServer, type IncomingMessage } from "node:http";
import { createServer as createSecureServer } from "node:https";
import { connect, createServer, type AddressInfo, type Server, type Socket } from "node:net";
import type { TestContext } from "node:test";

/** Listens on loopback until the test ends. Resolves with the port. */
export async function listenDuringTest(t: TestContext, server: Server): Promise<number> {
  const sockets: Socket[] = [];
  server.on("connection", (socket) => sockets.push(socket.on("error", () => undefined)));
  t.after(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return (server.address() as AddressInfo).port;
}

/** Starts a proxy that requires a password, and forwards every tunnel to `port` on loopback. `targets` records what was requested. */
export async function startProxy(
  t: TestContext,
  scheme: "http" | "https" | "socks5",
  port: number,
  tls: { cert?: string; key?: string } = {},
) {
  const targets: string[] = [];
  const forward = (client: Socket, target: string, reply: Buffer | string): void => {
    targets.push(target);
    client.write(reply);
    const upstream = connect(port, "127.0.0.1").on("error", () => client.destroy());
    client.on("error", () => undefined).on("close", () => upstream.destroy());
    client.pipe(upstream).pipe(client);
  };
  const onConnect = ({ url = "", headers }: IncomingMessage, client: Socket): void => {
    if (headers["proxy-authorization"] === `Basic ${btoa("ada:p@ss")}`)
      forward(client, url, "HTTP/1.1 200 OK\r\n\r\n");
    else client.end("HTTP/1.1 407 Proxy Authentication Required\r\n\r\n");
  };
  const onSocks = async (client: Socket): Promise<void> => {
    const next = async (): Promise<Buffer> => ((await once(client, "data")) as [Buffer])[0];
    await next();
    client.write(Buffer.of(5, 2));
    if ((await next()).toString() !== "\u0001\u0003ada\u0004p@ss") return void client.end(Buffer.of(1, 1));
    client.write(Buffer.of(1, 0));
    const request = await next();
    const host = request[3] === 1 ? request.subarray(4, 8).join(".") : request.subarray(5, -2).toString();
    return forward(
      client,
      `${host}:${request.readUInt16BE(request.length - 2)}`,
      Buffer.of(5, 0, 0, 1, 0, 0, 0, 0, 0, 0),
    );
  };
  const server =
    scheme === "socks5"
      ? createServer((client) => void onSocks(client).catch(() => client.destroy()))
      : (scheme === "http" ? createPlainServer() : createSecureServer({ cert: tls.cert, key: tls.key })).on(
          "connect",
          onConnect,
        );
  return { url: `${scheme}://ada:p%40ss@127.0.0.1:${await listenDuringTest(t, server)}`, targets };
}
