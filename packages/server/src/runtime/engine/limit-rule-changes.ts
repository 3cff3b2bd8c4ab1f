/** Changes limit rules, including pauses, for the admin API and for embedded engines. */

import {
  findPauseRules,
  type LimitRule,
  type LimitRuleChange,
  type LimitRuleContent,
  type Tables,
  type HandlerTarget,
} from "@holdfast/engine";
import {
  HANDLER_RULE_PREFIX,
  HoldfastError,
  isErrorCode,
  normalizeLimitPattern,
  limitPatternProblem,
  parseRuleLimits,
  serviceOfLimitPattern,
  formatLimitPattern,
  type LimitRuleOptions,
} from "@holdfast/protocol";

import type { EngineAccess } from "./engine-access.ts";

type Proposer = Pick<EngineAccess, "tables" | "propose">;
type Plain = Omit<LimitRuleContent, "afterPause">;

/** The expected version of a change that applies to any version of the rule. */
export const ANY_RULE_VERSION = -1;
/** Descriptions are kept short, because every change rewrites all rules. */
export const RULE_DESCRIPTION_LENGTH_MAX = 500;

/** Returns the normalized pattern. Throws `limit-rule-invalid`. */
export function requireLimitPattern(text: string, field = "pattern"): string {
  const pattern = normalizeLimitPattern(text);
  const reason = limitPatternProblem(pattern);
  if (reason === undefined) return pattern;
  throw new HoldfastError("limit-rule-invalid", { reason, field });
}

/** Validates a rule's options and returns the rule. Throws `limit-rule-invalid`. */
export function validateLimitRule(
  pattern: string,
  input: LimitRuleOptions & { readonly description?: string; readonly disabled?: boolean },
): Plain {
  const { description = "", disabled = false } = input;
  const isDescribed = typeof description === "string" && description.length <= RULE_DESCRIPTION_LENGTH_MAX;
  const limits = isDescribed
    ? parseRuleLimits(pattern, input)
    : `description must be a string of at most ${RULE_DESCRIPTION_LENGTH_MAX} characters`;
  if (typeof limits !== "string") return { ...limits, description, disabled: disabled === true };
  const hint = "For example: concurrency 20, rate 100/1s, burst 20, weight 3.";
  throw new HoldfastError("limit-rule-invalid", { reason: limits, pattern }, { hint });
}

/**
 * Applies changes, and returns the new or removed rule for each change that had an effect. A rule that is set while its
 * pattern is paused takes effect only when the pause is lifted. This prevents a script that sets limits on every release
 * from lifting an operator's pause.
 */
export function changeRules(
  engine: Proposer,
  changes: readonly LimitRuleChange[],
): Promise<readonly LimitRule[]> {
  const effective = changes.map((change) => {
    const known = engine.tables.limitRules.get(change.pattern);
    if (change.rule === undefined || known?.afterPause === undefined) return change;
    return { ...change, rule: pauseOf(change.rule, known.description, known.refuse === true) };
  });
  return propose(engine, effective);
}

export type PauseRuleOptions = { readonly because: string; readonly refuse: boolean };

/** Sets a pattern's limit to 0, and saves its previous rule for `liftPauseRule`. */
export async function setPauseRule(
  engine: Proposer,
  pattern: string,
  pause: PauseRuleOptions,
): Promise<LimitRule> {
  const { description } = validateLimitRule(pattern, { description: pause.because });
  const known = engine.tables.limitRules.get(pattern);
  const before =
    known === undefined ? null : known.afterPause === undefined ? plainOf(known) : known.afterPause;
  const rule = pauseOf(before, description, pause.refuse);
  const [paused] = await propose(engine, [{ pattern, rule, expectedVersion: known?.version ?? 0 }]);
  if (paused === undefined) throw new Error("The rule was not found after it was set");
  return paused;
}

/** Lifts a pause. Returns the rule that now applies, if any. */
export async function liftPauseRule(engine: Proposer, pattern: string): Promise<LimitRule | undefined> {
  const known = engine.tables.limitRules.get(pattern);
  if (known?.concurrency !== 0) throw notPaused(engine.tables, pattern);
  const { refuse: _, ...rest } = plainOf(known);
  const isLimited = (rest.inFlight ?? rest.rate ?? rest.weight ?? rest.queueing) !== undefined;
  const byHand = isLimited ? { ...rest, concurrency: undefined } : undefined;
  const rule = known.afterPause === undefined ? byHand : (known.afterPause ?? undefined);
  const [now] = await propose(engine, [{ pattern, rule, expectedVersion: known.version }]);
  return rule === undefined ? undefined : now;
}

function notPaused({ limitRules }: Tables, pattern: string): HoldfastError {
  const paused = [...limitRules.values()].filter(({ concurrency }) => concurrency === 0).slice(0, 10);
  const names = paused.map((rule) => formatLimitPattern(rule.pattern)).join(", ");
  const hint = paused.length === 0 ? "Nothing is paused." : `Currently paused: ${names}.`;
  const message = `No pause is set directly on ${formatLimitPattern(pattern)}`;
  return new HoldfastError("limit-rule-not-found", { pattern }, { message, hint });
}

function plainOf({ pattern: _p, version: _v, modifiedAt: _m, afterPause: _a, ...plain }: LimitRule): Plain {
  return plain;
}

/**
 * Builds the rule for a pause. It keeps the other limits and the call options, so that calls arriving during the pause are
 * treated like any others.
 */
function pauseOf(afterPause: Plain | null, description: string, reject: boolean): LimitRuleContent {
  const { inFlight, rate, weight, queueing } =
    afterPause?.disabled === false ? afterPause : ({} as Partial<Plain>);
  return {
    concurrency: 0,
    ...(inFlight === undefined ? {} : { inFlight }),
    ...(rate === undefined ? {} : { rate }),
    ...(weight === undefined ? {} : { weight }),
    ...(reject ? { refuse: reject } : {}),
    ...(queueing === undefined ? {} : { queueing }),
    description,
    disabled: false,
    afterPause,
  };
}

async function propose(
  engine: Proposer,
  requested: readonly LimitRuleChange[],
): Promise<readonly LimitRule[]> {
  const changes = withRunning(engine.tables, requested);
  const outcome = await engine.propose({ kind: "change-limit-rules", changes });
  if (outcome.ok) return outcome.detail?.rules ?? [];
  const patterns = changes.slice(0, 10).map(({ pattern }) => pattern);
  const code = isErrorCode(outcome.code) ? outcome.code : "internal-error";
  throw new HoldfastError(code, { patterns }, { message: outcome.message });
}

/**
 * Attaches each service's running invocations to the first change for that service, so that they count toward the new rules.
 * Running invocations are always in memory.
 */
function withRunning(tables: Tables, changes: readonly LimitRuleChange[]): readonly LimitRuleChange[] {
  const serviceOf = ({ pattern }: LimitRuleChange): string =>
    pattern.startsWith(HANDLER_RULE_PREFIX) ? serviceOfLimitPattern(pattern) : "";
  const byService = new Map(changes.map((change) => [serviceOf(change), [] as string[]]));
  if (byService.size === 1 && byService.has("")) return changes;
  for (const [id, row] of tables.invocations.loaded(() => false))
    if (row?.status === "running") byService.get(row.target.service)?.push(id);
  return changes.map((change) => {
    const running = byService.get(serviceOf(change))?.splice(0) ?? [];
    return running.length === 0 ? change : { ...change, running };
  });
}

/** Throws `paused` if a pause rejects this call. A retry of an accepted call is not a new call and is not rejected. */
export function rejectIfPaused(
  tables: Tables,
  { id, target }: { readonly id: string; readonly target: HandlerTarget },
): void {
  if (!tables.limits.hasPauses) return;
  const rule = findPauseRules(tables, target).find(({ refuse }) => refuse);
  if (rule === undefined || tables.invocations.get(id) !== undefined) return;
  const what = rule.pattern.startsWith(HANDLER_RULE_PREFIX)
    ? formatLimitPattern(rule.pattern)
    : `The scope ${target.scope}`;
  throw new HoldfastError("paused", { what, reason: rule.description || "no reason was given" });
}
