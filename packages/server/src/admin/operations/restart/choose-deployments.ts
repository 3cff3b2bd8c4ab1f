/**
 * Chooses the deployment of each invocation that a restart creates: the newest one, or the original's if the newest certainly cannot
 * replay the kept work. The plan depends on the deployment, so the restart is planned again after such a fallback.
 */
import { checkCanRunOnDeployment, type Invocation, type Tables } from "@holdfast/engine";
import type { RestartDeployment } from "@holdfast/protocol";

import { truncateForList } from "../../../base/index.ts";
import type { EngineAccess } from "../../../runtime/index.ts";
import { wasCodeReplacedSince } from "../check/replay-baselines.ts";
import { isDeploymentRolledBack } from "../history/release-health.ts";
import { UnsafeRestart } from "../journal/command-history.ts";
import type { KeptWork } from "./kept-work.ts";
import type { RestartAnswers, RestartQuestionCommand } from "./operator-choices.ts";
import { isOriginalCode, type ReplayResult, type RestartReplays } from "./restart-replays.ts";

const CONCURRENT_CHECKS = 16;
const ROLLED_BACK = "was rolled back";
/** The names of the questions begin with these words, which are followed by the handler. */
const SUBJECTS = { "changed-code": "changed code of", "unchecked-code": "unchecked code of" } as const;

type CodeDoubt = { readonly kind: keyof typeof SUBJECTS; readonly canUseOriginal: boolean };

type Decision = {
  /** The description for the plan. If `isRejected`, its reason is that of the rejection. */
  readonly chosen: Omit<RestartDeployment, "count">;
  readonly doubt?: CodeDoubt;
  readonly isRejected?: true;
};

/** The original's deployment and its result, or the reason why the restart cannot use it. */
type Original = { readonly deployment: string; readonly result: ReplayResult } | string;

export class RestartDeployments {
  readonly #engine: EngineAccess;
  readonly #replays: RestartReplays;
  readonly #hasRequested: boolean;
  /** The fallbacks and rejections, by invocation ID. They are never withdrawn, so the planning ends. */
  readonly #final = new Map<string, Decision>();

  /** `hasRequested` is true if the operator has chosen a deployment. That choice does not apply to callees. */
  constructor(engine: EngineAccess, replays: RestartReplays, hasRequested: boolean) {
    [this.#engine, this.#replays, this.#hasRequested] = [engine, replays, hasRequested];
  }

  /** Returns the deployment that replaces the newest one for an invocation, if any. */
  fallbackOf(id: string): string | undefined {
    const chosen = this.#final.get(id)?.chosen;
    return chosen?.choice === "original" ? chosen.deployment : undefined;
  }

  rejectionOf(id: string): UnsafeRestart | undefined {
    const decision = this.#final.get(id);
    return decision?.isRejected && new UnsafeRestart(decision.chosen.reason);
  }

  /**
   * Replays the kept work of a plan, and adds the deployments and the doubts to `choices`. Returns true if it has found a new
   * fallback or rejection.
   */
  async check(choices: RestartAnswers, all: readonly KeptWork[] = choices.keptWork): Promise<boolean> {
    const before = this.#final.size;
    for (let at = 0; at < all.length; at += CONCURRENT_CHECKS) {
      const some = all.slice(at, at + CONCURRENT_CHECKS);
      const decisions = await Promise.all(some.map((work) => this.#decisionFor(work, choices)));
      for (const [index, { row }] of some.entries()) addToPlan(choices, row, decisions[index]);
      if (at + CONCURRENT_CHECKS < all.length) await this.#engine.pause("urgent");
    }
    return this.#final.size > before;
  }

  async #decisionFor(work: KeptWork, choices: RestartAnswers): Promise<Decision | undefined> {
    const known = work.record && this.#final.get(work.row.id);
    if (known !== undefined) return known;
    const decision = await this.#decide(work, choices);
    if (decision?.isRejected === true || decision?.chosen.choice === "original")
      this.#final.set(work.row.id, decision);
    return decision;
  }

  async #decide(work: KeptWork, choices: RestartAnswers): Promise<Decision | undefined> {
    const { tables } = this.#engine;
    const { row, record } = work;
    const isRequested = this.#hasRequested && row.id === choices.rootId;
    const deployment =
      (isRequested ? record?.deployment : undefined) ?? tables.service(row.target.service)?.deployment;
    if (deployment === undefined) return undefined;
    const result = await this.#replays.check(work, deployment);
    const [handler, choice] = [handlerOf(row), isRequested ? "requested" : "newest"] as const;
    const [original = deployment] = originalDeployments(row, deployment);
    const base = { handler, deployment, choice, ...(original !== deployment && { original }) } as const;
    const target = `the ${choice} deployment ${deployment}`;
    const plain = (replay: RestartDeployment["replay"], detail = ""): Decision => ({
      chosen: { ...base, replay, reason: `${handler} runs on ${target}${detail}` },
    });
    if (result.reason === undefined)
      return plain(result.kind, result.kind === "compatible" ? ", which can replay the kept work" : "");
    const fallback = (to: Exclude<Original, string>, why: string): Decision => ({
      chosen: {
        handler,
        deployment: to.deployment,
        choice: "original",
        replay: replayOf(to.result),
        reason: `${handler} runs on the original's deployment ${to.deployment}, because ${why}`,
      },
    });

    if (result.kind === "incompatible") {
      const cannotReplay = `${target} cannot replay the kept work of ${handler} (${result.reason})`;
      const other = isRequested ? undefined : await this.#original(work, deployment);
      if (typeof other === "object") {
        const { chosen } = fallback(other, `${target} cannot replay the kept work (${result.reason})`);
        if (other.result.kind !== "differs") return { chosen };
        const reason = `${chosen.reason}. It may still repeat kept work (${other.result.reason})`;
        return {
          chosen: { ...chosen, reason, isDoubtful: true },
          doubt: { kind: "changed-code", canUseOriginal: false },
        };
      }
      const reason = other === undefined ? cannotReplay : `${cannotReplay}, and ${other}`;
      return { chosen: { ...base, replay: "incompatible", reason }, isRejected: true };
    }

    const isExpected = result.kind === "unsupported" && (isRequested || isKeptOn(tables, row, deployment));
    if (result.kind !== "differs" && (isExpected || isOriginalCode(tables, work, deployment)))
      return plain("unchecked");
    const kind = result.kind === "differs" ? "changed-code" : "unchecked-code";
    const problem =
      result.kind === "differs"
        ? `${target} may repeat kept work of ${handler} if a step was renamed or a call has changed (${result.reason})`
        : `${target} could not be checked (${result.reason}), so ${handler} can stop with a journal mismatch or repeat kept work`;
    // A restart only warns, so it needs the original's deployment only if the operator asks for it.
    const answer = choices.named(codeQuestionSubject(row, kind));
    const mayUseOriginal = !isRequested && record !== undefined && original !== deployment;
    const isAsked = choices.given.isRepair === true || answer !== undefined;
    const other = mayUseOriginal && isAsked ? await this.#original(work, deployment) : undefined;
    const canUseOriginal = typeof other === "object" && other.result.kind !== "differs";
    const doubt = { kind, canUseOriginal } as const;
    if (canUseOriginal && answer === "keep") return { ...fallback(other, problem), doubt };
    const advice =
      record === undefined
        ? "To choose its deployment, restart that callee first"
        : `The original ran on deployment ${original}. To use it, pass --keep ${JSON.stringify(codeQuestionSubject(row, kind).name)}`;
    const hasAdvice =
      record === undefined ||
      (mayUseOriginal && !isAsked && whyUnusable(tables, row, original) === undefined);
    const reason = hasAdvice ? `${problem}. ${advice}` : problem;
    return { chosen: { ...base, replay: replayOf(result), reason, isDoubtful: true }, doubt };
  }

  async #original(work: KeptWork, newest: string): Promise<Original> {
    let problem: string | undefined;
    for (const deployment of originalDeployments(work.row, newest)) {
      const result = await this.#tryOriginal(work, deployment);
      if (typeof result === "object") return { deployment, result };
      const advice =
        result === ROLLED_BACK
          ? `. If its code is safe for this work, restart the invocation of that handler with --on ${deployment}`
          : "";
      problem ??= `the original's deployment ${deployment} ${result}${advice}`;
    }
    return problem ?? "the original ran on no other deployment";
  }

  async #tryOriginal(work: KeptWork, deployment: string): Promise<ReplayResult | string> {
    const { tables } = this.#engine;
    const { target, createdAt } = work.row;
    const problem = whyUnusable(tables, work.row, deployment);
    if (problem !== undefined) return problem;
    const result = await this.#replays.check(work, deployment);
    if (result.kind === "incompatible") return `cannot replay it either (${result.reason})`;
    if (result.kind === "unreachable") return "does not respond";
    if (result.kind === "compatible" || result.kind === "differs") return result;
    // Without a verdict, only the code that recorded the journal is known to replay it.
    if (wasCodeReplacedSince(tables, target.service, deployment, createdAt))
      return "has other code now, which could not be checked";
    return (await this.#replays.isDown(deployment)) ? "does not respond" : result;
  }
}

/** Returns the deployment on which to plan first if the newest one lacks the handler, and so cannot even be planned for. */
export function fallbackForRemovedHandler(
  tables: Tables,
  row: Readonly<Invocation>,
  newest: string,
): string | undefined {
  const outcome = checkCanRunOnDeployment(tables, newest, row);
  if (outcome?.ok !== false || outcome.code !== "handler-not-found") return undefined;
  return originalDeployments(row, newest).find((each) => whyUnusable(tables, row, each) === undefined);
}

/** They differ if the invocation was moved or restarted, and then recorded nothing. */
function originalDeployments({ deployment, recordedOn }: Readonly<Invocation>, except: string): string[] {
  return [...new Set([deployment ?? "", recordedOn])].filter((each) => each !== "" && each !== except);
}

function isKeptOn(tables: Tables, row: Readonly<Invocation>, deployment: string): boolean {
  return (
    originalDeployments(row, deployment).length === 0 &&
    !wasCodeReplacedSince(tables, row.target.service, deployment, row.createdAt)
  );
}

function whyUnusable(tables: Tables, row: Readonly<Invocation>, deployment: string): string | undefined {
  if (tables.deployments.get(deployment) === undefined) return "was removed";
  if (isDeploymentRolledBack(tables, row.target.service, deployment)) return ROLLED_BACK;
  return checkCanRunOnDeployment(tables, deployment, row) && "no longer supports the handler";
}

function replayOf({ kind }: ReplayResult): RestartDeployment["replay"] {
  return kind === "unsupported" || kind === "unreachable" || kind === "unknown" ? "unchecked" : kind;
}

function handlerOf({ target }: Readonly<Invocation>): string {
  return `${target.service}/${target.handler}`;
}

export function codeQuestionSubject(
  row: Readonly<Invocation>,
  kind: CodeDoubt["kind"],
): RestartQuestionCommand {
  return { invocationId: row.id, commandIndex: -1, name: `${SUBJECTS[kind]} ${handlerOf(row)}` };
}

function addToPlan(choices: RestartAnswers, row: Readonly<Invocation>, decision: Decision | undefined): void {
  // A question disappears when its deployment responds again or is replaced. Its answer is not a misspelled name.
  for (const kind of ["changed-code", "unchecked-code"] as const)
    choices.named(codeQuestionSubject(row, kind));
  if (decision === undefined) return;
  const { chosen, doubt } = decision;
  const reason = truncateForList(chosen.reason);
  choices.table.addDeployment({ ...chosen, reason, count: 1 });
  if (doubt === undefined) return;
  const answers = doubt.canUseOriginal ? (["keep", "rerun"] as const) : (["rerun"] as const);
  const subject = codeQuestionSubject(row, doubt.kind);
  const question = { kind: doubt.kind, reason, answers, assumed: "rerun" } as const;
  // An answer that cannot be followed must not become a warning.
  if (choices.named(subject) === undefined) choices.doubt(subject, question);
  else choices.ask(subject, doubt.kind, reason, answers);
}
