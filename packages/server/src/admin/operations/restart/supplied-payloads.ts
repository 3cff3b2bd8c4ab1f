/**
 * A restart recognizes a command whose order can change by its payload. The bytes of an equal value differ after a change to a struct,
 * or with the nonce and the current key. The plan therefore supplies the original's payload, which the SDK reuses for an equal value.
 */
import type { PausableWork } from "@holdfast/engine";
import {
  callIdentity,
  commandBodyHash,
  commandPayload,
  encodeBase64,
  isEncrypted,
  type EndpointManifest,
  type InheritedCommand,
} from "@holdfast/protocol";

import type { JournalAnalysis } from "../journal/command-history.ts";
import { BYTES_PER_WORK_UNIT } from "../journal/cooperative-work.ts";
import type { Step } from "../journal/journal-step.ts";
import type { RestartQuestionArgs } from "./step-decisions.ts";
import { doubtRecognition } from "./step-doubts.ts";

/** The SDK may compare a command with every payload. The bytes count toward the size of the inheritance. */
const [PAYLOADS_MAX, CIPHERTEXT_BYTES_MAX, PLAINTEXT_BYTES_MAX] = [1_000, 2 * 2 ** 20, 256 * 1024];

export function callInputIdentity({ command }: Step): string | undefined {
  const call = callIdentity(command);
  return call && commandBodyHash(command, call);
}

export function hasEncryptedPayload({ command }: Step): boolean {
  return commandPayload(command).some((payload) => isEncrypted(payload));
}

/**
 * Every SDK with `evolvesStructs` that can encrypt compares decrypted payloads, and so does the TypeScript SDK since 0.7. A new flag
 * would need an edition, because the state machine compares unknown flags when a deployment registers again.
 */
function comparesDecrypted(manifest: EndpointManifest | undefined): boolean {
  const [, major, minor] = /^holdfast-sdk-typescript\/(\d+)\.(\d+)\./.exec(manifest?.sdk ?? "") ?? [];
  return manifest?.evolvesStructs === true || Number(major) > 0 || Number(minor) >= 7;
}

/** The commands of one invocation whose payload the restart supplies. */
export class SuppliedPayloads {
  readonly #payloads = new Map<Step, Uint8Array>();
  readonly #manifest: EndpointManifest | undefined;
  readonly #budget: { readonly bytes: number };
  #bytes = 0;

  /** `manifest` is that of the restart's deployment. `budget` has the size of the rest of the inheritance, and grows with it. */
  constructor(manifest: EndpointManifest | undefined, budget: { readonly bytes: number }) {
    [this.#manifest, this.#budget] = [manifest, budget];
  }

  #hasCapacity({ length }: Uint8Array, bytesMax: number): boolean {
    return this.#payloads.size < PAYLOADS_MAX && this.#budget.bytes + this.#bytes + length <= bytesMax;
  }

  #supply(step: Step, bytesMax: number): void {
    const [payload] = commandPayload(step.command);
    if (payload === undefined || this.#payloads.has(step) || !this.#hasCapacity(payload, bytesMax)) return;
    this.#payloads.set(step, payload);
    this.#bytes += payload.length;
  }

  /** Returns the reason if the SDK will not be able to compare the command's encrypted payload. */
  blocker(step: Step): string | undefined {
    const [payload, ...others] = commandPayload(step.command);
    if (!comparesDecrypted(this.#manifest)) return "the handler's SDK is too old to compare encrypted values";
    if (payload === undefined || others.length > 0) return "several encrypted items cannot be compared";
    if (!this.#hasCapacity(payload, CIPHERTEXT_BYTES_MAX))
      return "the restart has too many encrypted values to compare";
    return undefined;
  }

  /** Supplies the command's ciphertext, or raises a doubt if the SDK will not be able to compare it. */
  supplyOrDoubt(step: Step, context: RestartQuestionArgs): void {
    const blocker = this.blocker(step);
    if (blocker === undefined) return this.#supply(step, CIPHERTEXT_BYTES_MAX);
    const condition =
      "parameter" in step.command ? "the encryption key has changed" : "the handler reaches it again";
    doubtRecognition(context, step, "unrecognized", `is not recognized if ${condition}, because ${blocker}`);
  }

  /**
   * Returns the payload for a kept command that only its payload identifies. An SDK with `evolvesStructs` also needs unencrypted
   * payloads. Without a payload, only the hash identifies the command.
   */
  encode(step: Step): Pick<InheritedCommand, "value"> {
    if (this.#manifest?.evolvesStructs === true) this.#supply(step, PLAINTEXT_BYTES_MAX);
    const payload = this.#payloads.get(step);
    return payload === undefined ? {} : { value: encodeBase64(payload) };
  }

  /** Describes the supplied inputs of calls. */
  *callInputs({ work }: JournalAnalysis): PausableWork<InheritedCommand[]> {
    const inputs: InheritedCommand[] = [];
    const counts = new Map<string, number>();
    for (const step of this.#payloads.size === 0 ? [] : work) {
      yield 1 + step.body.length / BYTES_PER_WORK_UNIT;
      const identity = callInputIdentity(step);
      if (identity === undefined) continue;
      const occurrence = counts.get(identity) ?? 0;
      counts.set(identity, occurrence + 1);
      if (this.#payloads.has(step)) inputs.push({ identity, occurrence, ...this.encode(step) });
    }
    return inputs;
  }
}
