/**
 * Explains a journal mismatch to the operator. A mismatch means that the code no longer issues the commands that the journal
 * contains.
 */
import {
  toProtocolError,
  type Command,
  type CommandDifference,
  type ErrorMessage,
  JOURNAL_MISMATCH_CODE,
  MessageType,
  messageTypeName,
  type StartMessage,
} from "@holdfast/protocol";

/** How the code differs from the `CallPositions` of a recorded command. */
export interface CallOrderDiff {
  /** Completes the sentence "the new code …". It contains no data from the invocation. */
  readonly change: string;
  readonly detail: string;
  /** True if only the order differs. Guarding one call with `ctx.since` does not fix that. */
  readonly isReordered: boolean;
}

export interface JournalMismatch {
  readonly start: StartMessage;
  /** The position among the commands. The input is at position 0. */
  readonly commandIndex: number;
  readonly recorded: Command;
  /** The recorded commands that follow `recorded`. */
  readonly later: readonly Command[];
  /** The current code's behavior at this position: the command that it issues, or the operation that it waits for. */
  readonly now:
    | {
        readonly command: Command;
        readonly difference: CommandDifference | undefined;
        readonly shift?: CallOrderDiff | undefined;
      }
    | { readonly waitsFor: string };
  /** The line of code that issues the new command, if the runtime provides it. */
  readonly callSite: string | undefined;
}

/** The values of these fields go into `details`, because the message is logged and shown to viewers. */
const PAYLOAD_FIELDS: ReadonlySet<string> = new Set(["value", "parameter", "headers", "failure"]);

export function journalMismatchError(mismatch: JournalMismatch): ErrorMessage {
  const { recorded, commandIndex, now } = mismatch;
  const difference = "command" in now ? now.difference : undefined;
  return {
    ...toProtocolError(JOURNAL_MISMATCH_CODE, describeMismatch(mismatch)),
    ...(difference && PAYLOAD_FIELDS.has(difference.field) && { details: describeValues(difference) }),
    relatedCommandIndex: commandIndex,
    ...(recorded.name === undefined ? {} : { relatedCommandName: recorded.name }),
    relatedCommandType: recorded.type,
  };
}

function describeValues({ recorded, now }: CommandDifference): string {
  return `recorded ${recorded}, now ${now}`;
}

/** Describes a command, e.g. `run "migrate" (deploy.ts:14:9)`. */
function describeCommand(command: Command, callSite: string | undefined = command.callSite): string {
  const location = callSite === undefined ? "" : ` (${callSite})`;
  return `${commandVerb(command)}${commandTargetText(command)}${location}`;
}

/**
 * Formats the mismatch message. The test engine relies on its layout: a summary line, then the difference as indented lines,
 * then the advice.
 */
function describeMismatch(mismatch: JournalMismatch): string {
  const { start, commandIndex, recorded, now } = mismatch;
  const doesNow =
    "command" in now
      ? describeCommand(now.command, mismatch.callSite)
      : `wait for ${now.waitsFor}${mismatch.callSite === undefined ? "" : ` (${mismatch.callSite})`} without issuing the recorded command`;
  const lines = [
    `The code of ${start.service}/${start.handler} no longer matches the journal of ${start.invocationId}, at command ${commandIndex}.`,
    `  recorded: ${describeCommand(recorded)}`,
    `  now:      ${doesNow}`,
  ];
  const difference = "command" in now ? now.difference : undefined;
  if (difference !== undefined && difference.field !== "type" && difference.field !== "name") {
    const values = PAYLOAD_FIELDS.has(difference.field) ? "" : `: ${describeValues(difference)}`;
    lines.push(`  difference in ${difference.field}${values}`);
  }
  lines.push(
    `Recorded on deployment ${start.recordedOn === "" ? start.deployment : start.recordedOn}, running on ${start.deployment}.`,
  );
  lines.push(`Likely cause: ${likelyCause(mismatch)}`, ...otherCause(start), ...remediations(start));
  return lines.join("\n");
}

function likelyCause({ recorded, later, now }: JournalMismatch): string {
  const was = `${commandVerb(recorded)}${commandTargetText(recorded)}`;
  if (!("command" in now)) return `the code has changed: ${was} was removed, or moved after the wait.`;
  const { command } = now;
  if (now.shift !== undefined)
    return `the code has changed: it ${now.shift.change} before ${was}, which could alter values that the invocation has used (${now.shift.detail}).`;
  const is = `${commandVerb(command)}${commandTargetText(command)}`;
  if (later.some((other) => isSameCommand(other, command)))
    return `the code has changed: ${was} was removed, or moved after ${is}.`;
  if (recorded.type === command.type && recorded.name === command.name)
    return "the command's arguments are now computed differently.";
  return `the code has changed: ${is} was inserted before ${was}, or has replaced it.`;
}

/**
 * Suggests nondeterminism as a cause. A deployment's code can change without a new id, so this is never the first
 * suggestion.
 */
function otherCause({ recordedOn, deployment }: StartMessage): readonly string[] {
  if (recordedOn !== "" && recordedOn !== deployment) return [];
  return [
    "If the code has not changed, the handler depends on something that is not recorded, such as a clock, a random number, the environment or a global variable.",
  ];
}

function remediations({ invocationId, recordedOn, deployment }: StartMessage): readonly string[] {
  const resume = `holdfast invocations resume ${invocationId}`;
  const first =
    recordedOn === "" || recordedOn === deployment
      ? [
          "  1. Restore the previous code. The invocation resumes on its next attempt, but invocations that started on the current code can then fail with the same mismatch",
          `  2. Change the code to issue the recorded command at this point again. If the invocation is paused, run: ${resume}`,
        ]
      : [
          `  1. Resume the invocation on its original deployment: ${resume} --on ${recordedOn}`,
          `  2. Deploy code that issues the recorded command at this point again, then run: ${resume} --on latest`,
        ];
  return [
    "Suggested fixes:",
    ...first,
    `  3. Restart with the same input, which repeats the recorded steps: holdfast invocations kill ${invocationId} && holdfast invocations restart ${invocationId}`,
  ];
}

export function isSameCommand(a: Command, b: Command): boolean {
  return a.type === b.type && a.name === b.name && commandTargetText(a) === commandTargetText(b);
}

const VERBS: ReadonlyMap<number, string> = new Map<number, string>([
  [MessageType.Run, "run"],
  [MessageType.Sleep, "sleep"],
  [MessageType.Call, "call"],
  [MessageType.OneWayCall, "send"],
  [MessageType.GetPromise, "promise"],
  [MessageType.PeekPromise, "promise.peek"],
  [MessageType.CompletePromise, "promise.resolve"],
  [MessageType.GetEagerState, "state.get"],
  [MessageType.GetLazyState, "state.get"],
  [MessageType.GetEagerStateKeys, "state.keys"],
  [MessageType.GetLazyStateKeys, "state.keys"],
  [MessageType.SetState, "state.set"],
  [MessageType.ClearState, "state.clear"],
  [MessageType.ClearAllState, "state.clearAll"],
  [MessageType.SendSignal, "sendSignal"],
  [MessageType.AttachInvocation, "attach"],
  [MessageType.GetInvocationOutput, "output"],
  [MessageType.CompleteAwakeable, "resolveAwakeable"],
  [MessageType.Reschedule, "reschedule"],
  [MessageType.WriteStream, "stream.write"],
  [MessageType.AppendList, "list.append"],
  [MessageType.ReadList, "list.read"],
  [MessageType.EmitEvent, "emit"],
  [MessageType.RequestEvent, "waitFor"],
  [MessageType.CancelCalls, "cancel calls"],
  [MessageType.EndCalls, "fail"],
  [MessageType.Output, "return"],
]);

export function commandVerb(command: Command): string {
  return VERBS.get(command.type) ?? messageTypeName(command.type);
}

export function commandTargetText(command: Command): string {
  switch (command.type) {
    case MessageType.Call:
    case MessageType.OneWayCall:
      return command.key === ""
        ? ` ${command.service}/${command.handler}`
        : ` ${command.service}/${command.key}/${command.handler}`;
    case MessageType.GetPromise:
    case MessageType.PeekPromise:
    case MessageType.CompletePromise:
    case MessageType.GetEagerState:
    case MessageType.GetLazyState:
    case MessageType.SetState:
    case MessageType.ClearState:
    case MessageType.WriteStream:
    case MessageType.AppendList:
    case MessageType.ReadList:
      return ` ${JSON.stringify(command.key)}`;
    case MessageType.EmitEvent:
    case MessageType.RequestEvent:
      return ` ${command.event} ${JSON.stringify(command.key)}`;
    case MessageType.SendSignal:
      return ` ${command.signalName ?? (command.index === 1 ? "cancel" : String(command.index))} to ${command.target}`;
    case MessageType.CompleteAwakeable:
      return ` ${command.awakeableId}`;
    default:
      return command.name === undefined ? "" : ` ${JSON.stringify(command.name)}`;
  }
}
