import { connect } from "node:net";

const CONNECT_MS_MAX = 2_000;

/** Returns true if the port accepts a connection. No request is sent, so nothing appears in the server's request log. */
export function isListening(host: string, port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const finish = (result: boolean): void => {
      socket.destroy();
      resolve(result);
    };
    const socket = connect({ host, port, timeout: CONNECT_MS_MAX }, () => finish(true));
    socket.on("error", () => finish(false)).on("timeout", () => finish(false));
  });
}
