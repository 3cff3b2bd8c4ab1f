// The process between Slipway and an instance of an application. It outlives Slipway by a minute (`lifeline.ts`), and with it the
// instance, whose log it writes, whose end it notes, and which it ends when no Slipway comes back.
//
//   node keeper.ts SOCKET LINGER_MS
//
// What to run comes over the socket, because it holds secrets, and every user of the machine may read command lines. Nothing runs
// before, so a keeper that its Slipway never reached does no harm.

import { writeFileSync } from "node:fs";
import type { Socket } from "node:net";

import { onJson, sendJson } from "./json-lines.ts";
import type { FromKeeper, ProgramExit, ProgramRun, ToKeeper } from "./kept-process.ts";
import { Lifeline } from "./lifeline.ts";
import { LimitedLog } from "./limited-log.ts";
import { Program } from "./program.ts";

/** How long holders may take to read the last message, ms. */
const FAREWELL_MS = 5_000;
const PRIVATE_MODE = 0o600;

const [socket = "", lingerMs = ""] = process.argv.slice(2);
const holders = new Set<Socket>();
let state: FromKeeper = { kind: "idle" };
let program: Program | undefined = undefined;
let graceMs = 0;
let isEnding = false;

const lifeline = await Lifeline.open({
  socket,
  lingerMs: Number(lingerMs),
  onHolder: (holder) => {
    holders.add(holder);
    holder.once("close", () => holders.delete(holder));
    onJson(holder, (message) => obey(message as ToKeeper));
    sendJson(holder, state);
  },
  onAbandoned: () => end(graceMs),
});
// Service managers may ask all processes of a service to end.
for (const signal of ["SIGTERM", "SIGINT", "SIGHUP"] as const) process.on(signal, () => end(graceMs));

function obey(message: ToKeeper): void {
  if (message.kind === "end") end(message.graceMs);
  else if (program === undefined && !isEnding) void keep(message.run); // It handles its errors.
}

function end(withinMs: number): void {
  isEnding = true;
  if (program === undefined) leave();
  else program.end(withinMs);
}

async function keep(run: ProgramRun): Promise<void> {
  const log = new LimitedLog(run.log);
  ({ graceMs } = run);
  program = Program.start({ ...run, onOutput: (data) => log.write(data) });
  tell({ kind: "running", pid: program.pid ?? 0, startedAt: Date.now(), note: run.note });
  const end = await program.exited;
  const exit: ProgramExit = { ...end, at: Date.now(), wasAsked: isEnding, note: run.note };
  if (!isEnding) log.note(`${new Date(exit.at).toISOString()} ${end.reason}`);
  log.close();
  try {
    // Before anybody is told: a Slipway that dies at this moment finds it at its next start.
    writeFileSync(run.exitFile, JSON.stringify(exit), { mode: PRIVATE_MODE });
  } catch {
    // The disk is full, or the instance's folder is gone. Whoever holds this process is told anyway.
  }
  tell({ kind: "exited", exit });
  leave();
}

function tell(message: FromKeeper): void {
  state = message;
  for (const holder of holders) sendJson(holder, message);
}

function leave(): void {
  lifeline.close();
  setTimeout(() => process.exit(), FAREWELL_MS).unref();
}
