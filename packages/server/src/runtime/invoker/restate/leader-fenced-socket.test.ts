import assert from "node:assert/strict";
import { createServer as createHttp2Server, connect as connectHttp2 } from "node:http2";
import { connect, createServer } from "node:net";
import { describe, it } from "node:test";
import { connect as connectTls, createServer as createTlsServer } from "node:tls";

import { makeCertificate, until } from "@holdfast/testkit";

import { systemClock } from "../../../base/clock.ts";
import { listen } from "../../../base/http/testing/loopback.ts";
import { leaderFencedSocket } from "./leader-fenced-socket.ts";

const { cert, key } = makeCertificate({ names: ["127.0.0.1"] });

async function leaderAt(t, server, isTls = false) {
  const { port, close } = await listen(server);
  t.after(close);
  const tcp = connect(port, "127.0.0.1");
  const socket = isTls ? connectTls({ socket: tcp, host: "127.0.0.1", ca: cert }) : tcp;
  const leader = { waiting: undefined, looks: 0, tcp, socket: undefined };
  const whenLeading = (act) => (leader.waiting === undefined ? act() : void leader.waiting.push(act));
  const after = (ms, wake) => systemClock.after(ms / 10, () => ((leader.looks += 1), wake()));
  leader.socket = leaderFencedSocket({ clock: { ...systemClock, after }, whenLeading, socket, tcp });
  t.after(() => leader.socket.destroy());
  return leader;
}

describe("a server whose leadership is in doubt", () => {
  it("holds back a message that Node has not written yet, and keeps the connection open", async (t) => {
    let heard = "";
    const server = createHttp2Server((request) => request.on("data", (data) => (heard += data)));
    const leader = await leaderAt(t, server);
    const session = connectHttp2("http://handlers", { createConnection: () => leader.socket });
    session.on("error", () => {});
    const stream = session.request({ ":method": "POST" }).on("error", () => {});
    stream.write("one");
    await until(() => heard === "one");
    const pong = () => new Promise((resolve) => session.ping(resolve));
    await pong();

    leader.waiting = [];
    assert.equal(await pong(), null);
    const written = leader.tcp.bytesWritten;
    const held = new Promise((resolve) => stream.write(" two", resolve));
    await until(() => leader.socket.writableLength > 0);
    assert.equal(leader.tcp.bytesWritten, written);

    const { waiting } = leader;
    leader.waiting = undefined;
    for (const act of waiting) act();
    await held;
    await until(() => heard === "one two");
  });

  for (const isTls of [false, true]) {
    const skip = process.platform !== "linux" && "needs Linux";
    it(`resets a connection that has undelivered data${isTls ? ", with TLS" : ""}`, { skip }, async (t) => {
      // The server reads nothing, so most of the frame stays in the sender's buffer.
      const deaf = (socket) => socket.on("error", () => {}).pause();
      const leader = await leaderAt(
        t,
        isTls ? createTlsServer({ cert, key }, deaf) : createServer(deaf),
        isTls,
      );
      const frame = Buffer.alloc(16_000_009);
      frame.writeUIntBE(frame.length - 9, 0, 3);
      leader.socket.on("error", () => {}).write(frame);
      await until(() => leader.looks > 2);
      assert.equal(leader.tcp.destroyed, false);
      leader.waiting = [];
      await until(() => leader.socket.destroyed);
    });
  }
});
