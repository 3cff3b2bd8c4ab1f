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

import { withoutComments } from "../definition/since-names.ts";
import { messageOf, userFrameOf } from "../replay/failure.ts";
import { isSameStep, subject, verb, type Mismatch } from "../replay/mismatch.ts";

const STEP = /\.run\s*\(\s*(["'`])(.*?)\1/g;
/** Characters of a suggested name. */
const NAME_LENGTH_MAX = 60;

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

/** See `Positions.hasUnverified`. */
export const UNVERIFIED_VALUES: Objection = {
  kind: "cannot-tell",
  cause: "other-values",
  reason:
    "the handler uses ctx.uuid, ctx.random or ctx.awakeable, and the older SDK or server that recorded the journal did not count these calls",
  edit: "If you have not added, removed or reordered such calls, the values are the same: holdfast invocations move --unchecked",
};

/** What is known of the new code besides its commands. */
export interface NewCode {
  /** The text of the handler's function. */
  readonly source: string;
  /** True for a name of `ctx.since` that the invocation has met. Its answer is given, so it cannot guard another change. */
  readonly hasMet: (name: string) => boolean;
}

export function mismatchObjection({ recorded, later, now, callSite }: Mismatch, code: NewCode): Objection {
  const was = shown(recorded);
  const stop = (cause: Objection["cause"], reason: string, edit: string): Objection => ({
    kind: "stops",
    cause,
    at: was,
    ...placed(callSite),
    reason,
    edit,
  });
  const since = (name: string): string => sinceCall(name, code);
  const newOrOld = (name: string): string => `if (${since(name)}) { new } else { old }`;
  const keep = `Keep it for the runs that have it: if (!${since(`no-${nameOf(recorded)}`)}) { … }`;
  if (!("command" in now)) {
    const edit = `${keep}. If it is still there, behind a new wait: if (ctx.since("…")) { the wait }`;
    return {
      ...stop("removed", "the new code waits before it gets there", edit),
      detail: `it waits for ${now.waitsFor}`,
    };
  }
  const { command, difference, shift } = now;
  if (shift !== undefined) {
    const edit = shift.isReordered
      ? "Restore the order of these calls"
      : `Keep the old calls for invocations that are past them: ${newOrOld(`before-${nameOf(recorded)}`)}`;
    return { ...stop("other-values", `the new code ${shift.change} before it`, edit), detail: shift.detail };
  }
  const is = shown(command);
  if (is === was) {
    const edit = `Compute them as before for the runs that are past it: ${newOrOld(`new-${nameOf(recorded)}`)}`;
    const detail = `${difference?.field}: ${difference?.recorded} was recorded, and is ${difference?.now} now`;
    return { ...stop("other-arguments", "the new code gives it other arguments", edit), detail };
  }
  if (command.type === MessageType.Output) return stop("removed", "the new code ends before it", keep);
  // The journal does not say what the code would do after the difference. Its text may show that the recorded step is still there.
  // If it does not, the step may be in a function that the handler calls: only the author knows, and gets an edit for each case.
  const isKept = hasStep(code.source, recorded);
  if (later.some((other) => isSameStep(other, command))) {
    const order = newOrOld(`${nameOf(command)}-first`);
    return isKept
      ? stop("moved", `the new code calls ${is} first`, `Keep the order for the runs that have it: ${order}`)
      : stop("removed", `the new code goes on with ${is}`, `${keep}. If it has only moved: ${order}`);
  }
  const asked = since(nameOf(command));
  const guard = `if (${asked}) { … }`;
  const areSteps = recorded.type === MessageType.Run && command.type === MessageType.Run;
  if (isKept || (recorded.type !== MessageType.Run && recorded.type !== command.type))
    return stop(
      "inserted",
      `the new code calls ${is} first`,
      `Leave it out for the runs that are past this place: ${guard}`,
    );
  const instead = areSteps
    ? `If ${is} is the new name of ${was}: ctx.run(${asked} ? ${JSON.stringify(command.name)} : ${JSON.stringify(recorded.name)}, …)`
    : `If ${is} replaces ${was}: ${newOrOld(nameOf(command))}`;
  return stop("replaced", `the new code calls ${is} there`, `${instead}. If it is added: ${guard}`);
}

/** True if the text calls `run` with the name of this step. */
function hasStep(source: string, { type, name }: Command): boolean {
  const calls = [...withoutComments(source).matchAll(STEP)];
  return type === MessageType.Run && calls.some(([, , written]) => written === name);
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

function sinceCall(wanted: string, { hasMet }: NewCode): string {
  const base = wanted.slice(0, NAME_LENGTH_MAX) || "change";
  let name = base;
  for (let number = 2; hasMet(name); number++) name = `${base}-${number}`;
  return `ctx.since(${JSON.stringify(name)})`;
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
