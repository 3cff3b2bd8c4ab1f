/** Bodies of the admin API about rollbacks, and the text with which the CLI and the console describe one. */

import { counted, numberText } from "../counted.ts";
import { capitalized } from "../shown-text.ts";
import { isUncheckable } from "../verdict.ts";
import { type CheckGroup, type TagCounts } from "./check.ts";
import { sentenceTime, withClockTimes } from "./incidents.ts";
import { pauseLine, type LimitRuleInfo } from "./limit-rules.ts";
import type { ReleaseInfo } from "./releases.ts";

/** `POST /services/{service}/roll-back` */
export type RollBackRequest = {
  /** For the audit. Only a dry run needs none. */
  readonly because?: string;
  /** Alias of `because`. */
  readonly reason?: string;
  /** A release's name or ID, or a deployment's ID. Default: the last healthy release; after a rollback, the same release again. */
  readonly to?: string;
  /** The release or deployment that the plan showed as current. The request is rejected if another one was registered since. */
  readonly from?: string;
  /** Allow handlers to disappear. */
  readonly breaking?: boolean;
  /** Also move invocations whose verdict is unknown. */
  readonly unchecked?: boolean;
  readonly dryRun?: boolean;
};

export type RollBack = {
  readonly dryRun: boolean;
  readonly to: { readonly id: string; readonly url: string; readonly createdAt: string };
  /** About the service that was named. Servers that predate the release history omit it. */
  readonly releases?: {
    readonly to: ReleaseInfo;
    readonly from: ReleaseInfo;
    /** Why `to` is the target, as text for people. */
    readonly why: string;
    /** The releases between the two, newest first. */
    readonly skipped: readonly ReleaseInfo[];
    /** The releases whose open invocations move if they are compatible. */
    readonly sources: readonly ReleaseInfo[];
    /** The target's address reported the release's name. Otherwise only its manifest could be compared. */
    readonly isVerified: boolean;
  };
  /** The one that was named, then the others that `to` serves and that go back with it. `wasBack`: new calls went to `to` already. */
  readonly services: ReadonlyArray<{
    readonly service: string;
    readonly from: string;
    readonly wasBack: boolean;
  }>;
  /** Handlers that disappear, or change their kind. */
  readonly breaks: readonly string[];
  readonly warnings: readonly string[];
  /** Open invocations that fit, and go back. */
  readonly going: {
    readonly count: number;
    /** Of these: they sleep or wait, and do so again after a replay. */
    readonly waiting: number;
    /** They have an attempt in flight, and move when its current step ends. */
    readonly running: number;
    /** An operator has paused them, and they stay paused. The rest is tried at once. */
    readonly held: number;
    /** Their verdict is unknown, or the values of their completed steps were not all compared. */
    readonly unchecked: number;
    readonly tags: TagCounts;
  };
  /** Queued calls that have had no attempt yet, and whose handler `to` has. They begin on `to`. */
  readonly notBegun: number;
  /** Delayed calls that were sent since `to` was replaced. They start on `to`. Servers of version 0.1.0 omit it. */
  readonly delayed?: number;
  /** Open invocations that stay where they are, and why. */
  readonly staying: readonly CheckGroup[];
  /** What has failed permanently since the release. Where a caller has failed with it, that one stands in its place. */
  readonly failed: {
    readonly count: number;
    /** At most 1,000, for a restart from the failed step. */
    readonly ids: readonly string[];
    readonly tags: TagCounts;
    /** The failure of one of them. */
    readonly example?: string;
    /** The most common errors, with one message for each. Business errors are included. */
    readonly errors?: ReadonlyArray<{ readonly message: string; readonly count: number }>;
  };
  /** Pauses of these services, which go on. */
  readonly pauses: readonly LimitRuleInfo[];
  /** The requests that undo this one, in order. `to` is a deployment, and `release` identifies its release. */
  readonly undo: ReadonlyArray<{ readonly service: string; readonly to: string; readonly release?: string }>;
};

const VALUES_SHOWN = 10;

/** The plan or its result, in the present tense. It leaves out the details of `staying`, `failed` and `undo`. */
export function rollBackSentences(rollBack: RollBack, now: number): readonly string[] {
  return [...targetSentences(rollBack, now), ...invocationSentences(rollBack)].filter(
    (each) => each !== false,
  );
}

function targetSentences({ to, services, releases }: RollBack, now: number): ReadonlyArray<string | false> {
  const [named, ...rest] = services;
  const others = rest.filter(({ wasBack }) => !wasBack);
  const registered = withClockTimes(sentenceTime(Date.parse(releases?.to.registeredAt ?? to.createdAt)), now);
  const target = `${releases?.to.name ?? "deployment"} (${to.id} at ${to.url}, registered ${registered})`;
  return [
    named?.wasBack === true
      ? `New calls of ${named.service} already go to ${target}.`
      : `New calls of ${named?.service} go to ${target} instead of ${releases?.from.name ?? named?.from}.`,
    releases?.why ?? false,
    ...(releases?.skipped ?? []).map(
      ({ name, health, healthReason }) => `Skipped ${name} (${health}): ${healthReason}.`,
    ),
    releases?.isVerified === false &&
      "The handlers there match the registration. They report no release name, so the server cannot verify their code.",
    others.length > 0 &&
      `That deployment also serves ${others.map(({ service }) => service).join(", ")}, which ${others.length === 1 ? "goes" : "go"} back too.`,
  ];
}

function invocationSentences({
  going,
  notBegun,
  staying,
  pauses,
  releases,
}: RollBack): ReadonlyArray<string | false> {
  const { count, waiting, running, held, unchecked, tags } = going;
  const stay = staying.reduce((sum, group) => sum + group.count, 0);
  const retried = count - waiting - running - held;
  const sources = releases?.sources.map(({ name }) => name) ?? [];
  return [
    count > 0 && `${counted(count, "open invocation goes", "open invocations go")} back${whoseText(tags)}.`,
    count + stay > 0 && sources.length > 1 && `Open invocations are taken from ${sources.join(", ")}.`,
    count + stay === 0 && "There are no open invocations to move.",
    retried > 0 &&
      `${counted(retried, "is", "are")} retried${pauses.length === 0 ? " immediately" : ""}, without repeating a step that has succeeded.`,
    waiting > 0 && `${counted(waiting, "is waiting, and continues", "are waiting, and continue")} to wait.`,
    running > 0 &&
      `${counted(running, "has an attempt in flight, and moves", "have an attempt in flight, and move")} when the current step or attempt ends.`,
    held > 0 &&
      `${counted(held, "was paused by an operator, and stays", "were paused by an operator, and stay")} paused.`,
    unchecked > 0 &&
      `${counted(unchecked, "is", "are")} not fully checked: an incompatible invocation can stop with a journal mismatch, fail, repeat a step, or continue with other values.`,
    notBegun > 0 && `${counted(notBegun, "queued call begins", "queued calls begin")} there.`,
    stay > 0 && `${counted(stay, "stays where it is", "stay where they are")}: keep that deployment running.`,
  ];
}

/** The field `from` of the request that confirms this plan: the release that was current when the plan was made. */
export function confirmedFrom({ releases, services: [named] }: RollBack): string {
  if (releases === undefined) return named?.from ?? "";
  return named?.wasBack === true ? releases.to.id : releases.from.id;
}

/** Warnings to show before the confirmation. */
export function rollBackCautions(rollBack: RollBack): readonly string[] {
  const { dryRun, services, breaks, warnings, delayed = 0, pauses } = rollBack;
  const target = rollBack.releases?.to.name ?? rollBack.to.id;
  return [
    ...breaks.map((text) => (dryRun ? `${capitalized(text)}.` : `You accepted a breaking change: ${text}.`)),
    ...warnings,
    ...(delayed > 0
      ? [
          `${counted(delayed, "delayed call was", "delayed calls were")} sent since ${target} was replaced, and will start on it. ${target} must accept the input.`,
        ]
      : []),
    ...pauses.map((rule) => `${pauseLine(rule)}. Moved invocations wait until the pause ends.`),
    ...(dryRun && services.some(({ wasBack }) => !wasBack)
      ? [
          `Only the code changes. The server cannot check that ${target} works with today's data, credentials and other services.`,
        ]
      : []),
  ];
}

/** Undefined if nothing has failed. */
export function rollBackFailures({ failed }: RollBack): string | undefined {
  const { count, tags, example, errors = [] } = failed;
  if (count === 0) return undefined;
  const rest = errors.reduce((left, error) => left - error.count, count);
  const parts = [
    ...errors.map((error) => `${numberText(error.count)} with "${error.message}"`),
    ...(rest > 0 ? [`${numberText(rest)} with other errors`] : []),
  ];
  const single = example === undefined ? "" : ` For example: ${example}`;
  const why =
    errors.length > 1
      ? ` Errors: ${parts.join(", ")}. A restart runs all of them, including ordinary business failures.`
      : single;
  return `${counted(count, "invocation has", "invocations have")} failed permanently since the release${whoseText(tags)}.${why}`;
}

/** Number of invocations that stay only because their verdict is unknown. */
export function uncheckable({ staying }: RollBack): number {
  return staying.reduce((sum, group) => sum + (isUncheckable(group) ? group.count : 0), 0);
}

/** " (customer: ada, bo and 18 more)" */
function whoseText(tags: TagCounts): string {
  const each = tags.map(({ name, distinct, values }) => {
    const shown = values.slice(0, VALUES_SHOWN).map(({ value }) => value);
    const more = distinct - shown.length;
    return `${name}: ${shown.join(", ")}${more > 0 ? ` and ${numberText(more)} more` : ""}`;
  });
  return each.length === 0 ? "" : ` (${each.join("; ")})`;
}
