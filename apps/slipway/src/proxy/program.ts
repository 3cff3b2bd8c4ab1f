// The edge proxy process. It outlives Slipway, so that no request is lost when Slipway is killed.
//
//   node program.ts SOCKET LINGER_MS FILE VERSION
//
// Slipway stays connected to SOCKET and sends routing updates over it. See `detached-process-socket.ts` for when the process exits without
// Slipway.
//
// To upgrade, this process starts the new version and passes it the listening sockets. Both processes keep the sockets open
// until the new one is listening, so no connection is refused.

import { spawn } from "node:child_process";
import { Server, type Socket } from "node:net";

import { messageWithoutCauses } from "../model/error-messages.ts";
import { DetachedProcessSocket } from "../processes/detached-process-socket.ts";
import { onEdgeMessage, sendEdgeMessage, type EdgeCommand, type EdgeReport } from "./control-messages.ts";
import { EdgeProxyServer, type PortHandover } from "./edge-proxy-server.ts";

/** The interval between traffic reports to Slipway, in milliseconds. */
const REPORT_MS = 500;
const PROBLEM_MS = 60_000;
const PROBLEMS_MAX = 20;
/** How long idle client connections stay open after this process is replaced, in milliseconds. */
const LEAVE_MS = 5_000;

const words = process.argv.slice(2);
const program = words.at(-1) ?? "";
let isLeaving = false;
const holders = new Set<Socket>();
const broadcast = (report: EdgeReport): void => {
  for (const holder of holders) sendEdgeMessage(holder, report);
};
/** Problems seen in the last minute. Each is reported once. */
const problems = new Set<string>();
const reportProblem = (message: string): void => {
  if (problems.size === 0) setTimeout(() => problems.clear(), PROBLEM_MS).unref();
  if (!problems.has(message) && problems.size < PROBLEMS_MAX) broadcast({ kind: "problem", message });
  problems.add(message);
};
// An error in one request must not abort all the others.
process.on("uncaughtException", (error) =>
  reportProblem(`The edge proxy recovered from an internal error: ${error.stack ?? error.message}`),
);

const listener = new EdgeProxyServer(reportProblem);

/** The connection of the running Slipway. Other holders connect only briefly and would discard the samples. */
let collector: Socket | undefined = undefined;
let reported = "";
const reporting = setInterval(() => {
  sendSamples();
  const report: EdgeReport = { kind: "traffic", hosts: listener.traffic() };
  if (JSON.stringify(report) === reported) return;
  reported = JSON.stringify(report);
  broadcast(report);
}, REPORT_MS);

if (process.connected) await inherit();
listener.onWanted((host, deployment) => broadcast({ kind: "wanted", host, deployment }));
const line = await DetachedProcessSocket.open({ words, onHolder: hold, onAbandoned: end });
// Ignore terminal signals. Ctrl-C is meant for Slipway, which might still need to send messages to this process. Slipway
// stops this process through the socket.
for (const signal of ["SIGINT", "SIGHUP"] as const) process.on(signal, () => undefined);
process.on("SIGTERM", end);

/** Resolves when this process is listening on the ports of its predecessor. */
function inherit(): Promise<void> {
  return new Promise((resolve) => {
    process.on("message", (port: PortHandover, server: unknown) => {
      // Adopt the server immediately, because this process is already accepting connections on it.
      if (server instanceof Server) return listener.adopt(port, server);
      process.send?.("listening", () => process.disconnect?.());
      resolve();
    });
  });
}

/** Sends one batch of samples. Samples wait in this process while Slipway is down or stalled. */
function sendSamples(): void {
  if (collector?.writable !== true || collector.writableNeedDrain) return;
  const samples = listener.takeSamples();
  if (samples.length > 0) sendEdgeMessage(collector, { kind: "samples", samples });
}

function hold(holder: Socket): void {
  const drains = new Map<number, AbortController>();
  holders.add(holder);
  holder.once("close", () => {
    holders.delete(holder);
    for (const drain of drains.values()) drain.abort();
  });
  reported = ""; // The new connection has not received a report yet.
  sendEdgeMessage(holder, { kind: "held", pid: process.pid, program });
  onEdgeMessage<EdgeCommand>(holder, (order) => void handleCommand(order, holder, drains));
}

async function handleCommand(
  order: EdgeCommand,
  holder: Socket,
  drains: Map<number, AbortController>,
): Promise<void> {
  switch (order.kind) {
    case "listen":
      collector = holder;
      try {
        const ports = await listener.listen(order.settings, order.last);
        sendEdgeMessage(holder, { kind: "listening", ports });
      } catch (error) {
        sendEdgeMessage(holder, {
          kind: "failed",
          message: messageWithoutCauses(error),
        });
      }
      return;
    case "take":
      return listener.take(order.snapshot);
    case "certificates":
      return listener.certificates(order.all);
    case "drain": {
      const { id, deployment, options } = order;
      const drain = new AbortController();
      drains.set(id, drain);
      await listener.whenDrained(deployment, drain.signal, options).then(
        () => sendEdgeMessage(holder, { kind: "drained", id }),
        () => undefined, // The drain was aborted.
      );
      drains.delete(id);
      return;
    }
    case "forget":
      return drains.get(order.id)?.abort();
    case "replace":
      return replace(order.args, holder);
    case "close":
      return end();
  }
}

function replace(args: readonly string[], holder: Socket): void {
  for (let samples; (samples = listener.takeSamples()).length > 0;)
    sendEdgeMessage(holder, { kind: "samples", samples });
  const next = spawn(process.execPath, args, {
    stdio: ["ignore", "inherit", "inherit", "ipc"],
    detached: true,
    windowsHide: true,
  });
  // Logging is enough, because Slipway detects that the successor does not respond.
  next.on("error", (error) => console.error(error.message));
  for (const { port, server } of listener.listening()) next.send(port, server);
  next.send("all");
  next.once("message", () => {
    next.unref();
    isLeaving = true;
    clearInterval(reporting);
    void listener.leave(LEAVE_MS).finally(exit);
  });
}

function end(): void {
  if (isLeaving) return; // Do not cut short the grace period of in-flight requests.
  isLeaving = true;
  clearInterval(reporting);
  void listener.close().finally(exit);
}

function exit(): void {
  sendSamples();
  line.close();
  process.exit();
}
