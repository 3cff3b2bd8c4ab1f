/** Bodies of the admin API about roll backs, and the words in which the command line and the console tell of one. */

import { counted, numberText } from "../counted.ts";
import { capitalized } from "../shown-text.ts";
import { type CheckGroup, type TagCounts } from "./check.ts";
import { sentenceTime, withClockTimes } from "./incidents.ts";
import { pauseLine, type LimitRuleInfo } from "./limit-rules.ts";

/** `POST /services/{service}/roll-back` */
export type RollBackRequest = {
  /** For the audit. Only a dry run needs none. */
  readonly because?: string;
  /** Default: the deployment that served the service before. After a roll back: the same one again. */
  readonly to?: string;
  /** Refuse it if new calls go to another deployment than this one or `to`, because someone has released meanwhile. */
  readonly from?: string;
  /** Allow handlers to disappear. */
  readonly breaking?: boolean;
  /** Also move invocations of SDKs that cannot be checked. */
  readonly unchecked?: boolean;
  readonly dryRun?: boolean;
};

export type RollBack = {
  readonly dryRun: boolean;
  readonly to: { readonly id: string; readonly url: string; readonly createdAt: string };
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
    /** They execute a step, and follow when it has ended. */
    readonly running: number;
    /** An operator has paused them, and they stay paused. The rest is tried at once. */
    readonly held: number;
    /** No check could tell whether they fit. */
    readonly unchecked: number;
    readonly tags: TagCounts;
  };
  /** Queued calls that have had no attempt yet. They begin on `to`. */
  readonly notBegun: number;
  /** Open invocations that stay where they are, and why. */
  readonly staying: readonly CheckGroup[];
  /** What has failed for good since the release. Where a caller has failed with it, that one stands in its place. */
  readonly failed: {
    readonly count: number;
    /** At most 1,000, for a restart from the failed step. */
    readonly ids: readonly string[];
    readonly tags: TagCounts;
    /** The failure of one of them. */
    readonly example?: string;
  };
  /** Pauses of these services, which go on. */
  readonly pauses: readonly LimitRuleInfo[];
  /** The roll backs that undo this one, in their order. */
  readonly undo: ReadonlyArray<{ readonly service: string; readonly to: string }>;
};

const VALUES_SHOWN = 10;

/** What happens, in the present tense, which fits before and after. It leaves out `staying`, `failed` and `undo`. */
export function rollBackSentences(rollBack: RollBack, now: number): readonly string[] {
  const { to, services, going, notBegun, staying, pauses } = rollBack;
  const earlier = `${to.id} (${to.url}, of ${withClockTimes(sentenceTime(Date.parse(to.createdAt)), now)})`;
  const when = pauses.length === 0 ? "at once" : "again";
  const { count, waiting, running, held, unchecked, tags } = going;
  const stay = staying.reduce((sum, group) => sum + group.count, 0);
  const tried = count - waiting - running - held;
  const [named, ...others] = services;
  const sentences = [
    named?.wasBack === true
      ? `New calls of ${named.service} go to ${earlier} already.`
      : `New calls of ${named?.service} go to ${earlier}, in place of ${named?.from}.`,
    others.length > 0 &&
      `That deployment also serves ${others.map(({ service }) => service).join(", ")}, which ${others.length === 1 ? "goes" : "go"} back too.`,
    count > 0 && `${counted(count, "open invocation goes", "open invocations go")} back${whoseText(tags)}.`,
    count + stay === 0 && `No invocation is open on ${named?.from}.`,
    tried > 0 && `${counted(tried, "is", "are")} tried ${when}, without repeating a step that has succeeded.`,
    waiting > 0 && `${counted(waiting, "waits, and goes", "wait, and go")} on waiting.`,
    running > 0 &&
      `${counted(running, "executes a step, and follows", "execute a step, and follow")} after it.`,
    held > 0 && `${counted(held, "was paused by hand, and stays", "were paused by hand, and stay")} paused.`,
    unchecked > 0 &&
      `${counted(unchecked, "is", "are")} not checked: where a journal does not fit, its invocation stops with a mismatch.`,
    notBegun > 0 && `${counted(notBegun, "queued call begins", "queued calls begin")} there.`,
    stay > 0 && `${counted(stay, "stays where it is", "stay where they are")}: keep that deployment running.`,
  ];
  return sentences.filter((sentence) => sentence !== false);
}

/** What someone has to know before they say yes. */
export function rollBackCautions({ breaks, warnings, pauses }: RollBack): readonly string[] {
  return [
    ...breaks.map((text) => `${capitalized(text)}.`),
    ...warnings,
    ...pauses.map((rule) => `${pauseLine(rule)}. What goes back waits for the end of the pause.`),
  ];
}

/** Undefined if nothing has failed. */
export function rollBackFailures({ failed: { count, tags, example } }: RollBack): string | undefined {
  if (count === 0) return undefined;
  const why = example === undefined ? "" : ` For example: ${example}`;
  return `${counted(count, "invocation has", "invocations have")} failed for good since the release${whoseText(tags)}.${why}`;
}

/** Number of those that stay only because their SDK cannot be checked. */
export function uncheckable({ staying }: RollBack): number {
  return staying.reduce((sum, { cause, count }) => sum + (cause === "sdk" ? count : 0), 0);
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
