/**
 * The rules under which an invocation runs. Its first command records them, so a release that selects other rules affects only new
 * invocations. Without a recorded command, the invocation has had no effect, and gets the rules of the current code.
 *
 * To add a rule, add it to `RuleFlag`, select it in `DeclaredRules.flags`, and read it with `has`.
 */
import type { CancellationMode, Command, HeaderPair, StartMessage } from "@holdfast/protocol";

/** These keys are entries of `positions`, because older servers drop unknown fields when they re-encode a command. */
const RULES_KEY = "rules";
/** Release 0.6 compares the whole value of `RULES_KEY`, so later rules have their own key. */
const FLAGS_KEY = "flags";
const EXACT_INTEGERS_KEY = "exactIntegers";

/** The rules since release 0.7. Journals store these names, separated by spaces. */
export type RuleFlag =
  /** A wait that loses a `Promise.race` or `Promise.any` leaves its message to the next wait. See `native-races.ts`. */
  "races";

/** The rules that a handler's current code selects. */
export interface DeclaredRules {
  /** True if new invocations get the rules of `holdfast/v1`. */
  readonly isV1?: boolean | undefined;
  readonly cancellation?: CancellationMode | undefined;
  readonly undoIfUnknown?: boolean | undefined;
  /** Not a rule of the invocation, because each step and call records it. See `undo-order.ts`. */
  readonly concurrentUndos?: boolean | undefined;
  readonly flags?: readonly RuleFlag[] | undefined;
  readonly exactIntegers?: readonly string[] | undefined;
}

export class InvocationRules {
  /** Undefined if the invocation began on an earlier release of the SDK or the server. */
  cancellation: CancellationMode | undefined;
  /**
   * Defined if the handler receives unsafe integers as bigints. Lists the fields of the input whose other integers are bigints
   * too. It has no getter, because every step reads it.
   */
  exactIntegers: readonly string[] | undefined;
  readonly #declared: DeclaredRules;
  /** "v1", or "undo-if-unknown" if the invocation began on a handler of `holdfast` with that option. */
  #base: string | undefined = undefined;
  #flags: readonly string[] | undefined;
  #beganOnOlderSdk = false;

  constructor(start: StartMessage, declared: DeclaredRules) {
    const { isV1 = false, cancellation = isV1 ? "strict" : "once", undoIfUnknown } = declared;
    this.#declared = declared;
    if (isV1) this.#base = "v1";
    else if (undoIfUnknown === true) this.#base = "undo-if-unknown";
    this.#flags = declared.flags;
    this.exactIntegers = declared.exactIntegers;
    this.cancellation = start.endsCalls === true || cancellation === "strict" ? cancellation : undefined;
  }

  /** Replaces the rules of the current code with the recorded ones. Call before the handler starts. */
  load({ cancelsBefore, cancellation, positions }: Command): void {
    this.#beganOnOlderSdk = cancelsBefore === undefined;
    this.cancellation = cancellation;
    this.#base = positions?.find(([key]) => key === RULES_KEY)?.[1];
    this.#flags = positions?.find(([key]) => key === FLAGS_KEY)?.[1].split(" ");
    const fields = positions?.find(([key]) => key === EXACT_INTEGERS_KEY)?.[1];
    this.exactIntegers = fields === undefined ? undefined : (JSON.parse(fields) as string[]);
  }

  /** Returns the positions of the first command, with the entries that record the rules. */
  record(positions: Command["positions"]): Command["positions"] {
    const entries: HeaderPair[] = this.#base === undefined ? [] : [[RULES_KEY, this.#base]];
    if (this.#flags?.length) entries.push([FLAGS_KEY, this.#flags.join(" ")]);
    if (this.exactIntegers !== undefined)
      entries.push([EXACT_INTEGERS_KEY, JSON.stringify(this.exactIntegers)]);
    return entries.length === 0 ? positions : [...entries, ...(positions ?? [])];
  }

  has(flag: RuleFlag): boolean {
    return this.#flags?.includes(flag) === true;
  }

  /** True if the invocation started under the rules of `holdfast/v1`, whichever entry point the code imports now. */
  get isV1(): boolean {
    return this.#base === "v1";
  }

  /** True if the first command was recorded by an SDK that does not set `cancelsBefore`. */
  get beganOnOlderSdk(): boolean {
    return this.#beganOnOlderSdk;
  }

  /** The code must also import `holdfast/v1`, so that a rollback to older code does not pause the invocation. */
  get rejectsMisuse(): boolean {
    return this.isV1 && this.#declared.isV1 === true;
  }

  /** The default for steps. A switch to `holdfast/v1` makes the option redundant, so its removal must not turn it off. */
  get undoesUnknownSteps(): boolean {
    const { isV1, undoIfUnknown } = this.#declared;
    return undoIfUnknown ?? (this.isV1 || (isV1 === true && this.#base === "undo-if-unknown"));
  }

  /** True if the code may rely on strict cancellation, even though an in-flight invocation may have the older rule. */
  get expectsStrictCancellation(): boolean {
    const { isV1, cancellation } = this.#declared;
    return cancellation === undefined ? isV1 === true || this.isV1 : cancellation === "strict";
  }
}
