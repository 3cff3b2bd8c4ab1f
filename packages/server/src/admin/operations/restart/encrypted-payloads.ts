/**
 * A restart recognizes a command whose order can change by its payload. The ciphertext of an equal value differs with the nonce and
 * the current key, so the plan supplies the original's ciphertext, which the SDK reuses if the decrypted values are equal.
 */
import type { PausableWork } from "@holdfast/engine";
import {
  callIdentity,
  commandBodyHash,
  commandPayload,
  encodeBase64,
  isCallInputIdentity,
  type EndpointManifest,
  type InheritedCommand,
} from "@holdfast/protocol";

import { truncateForList } from "../../../base/index.ts";
import type { JournalAnalysis } from "../journal/command-history.ts";
import { BYTES_PER_WORK_UNIT } from "../journal/cooperative-work.ts";
import { stepLabel, type Step } from "../journal/journal-step.ts";
import { isEncrypted } from "../journal/step-result-type.ts";
import type { RestartAnswers } from "./operator-choices.ts";

/** The SDK may compare a command with every ciphertext. The bytes count toward the size of the inheritance. */
const [CIPHERTEXTS_MAX, CIPHERTEXT_BYTES_MAX] = [1_000, 2 * 2 ** 20];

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

/** The commands of one invocation whose ciphertext the restart supplies. */
export class SuppliedCiphertexts {
  readonly #steps = new Set<Step>();
  readonly #isSupported: boolean;
  #bytes: number;

  /** `manifest` is that of the restart's deployment, and `usedBytes` the size of the inheritance so far. */
  constructor(manifest: EndpointManifest | undefined, usedBytes: number) {
    this.#isSupported = comparesDecrypted(manifest);
    this.#bytes = usedBytes;
  }

  /** Returns the reason if the SDK will not be able to compare the command's payload. */
  blocker(step: Step): string | undefined {
    const [payload, ...others] = commandPayload(step.command);
    if (!this.#isSupported) return "the handler's SDK is too old to compare encrypted values";
    if (payload === undefined || others.length > 0) return "several encrypted items cannot be compared";
    if (this.#steps.size >= CIPHERTEXTS_MAX || this.#bytes + payload.length > CIPHERTEXT_BYTES_MAX)
      return "the restart has too many encrypted values to compare";
    return undefined;
  }

  /** Supplies the command's ciphertext, or adds a warning to the plan if the SDK will not be able to compare it. */
  supplyOrWarn(step: Step, { table }: RestartAnswers): void {
    const blocker = this.blocker(step);
    if (blocker === undefined) {
      this.#steps.add(step);
      this.#bytes += commandPayload(step.command)[0]?.length ?? 0;
      return;
    }
    const condition =
      "parameter" in step.command ? "the encryption key has changed" : "the handler reaches it again";
    table.addWarning(
      truncateForList(`${stepLabel(step)} is not recognized if ${condition}, because ${blocker}`),
    );
  }

  /** Returns the ciphertext in base64, if it is supplied. */
  of(step: Step): string | undefined {
    const [payload] = this.#steps.has(step) ? commandPayload(step.command) : [];
    return payload && encodeBase64(payload);
  }

  /** Describes the supplied inputs of calls, and those of `inherited` that the invocation did not reach. */
  *callInputs(
    { work }: JournalAnalysis,
    inherited: readonly InheritedCommand[] = [],
  ): PausableWork<InheritedCommand[]> {
    const earlier = inherited.filter(({ identity }) => isCallInputIdentity(identity));
    const inputs: InheritedCommand[] = [];
    const counts = new Map<string, number>();
    for (const step of this.#steps.size + earlier.length === 0 ? [] : work) {
      yield 1 + step.body.length / BYTES_PER_WORK_UNIT;
      const call = callIdentity(step.command);
      const identity = call && commandBodyHash(step.command, call);
      if (identity === undefined) continue;
      const [occurrence, value] = [counts.get(identity) ?? 0, this.of(step)];
      counts.set(identity, occurrence + 1);
      if (value !== undefined) inputs.push({ identity, occurrence, value });
    }
    return [
      ...inputs,
      ...earlier.filter(({ identity, occurrence }) => occurrence >= (counts.get(identity) ?? 0)),
    ];
  }
}
