/** Admin API bodies for rollbacks, and the text that the CLI and the console use to describe one. */

import { capitalize } from "../text/format-text.ts";
import { countNoun, formatNumber } from "../text/pluralize.ts";
import { isUncheckableFinding } from "../wire/replay-check-verdict.ts";
import { type IncompatibleGroup, type TagValueFrequencies } from "./compatibility-check.ts";
import type { DeclarationChange } from "./declarations.ts";
import { formatIncidentTime, localizeTimes } from "./incidents.ts";
import { formatPause, type LimitRuleInfo } from "./limit-rules.ts";
import type { ReleaseInfo } from "./releases.ts";
import type { TriggerChange } from "./triggers.ts";

/** `POST /services/{service}/roll-back` */
export type RollBackRequest = {
  /** The reason, for the audit log. Required except in a dry run. */
  readonly because?: string;
  /** Alias of `because`. */
  readonly reason?: string;
  /**
   * The target: a release name, a release ID or a deployment ID. Defaults to the last healthy release. After a rollback,
   * defaults to that rollback's target.
   */
  readonly to?: string;
  /**
   * The release or deployment that the dry run reported as current. The request is rejected if another release has been
   * registered since then.
   */
  readonly from?: string;
  /** Allow handlers to be removed. */
  readonly breaking?: boolean;
  /** Also move invocations whose verdict is unknown. */
  readonly unchecked?: boolean;
  readonly dryRun?: boolean;
};

export type RollBack = {
  readonly dryRun: boolean;
  readonly to: { readonly id: string; readonly url: string; readonly createdAt: string };
  /** The releases of the requested service. Servers that predate the release history omit this field. */
  readonly releases?: {
    readonly to: ReleaseInfo;
    readonly from: ReleaseInfo;
    /** The reason why `to` is the target, as human-readable text. */
    readonly why: string;
    /** The releases between the two, newest first. */
    readonly skipped: readonly ReleaseInfo[];
    /** The releases whose in-flight invocations are moved if they are compatible. */
    readonly sources: readonly ReleaseInfo[];
    /**
     * True if the endpoint at the target's address reported the expected release name. If false, only the endpoint's
     * manifest could be compared.
     */
    readonly isVerified: boolean;
  };
  /**
   * The requested service, followed by the other services of `to` that are rolled back with it. `wasBack` is true if new
   * calls were already routed to `to`.
   */
  readonly services: ReadonlyArray<{
    readonly service: string;
    readonly from: string;
    readonly wasBack: boolean;
  }>;
  /** The handlers that are removed or change their kind. */
  readonly breaks: readonly string[];
  /** Absent if no trigger changes. The warnings are also in `warnings`. */
  readonly triggers?: readonly TriggerChange[];
  /** Absent if there are none. */
  readonly declarations?: readonly DeclarationChange[];
  readonly warnings: readonly string[];
  /** The compatible in-flight invocations, which are moved to `to`. */
  readonly going: {
    readonly count: number;
    /** How many of them are sleeping or waiting. They continue to wait after a replay. */
    readonly waiting: number;
    /** How many have an attempt in flight. Each of these moves when its current step ends. */
    readonly running: number;
    /**
     * How many were paused by an operator. They stay paused. Invocations that are not waiting, running or paused are retried
     * immediately.
     */
    readonly held: number;
    /** How many are retried although a step has run without a stored result. Servers up to release 0.5 omit this field. */
    readonly unstored?: number;
    /** How many have an unknown verdict, or completed steps whose values were not all compared. */
    readonly unchecked: number;
    readonly tags: TagValueFrequencies;
  };
  /** The number of queued calls that have not had an attempt yet and whose handler exists on `to`. They start on `to`. */
  readonly notBegun: number;
  /**
   * The number of delayed calls that were sent after a newer release replaced `to`. They will start on `to`. Servers of
   * release 0.3 omit this field.
   */
  readonly delayed?: number;
  /** The in-flight invocations that are not moved, grouped by reason. */
  readonly staying: readonly IncompatibleGroup[];
  /**
   * The invocations that have failed permanently since the release. If a failure propagated to a caller, only the caller is
   * listed.
   */
  readonly failed: {
    readonly count: number;
    /** The ids of up to 1,000 of these invocations, which can be used to restart them from the failed step. */
    readonly ids: readonly string[];
    readonly tags: TagValueFrequencies;
    /** The failure message of one of them. */
    readonly example?: string;
    /** The most common errors, with one message for each. Business errors are included. */
    readonly errors?: ReadonlyArray<{ readonly message: string; readonly count: number }>;
  };
  /** The pauses of these services. They remain in effect. */
  readonly pauses: readonly LimitRuleInfo[];
  /** The requests that would undo this rollback, in order. `to` is a deployment, and `release` identifies its release. */
  readonly undo: ReadonlyArray<{ readonly service: string; readonly to: string; readonly release?: string }>;
};

const VALUES_SHOWN = 10;

/** Describes a rollback plan or result in the present tense. Omits the details of `staying`, `failed` and `undo`. */
export function describeRollback(rollBack: RollBack, now: number): readonly string[] {
  return [...targetSentences(rollBack, now), ...invocationSentences(rollBack)].filter(
    (each) => each !== false,
  );
}

function targetSentences({ to, services, releases }: RollBack, now: number): ReadonlyArray<string | false> {
  const [named, ...rest] = services;
  const others = rest.filter(({ wasBack }) => !wasBack);
  const registered = localizeTimes(
    formatIncidentTime(Date.parse(releases?.to.registeredAt ?? to.createdAt)),
    now,
  );
  const target = `${releases?.to.name ?? "deployment"} (${to.id} at ${to.url}, registered ${registered})`;
  return [
    named?.wasBack === true
      ? `New calls to ${named.service} already go to ${target}.`
      : `New calls to ${named?.service} go to ${target} instead of ${releases?.from.name ?? named?.from}.`,
    releases?.why ?? false,
    ...(releases?.skipped ?? []).map(
      ({ name, health, healthReason }) => `Skipped ${name} (${health}): ${healthReason}.`,
    ),
    releases?.isVerified === false &&
      "The handlers at that address match the registration, but report no release name, so the server cannot verify their code.",
    others.length > 0 &&
      `That deployment also serves ${others.map(({ service }) => service).join(", ")}, which ${others.length === 1 ? "is" : "are"} rolled back too.`,
  ];
}

function invocationSentences({
  going,
  notBegun,
  staying,
  pauses,
  releases,
  services,
}: RollBack): ReadonlyArray<string | false> {
  const { count, waiting, running, held, unstored = 0, unchecked, tags } = going;
  const stay = staying.reduce((sum, group) => sum + group.count, 0);
  const retried = count - waiting - running - held;
  const sources = releases?.sources.map(({ name }) => name) ?? [];
  return [
    count > 0 &&
      `${countNoun(count, "in-flight invocation moves", "in-flight invocations move")} to that deployment${formatTagSuffix(tags)}.`,
    count + stay > 0 && sources.length > 1 && `In-flight invocations are moved from ${sources.join(", ")}.`,
    count + stay === 0 &&
      `There are no in-flight invocations of ${services.map(({ service }) => service).join(", ")} to move.`,
    retried > 0 &&
      `${countNoun(retried, "is", "are")} retried${pauses.length === 0 ? " immediately" : ""}, without repeating ${unstored === 0 ? "successful steps" : "steps whose results are stored"}.`,
    waiting > 0 && `${countNoun(waiting, "is waiting and continues", "are waiting and continue")} to wait.`,
    running > 0 &&
      `${countNoun(running, "is running and moves", "are running and move")} when the current step or attempt ends.`,
    held > 0 &&
      `${countNoun(held, "was paused by an operator and stays", "were paused by an operator and stay")} paused.`,
    unchecked > 0 &&
      `${countNoun(unchecked, "is", "are")} not fully checked. An incompatible invocation can stop with a journal mismatch, fail, repeat a step, or continue with different values.`,
    notBegun > 0 && `${countNoun(notBegun, "queued call starts", "queued calls start")} on that deployment.`,
    stay > 0 &&
      `${countNoun(stay, "invocation stays on its", "invocations stay on their")} current deployment, which must keep running.`,
  ];
}

/**
 * Returns the `from` field for the request that confirms this plan, which is the release that was current when the plan was
 * made.
 */
export function rollbackSourceRelease({ releases, services: [named] }: RollBack): string {
  if (releases === undefined) return named?.from ?? "";
  return named?.wasBack === true ? releases.to.id : releases.from.id;
}

/** Warnings to show before the confirmation. */
export function rollbackPlanWarnings(rollBack: RollBack): readonly string[] {
  const { dryRun, services, breaks, warnings, delayed = 0, pauses } = rollBack;
  const { unstored = 0 } = rollBack.going;
  const target = rollBack.releases?.to.name ?? rollBack.to.id;
  return [
    ...breaks.map((text) => (dryRun ? `${capitalize(text)}.` : `You accepted a breaking change: ${text}.`)),
    ...warnings,
    ...(unstored > 0
      ? [
          `In ${countNoun(unstored, "paused invocation")}, a step has already run, but its result was not stored. Depending on its error, such an invocation pauses again, runs the step again, or fails an at-most-once step.${dryRun ? " To avoid this, first supply the result with `holdfast invocations complete-step`." : ""}`,
        ]
      : []),
    ...(delayed > 0
      ? [
          `${countNoun(delayed, "delayed call was", "delayed calls were")} sent after ${target} was replaced and will start on it. Make sure that ${target} accepts the input.`,
        ]
      : []),
    ...pauses.map((rule) => `${formatPause(rule)}. Moved invocations wait until the pause ends.`),
    ...(dryRun && services.some(({ wasBack }) => !wasBack)
      ? [
          `A rollback changes only the code. The server cannot check that ${target} works with the current data, credentials and other services.`,
        ]
      : []),
  ];
}

/** Describes the invocations that failed permanently. Returns undefined if there are none. */
export function describeRollbackFailures({ failed }: RollBack): string | undefined {
  const { count, tags, example, errors = [] } = failed;
  if (count === 0) return undefined;
  const rest = errors.reduce((left, error) => left - error.count, count);
  const parts = [
    ...errors.map((error) => `${formatNumber(error.count)} with "${error.message}"`),
    ...(rest > 0 ? [`${formatNumber(rest)} with other errors`] : []),
  ];
  const single = example === undefined ? "" : ` For example: ${example}`;
  const why =
    errors.length > 1
      ? ` Errors: ${parts.join(", ")}. A restart reruns all of them, including ordinary business failures.`
      : single;
  return `${countNoun(count, "invocation has", "invocations have")} failed permanently since the release${formatTagSuffix(tags)}.${why}`;
}

/** Returns the number of invocations that are not moved solely because their verdict is unknown. */
export function countUnknownVerdicts({ staying }: RollBack): number {
  return staying.reduce((sum, group) => sum + (isUncheckableFinding(group) ? group.count : 0), 0);
}

/** Formats tag values as a suffix, such as " (customer: ada, bo and 18 more)". */
function formatTagSuffix(tags: TagValueFrequencies): string {
  const each = tags.map(({ name, distinct, values }) => {
    const formatted = values.slice(0, VALUES_SHOWN).map(({ value }) => value);
    const more = distinct - formatted.length;
    return `${name}: ${formatted.join(", ")}${more > 0 ? ` and ${formatNumber(more)} more` : ""}`;
  });
  return each.length === 0 ? "" : ` (${each.join("; ")})`;
}
