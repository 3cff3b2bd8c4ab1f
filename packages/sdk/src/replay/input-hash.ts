/**
 * Hashes the input of a command, to compare it without keeping it in memory. It is shown to operators, and checks use it to tell
 * whether running invocations would survive a new version of their code. The engine decides nothing by it.
 */
import { MessageType, type Command } from "@holdfast/protocol";

const OFFSET_BASIS = 0x811c9dc5;
const PRIME = 0x01000193;

/** FNV-1a over the bytes, 32 bits. */
export function hash32(bytes: Uint8Array): number {
  let hash = OFFSET_BASIS;
  // Iterating with `of` takes fourteen times as long.
  for (let at = 0; at < bytes.length; at++) hash = Math.imul(hash ^ (bytes[at] ?? 0), PRIME);
  return hash >>> 0;
}

/** Hash of the value that the user passed to a command; `undefined` for commands without one. */
export function inputHash(command: Command): number | undefined {
  switch (command.type) {
    case MessageType.Call:
    case MessageType.OneWayCall:
      return hash32(command.parameter);
    case MessageType.SetState:
      return hash32(command.value);
    case MessageType.CompletePromise:
    case MessageType.CompleteAwakeable:
    case MessageType.SendSignal:
      return command.result.kind === "value" ? hash32(command.result.value) : undefined;
    default:
      return undefined;
  }
}
