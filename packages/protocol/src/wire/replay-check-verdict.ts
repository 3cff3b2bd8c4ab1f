/**
 * A replay check replays one journal against code without executing any step, call or send. It is a session whose Start has
 * `isTrial`. The SDK responds with one message, which contains the verdict.
 */

import type { HandlerEndpoint } from "./endpoint.ts";
import type { EndpointManifest, HandlerKind } from "./manifest.ts";
import {
  toProtocolError,
  type ErrorMessage,
  type JournalMessage,
  MessageType,
  type SdkMessage,
  type StartMessage,
} from "./message.ts";
import { isLookAheadResult, type LookAheadResult } from "./replay-look-ahead-result.ts";

export type Verdict = (ReplayFinding | { readonly kind: "goes-on" }) & {
  /** The results of `ctx.since` during the replay, by name. */
  readonly since?: ReadonlyArray<readonly [name: string, answer: boolean]>;
  /**
   * The result of the look-ahead beyond the end of the journal. Absent if the verdict does not depend on a baseline. Older
   * SDKs do not send it.
   */
  readonly outlook?: LookAheadResult;
  /** The invocation is compatible only because it fails in the same way with its current code. */
  readonly failsAlready?: true;
  /** The current code was needed for a comparison but did not respond, so a later check may give a different verdict. */
  readonly isProvisional?: true;
  /**
   * The journal replayed without a mismatch, but the SDK did not look ahead. The verdict is unknown unless the
   * subject has `isAtCommand`.
   */
  readonly replays?: true;
};

/** Why an invocation is incompatible with the code ("stops"), or why that is unknown ("cannot-tell"). */
export type ReplayFinding = {
  readonly kind: "stops" | "cannot-tell";
  readonly cause: ReplayFindingCause;
  /** The recorded command at which the replay ends, e.g. "`migrate`". */
  readonly at?: string;
  /** Line of the new code, e.g. "deploy.ts:41". */
  readonly place?: string;
  /** The reason, such as "the new code calls `backup` first". It contains none of the invocation's data. */
  readonly reason: string;
  /** The suggested change that would make the invocation compatible or allow a definite verdict. */
  readonly edit?: string;
  /** The specific difference in this invocation. It may contain the invocation's data. */
  readonly detail?: string;
};

export type ReplayFindingCause =
  /** The code issues different commands than the journal contains. */
  | "inserted"
  | "removed"
  | "moved"
  | "replaced"
  | "other-arguments"
  /**
   * A random value, awakeable or signal that the invocation has already used would, or might, be assigned to a different
   * `ctx` call in the new code.
   */
  | "other-values"
  /** A step that the invocation has started no longer has an undo function. */
  | "undo-removed"
  /** The new code no longer waits for a signal or an awakeable that the invocation is waiting for. */
  | "other-wait"
  /** The new code uses state without a value in place of stored state. */
  | "other-state"
  /** The `key` function of an event that started the invocation no longer returns the recorded key. */
  | "event-key"
  /** A stored value does not match a schema. */
  | "schema"
  | "throws"
  | "handler-gone"
  /** Used only for invocations that are waiting for a code version that no deployment serves. */
  | "deployment-removed"
  | "handler-kind"
  /** The verdict depends on what the current code does, and that code is gone, unreachable or has an older SDK. */
  | "no-baseline"
  /** The code reads stored data that the replay check was not given. */
  | "stored-data"
  /** The handler neither returns nor waits on `ctx`. */
  | "hangs"
  /** The codec cannot decode a stored value. */
  | "unreadable"
  /** The code reads a field that an export omitted. */
  | "left-out"
  /** The code uses a Restate SDK or an older Holdfast SDK. */
  | "sdk"
  | "unreachable";

export const COMPATIBLE_VERDICT: Verdict = { kind: "goes-on" };

/** The code of the Error message that ends a replay check. Its `message` is the verdict as JSON. */
export const REPLAY_VERDICT_CODE = 572;
/** The maximum length of each string in a verdict, in characters. */
const TEXT_MAX = 1_000;

export function encodeReplayVerdict(verdict: Verdict): ErrorMessage {
  return toProtocolError(REPLAY_VERDICT_CODE, JSON.stringify(verdict));
}

/** Extracts and validates the verdict from the response to a replay check, which comes from another program. */
export function parseReplayVerdict(message: SdkMessage): Verdict {
  const isVerdict = message.type === MessageType.Error && message.code === REPLAY_VERDICT_CODE;
  const fields = isVerdict ? parseFields(message.message) : {};
  const { kind, cause, reason, since, outlook } = fields;
  const answers = {
    ...(Array.isArray(since) && since.every(isAnswer) ? { since } : {}),
    ...(isLookAheadResult(outlook) ? { outlook } : {}),
  };
  if (kind === "goes-on") return { kind, ...answers };
  if ((kind !== "stops" && kind !== "cannot-tell") || typeof cause !== "string" || typeof reason !== "string")
    return noResponseFinding("its response is not a verdict");
  const texts = ["at", "place", "reason", "edit", "detail"].flatMap((name) => {
    const text = fields[name];
    return typeof text === "string" ? [[name, text.slice(0, TEXT_MAX)] as const] : [];
  });
  return { kind, cause: cause as ReplayFindingCause, reason, ...Object.fromEntries(texts), ...answers };
}

function isAnswer(value: unknown): value is readonly [string, boolean] {
  return Array.isArray(value) && typeof value[0] === "string" && typeof value[1] === "boolean";
}

function parseFields(json: string): Readonly<Record<string, unknown>> {
  try {
    return { ...(JSON.parse(json) as object) };
  } catch {
    return {};
  }
}

/**
 * Returns true for an unknown verdict that `--unchecked` can override in a rollback. Returns false if the target deployment
 * did not respond, because that check is repeated instead.
 */
export function isUncheckableFinding({ kind, cause }: ReplayFinding): boolean {
  return kind === "cannot-tell" && cause !== "unreachable";
}

export function noResponseFinding(why: string): ReplayFinding {
  return {
    kind: "cannot-tell",
    cause: "unreachable",
    reason: "the new code did not return a verdict",
    detail: why,
  };
}

/** The facts about an invocation that are known without its journal. */
export type ReplayCheckSubject = {
  readonly service: string;
  readonly handler: string;
  readonly kind: HandlerKind;
  readonly usesRestateSdk: boolean;
  /**
   * Set if the invocation is at a recorded step, or is suspended on recorded commands only, and has no named signal that new
   * code could miss. A replay without a look-ahead then compares everything that the invocation is waiting for.
   */
  readonly isAtCommand?: true;
  /** Set for an open batch, and for a batch that has not started. */
  readonly isBatch?: true;
  /** Present if the subject is the next run of a schedule. */
  readonly schedule?: { readonly name: string; readonly hasKey: boolean; readonly isDeclared: boolean };
};

/** Returns the objection that follows from the manifest alone, or undefined if a replay check is needed. */
export function manifestReplayFinding(
  manifest: EndpointManifest,
  subject: ReplayCheckSubject,
): ReplayFinding | undefined {
  const { service, handler, kind, usesRestateSdk } = subject;
  const now = manifest.services
    .find(({ name }) => name === service)
    ?.handlers.find(({ name }) => name === handler);
  const finding = subject.schedule && scheduleFinding(subject, subject.schedule.hasKey, now?.kind);
  if (finding !== undefined) return finding;
  if (now === undefined) return missingHandlerFinding(subject);
  if (subject.isBatch === true && now.batch === undefined) {
    const reason = "the input is a batch of events, but the handler no longer has the option batch";
    return {
      kind: "stops",
      cause: "handler-kind",
      reason,
      edit: "Keep the option until the open batches have completed",
    };
  }
  if (usesRestateSdk || manifest.restate !== undefined) {
    const reason = "Restate's SDKs cannot replay a journal without executing steps";
    const edit =
      "Register the new code at a different address, and keep the old deployment until it has drained";
    return { kind: "cannot-tell", cause: "sdk", reason, edit };
  }
  if (manifest.judges !== true) return olderSdkFinding("replay journals without executing steps");
  if (now.kind === kind) return undefined;
  const reason = `the handler's kind has changed from "${kind}" to "${now.kind}"`;
  return { kind: "cannot-tell", cause: "handler-kind", reason, edit: "Give the changed handler a new name" };
}

export function olderSdkFinding(ability: string): ReplayFinding {
  const reason = `the SDK of the new code is too old to ${ability}`;
  return { kind: "cannot-tell", cause: "sdk", reason, edit: "Upgrade the SDK that the new code uses" };
}

/**
 * Returns the reason why the server would reject every run of a schedule, if any. `now` is the kind of its handler in the
 * new code.
 */
function scheduleFinding(
  subject: ReplayCheckSubject,
  hasKey: boolean,
  now: HandlerKind | undefined,
): ReplayFinding | undefined {
  const edit = "Leave the handler unchanged, or update or delete the schedule";
  if (now === undefined) return { ...missingHandlerFinding(subject), edit };
  // Each run of a workflow gets a generated key.
  if (now === "run" || hasKey === (now !== "plain")) return undefined;
  const reason = hasKey
    ? "the schedule has a key, but the handler no longer accepts one"
    : "the handler now requires a key, but the schedule has none";
  return { kind: "stops", cause: "handler-kind", reason, edit };
}

export function missingHandlerFinding({
  service,
  handler,
}: Pick<ReplayCheckSubject, "service" | "handler">): ReplayFinding {
  return {
    kind: "stops",
    cause: "handler-gone",
    reason: `the new code has no handler ${service}/${handler}`,
    edit: "Keep the handler under this name until its invocations have completed",
  };
}

const NO_FETCHED_READS_FINDING: ReplayFinding = {
  kind: "stops",
  cause: "sdk",
  reason: "the invocation has read a large state, and the SDK of the new code is too old to replay that read",
  edit: "Upgrade the SDK that the new code uses",
};

/** Runs a replay check against in-process handlers. Their manifest must have `judges`. */
export function runInProcessReplayCheck(
  endpoint: HandlerEndpoint,
  start: StartMessage,
  journal: readonly JournalMessage[],
): Promise<Verdict> {
  // An older SDK may replay this journal, but the server would not let it run the invocation.
  if (endpoint.fetchesState !== true && journal.some((entry) => "isFetched" in entry))
    return Promise.resolve(NO_FETCHED_READS_FINDING);
  return new Promise((resolve) => {
    const sdk = endpoint.open(
      { ...start, isTrial: true },
      {
        receive: (message) => resolve(parseReplayVerdict(message)),
        closed: (reason) => resolve(noResponseFinding(reason)),
      },
    );
    for (const message of journal) sdk.receive(message);
  });
}
