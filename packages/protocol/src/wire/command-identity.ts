/** Matches commands with the `InheritedCommand` entries of a restart. */
import { hash32 } from "../values/hash32.ts";
import { MessageType, type Command, type ProtocolMessage } from "./message.ts";
import { stepRole, type StepRole } from "./step-role.ts";

/** Older journals record no role, so the roles that `stepRole` cannot distinguish there share an identity. */
const STEP_CLASSES: Partial<Record<StepRole, string>> = {
  clock: "clock",
  ticket: "ticket",
  undo: "undo",
  "undo-ticket": "undo",
};

/** Returns true for a command that is recorded but not applied, because an earlier invocation has applied it. */
export function isInheritedAsApplied(message: ProtocolMessage): boolean {
  const command = message as Command;
  return (
    command.isKept === true && command.type !== MessageType.Run && commandIdentity(command) !== undefined
  );
}

/** Identifies a command apart from its position. Returns undefined if it cannot be an `InheritedCommand`. Identities are stored. */
export function commandIdentity(command: Command): string | undefined {
  switch (command.type) {
    case MessageType.Run:
      return `${STEP_CLASSES[stepRole(command)] ?? "run"}:${command.name ?? ""}`;
    case MessageType.SetState:
    case MessageType.ClearState:
      return `write:${command.key}`;
    case MessageType.AppendList:
      return `append:${command.key}`;
    case MessageType.EmitEvent:
      return `event:${JSON.stringify([command.scope, command.event, command.key])}`;
    case MessageType.SendSignal:
      return `signal:${JSON.stringify([command.target, command.signalName ?? command.index])}`;
    case MessageType.CompleteAwakeable:
      return `awakeable:${command.awakeableId}`;
    case MessageType.WriteStream:
      return `stream:${command.scope}/${command.key}`;
    default:
      return undefined;
  }
}

/**
 * Identifies a call apart from its input, by the same fields as the engine's `restartCallIdentity`. The engine matches calls itself,
 * so an `InheritedCommand` with this identity keeps nothing. It only supplies the ciphertext of the original's input.
 */
export function callIdentity(command: Command): string | undefined {
  if (!("parameter" in command)) return undefined;
  const { type, scope = "", service, handler, key, idempotencyKey = "" } = command;
  return `call:${JSON.stringify([type, scope, service, handler, key, idempotencyKey])}`;
}

/** Returns the identity from which `commandBodyHash` has computed `hashed`, or undefined if `hashed` contains no hash. */
export function identityWithoutHash(hashed: string): string | undefined {
  return /^-?\d+:(.*)$/s.exec(hashed)?.[1];
}

/** True for an identity that `commandBodyHash` has computed from a `callIdentity`. */
export function isCallInputIdentity(hashed: string): boolean {
  return identityWithoutHash(hashed)?.startsWith("call:") === true;
}

/** Returns the values that a call, an event, an append or a signal carries. */
export function commandPayload(command: Command): readonly Uint8Array[] {
  if ("parameter" in command) return [command.parameter];
  if ("items" in command) return command.items;
  if (command.type === MessageType.EmitEvent) return [command.value];
  return "result" in command && command.result.kind === "value" ? [command.result.value] : [];
}

/** Identifies a command whose order can change by the 32-bit FNV-1a hash of its payload. */
export function commandBodyHash(command: Command, identity = commandIdentity(command)): string | undefined {
  const payload = commandPayload(command);
  if (identity === undefined || payload.length === 0) return undefined;
  let hash: number | undefined;
  for (const bytes of payload) hash = hash32(bytes, hash);
  return `${hash}:${identity}`;
}
