/** The words for what a trial has found, and for the edit that would save the invocation. */
import {
  ErrorBehavior,
  FIRST_AWAKEABLE_SIGNAL,
  MessageType,
  type AwaitingSet,
  type Command,
  type ErrorMessage,
  type Objection,
  type Verdict,
} from "@holdfast/protocol";

import { messageOf, userFrameOf } from "../replay/failure.ts";
import { isSameStep, subject, verb, type Mismatch } from "../replay/mismatch.ts";

export const HANGS: Objection = {
  kind: "cannot-tell",
  cause: "hangs",
  reason: "the handler waits for something that does not come from ctx",
  edit: "Move that wait into a ctx.run",
};

export const LOOPS: Objection = {
  kind: "stops",
  cause: "hangs",
  reason: "the handler issues commands in a loop that never waits",
};

/** `source`: the text of the handler's function. */
export function mismatchObjection({ recorded, later, now, callSite }: Mismatch, source: string): Objection {
  const stop = (cause: Objection["cause"], reason: string, edit: string): Objection => ({
    kind: "stops",
    cause,
    at: shown(recorded),
    ...placed(callSite),
    reason,
    edit,
  });
  const keep = `Keep it for the runs that have it: if (!${since(`no-${nameOf(recorded)}`)}) { … }`;
  if (!("command" in now))
    return {
      ...stop(
        "removed",
        "the new code waits before it gets there",
        `${keep}. Put a new wait into if (ctx.since("…"))`,
      ),
      detail: `it waits for ${now.waitsFor}`,
    };
  const { command, difference } = now;
  const is = shown(command);
  if (is === shown(recorded)) {
    const edit = `Compute them as before for the runs that are past it: ${newOrOld(`new-${nameOf(recorded)}`)}`;
    const detail = `${difference?.field}: ${difference?.recorded} was recorded, and is ${difference?.now} now`;
    return { ...stop("other-arguments", "the new code gives it other arguments", edit), detail };
  }
  if (command.type === MessageType.Output) return stop("removed", "the new code ends before it", keep);
  // The journal does not say what the code would do after the difference, but its text often does.
  const isKept = isNamedIn(source, recorded);
  if (later.some((other) => isSameStep(other, command))) {
    return isKept
      ? stop(
          "moved",
          `the new code calls ${is} first`,
          `Keep the order for the runs that have it: ${newOrOld(`${nameOf(command)}-first`)}`,
        )
      : stop("removed", `the new code leaves it out, and goes on with ${is}`, keep);
  }
  const oldName = `If only the name has changed, keep ${shown(recorded)}`;
  if (!isKept && recorded.type === command.type && isNamedIn(source, command))
    return stop(
      "replaced",
      `the new code calls ${is} in its place`,
      `${oldName}. Otherwise: ${newOrOld(nameOf(command))}`,
    );
  const guard = `Leave it out for the runs that are past this place: if (${since(nameOf(command))}) { … }`;
  const mayBeRenamed = !isKept && recorded.type === command.type;
  return stop("inserted", `the new code calls ${is} first`, mayBeRenamed ? `${guard}. ${oldName}` : guard);
}

function isNamedIn(source: string, { name }: Command): boolean {
  return name !== undefined && ['"', "'", "`"].some((quote) => source.includes(quote + name + quote));
}

/** Waits for signals and awakeables are no commands, so a change of them shows only in what the handler waits for. */
export function otherWait(before: AwaitingSet, now: AwaitingSet): Objection | undefined {
  const [old, fresh] = [waitsOf(before), waitsOf(now)];
  const lost = old.find((wait) => !fresh.includes(wait));
  const gained = fresh.find((wait) => !old.includes(wait));
  if (lost === undefined || gained === undefined) return undefined;
  const words = (wait: string | number, article: string): string =>
    typeof wait === "string" ? `the signal ${JSON.stringify(wait)}` : `${article} awakeable`;
  return {
    kind: "cannot-tell",
    cause: "other-wait",
    reason: `the run waits for ${words(lost, "an")}, and the new code for ${words(gained, typeof lost === "string" ? "an" : "another")}, which may never come`,
    edit: 'Keep the names of signals and the order of awakeables, and put a new wait into if (ctx.since("…"))',
  };
}

function waitsOf({ signals, namedSignals }: AwaitingSet): ReadonlyArray<string | number> {
  return [
    ...signals.filter((index) => index >= FIRST_AWAKEABLE_SIGNAL),
    ...namedSignals.map(([name]) => name),
  ];
}

function since(name: string): string {
  return `ctx.since(${JSON.stringify(name)})`;
}

function newOrOld(name: string): string {
  return `if (${since(name)}) { new } else { old }`;
}

/** A step by its name, anything else with its verb. The key of a call and the target of a signal differ from run to run. */
function shown(command: Command): string {
  if (command.type === MessageType.Run) return `\`${command.name ?? ""}\``;
  if ("handler" in command) return `\`${verb(command)} ${command.service}/${command.handler}\``;
  const isOfRun = command.type === MessageType.SendSignal || command.type === MessageType.CompleteAwakeable;
  return `\`${verb(command)}${isOfRun ? "" : subject(command)}\``;
}

function nameOf(command: Command): string {
  return shown(command)
    .replace(/[^\p{L}\p{N}]+/gu, " ")
    .trim()
    .replaceAll(" ", "-");
}

/** "deploy.ts:41:9" → "deploy.ts:41". A frame of the runtime has no file extension. */
function placed(frame: string | undefined): { readonly place?: string } {
  const place = /([^/\\()\s]+\.\w+:\d+):\d+\)?$/.exec(frame ?? "")?.[1];
  return place === undefined ? {} : { place };
}

/** The messages of `schema-value.ts`, up to their ways out. */
const MISFIT =
  /^\w+: (?:(.+?) was accepted earlier, and (?:does not fit the schema of the present code|the schema of the present code throws)|The schema of the present code adds to (.+?), and what was recorded lacks that): (.*?)(?:\. Let the schema take.*)?$/s;
/** Errors that come from a mistake in the code, which no retry mends. */
const MISTAKE = /^(?:Type|Reference|Range|Syntax|Usage|NestedOperation|UnawaitedOperation)Error\b/;

/** `isReplaying`: the handler has not got through its journal. */
export function failureObjection(
  { message, stacktrace, behavior }: ErrorMessage,
  isReplaying: boolean,
): Objection {
  const misfit = MISFIT.exec(message);
  if (misfit !== null) {
    return {
      kind: "stops",
      cause: "schema",
      reason: `${misfit[1] ?? misfit[2]} does not fit the new schema`,
      edit: "Let the schema take the old form too: make a new field optional, and keep a field's old type in a union",
      detail: misfit[3] ?? "",
    };
  }
  const common = { cause: "throws", ...placed(userFrameOf(stacktrace)), detail: message } as const;
  const throws = `the new code throws ${/^\w+(?=: )/.exec(message)?.[0] ?? "an error"}`;
  if (!isReplaying && behavior === ErrorBehavior.Retry && !MISTAKE.test(message))
    return {
      kind: "cannot-tell",
      ...common,
      reason: `${throws} after the journal, and a retry may get further`,
    };
  const edit = "Let the code take inputs and results in the form in which they were recorded";
  return { kind: "stops", ...common, reason: throws, edit };
}

/** A value that cannot be decoded explains whatever followed. */
export function unreadable({ kind }: Verdict, error: unknown): Objection {
  return {
    kind: kind === "stops" ? kind : "cannot-tell",
    cause: "unreadable",
    reason: "the new code cannot decode a stored value",
    edit: "Give it the codec and the keys with which the value was written",
    detail: messageOf(error),
  };
}
