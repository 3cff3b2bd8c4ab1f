/** Says which invocations a restart of many leaves out. */
import type { Invocation, Tables } from "@holdfast/engine";
import { MessageType } from "@holdfast/protocol";

import { failureOf, newestOf, readHistory } from "./history.ts";

/** The outcomes that the engine gives to what it ends without asking the handler. */
const STOPPED: ReadonlySet<string> = new Set(["cancelled", "killed"]);
const CONFLICT = 409;

/** True if it was cancelled or killed itself. Unlike for `endedByRequest`, a handler that throws on the cancel of its callee was not. */
function wasStopped(row: Readonly<Invocation>): boolean {
  const failure = failureOf(row);
  return row.cancelledInAttempt > 0 || (failure?.code === CONFLICT && STOPPED.has(failure.message));
}

/** Why a restart would carry out something that was called off; undefined if it would not. */
export function whyCalledOff(tables: Tables, row: Readonly<Invocation>): string | undefined {
  const seen = new Set([row]);
  for (const each of seen) {
    if (wasStopped(each)) {
      const how = failureOf(each)?.message === "killed" ? "killed" : "cancelled";
      return `${each === row ? "it" : `${each.id}, which it called,`} was ${how}`;
    }
    if (failureOf(each) === undefined) continue;
    const { steps, cancelled } = readHistory(tables, each);
    for (const { command, callee = "" } of steps) {
      const called = tables.invocations.get(callee);
      if (command.type === MessageType.Call && called !== undefined && !cancelled.has(callee))
        seen.add(newestOf(tables, called));
    }
  }
  return undefined;
}

/** Tells sends from calls. A restart from the failed step sends nothing again, so a failed send needs a restart of its own. */
export class Sends {
  readonly #tables: Tables;
  readonly #bySender = new Map<string, ReadonlySet<string>>();

  constructor(tables: Tables) {
    this.#tables = tables;
  }

  has(sender: string, id: string): boolean {
    let sent = this.#bySender.get(sender);
    if (sent === undefined) {
      const row = this.#tables.invocations.get(sender);
      const steps = row === undefined ? [] : readHistory(this.#tables, row).steps;
      sent = new Set(
        steps
          .filter(({ command }) => command.type === MessageType.OneWayCall)
          .map(({ callee = "" }) => callee),
      );
      this.#bySender.set(sender, sent);
    }
    return sent.has(id);
  }
}
