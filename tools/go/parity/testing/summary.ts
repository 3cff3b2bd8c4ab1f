/** Reduces an observation to what must be equal in both languages. IDs, keys, times and messages differ. */
import type { Observation, Phase } from "./run.ts";

export function summarize({ run, phases, restarts }: Observation): unknown {
  const summary = {
    phases: phases.map(summarizePhase),
    keys: summarizeKeys(phases),
    restarts: restarts.map(summarizeRestart),
  };
  const text = JSON.stringify(summary).replaceAll(run, "RUN");
  return JSON.parse(text.replaceAll(/\b(go|ts)-(?=root|child|inbox)/g, ""));
}

function summarizePhase({ events, invocations, inbox }: Phase) {
  return {
    events,
    inbox: inbox.toSorted(),
    invocations: Object.fromEntries(invocations.map((each) => [each.key, summarizeInvocation(each)])),
  };
}

function summarizeInvocation({ value, failure, journal }) {
  return {
    value: value?.json,
    failure: failure && summarizeFailure(failure),
    commands: journal
      .filter(({ kind }) => kind === "command")
      .map(({ type, name, outcome }) => [type, name, outcome].filter(Boolean).join(" ")),
  };
}

/** A failure has a hint if it has a cause, or if steps were not undone. */
function summarizeFailure({ code, errorCode, cancelReason, abandonedSteps, hint }) {
  return { code, errorCode, cancelReason, abandonedSteps, hasHint: hint !== undefined };
}

/** Lists the executions of each step in each phase, and numbers the step's distinct keys. */
function summarizeKeys(phases: readonly Phase[]) {
  const effects = phases.flatMap((phase, index) =>
    phase.effects.map((effect) => ({ ...effect, phase: index })),
  );
  const summaries = Map.groupBy(effects, ({ name }) => name)
    .entries()
    .map(([name, executions]) => {
      const keys = [...new Set(executions.map(({ key }) => key))];
      return [name, executions.map(({ phase, key }) => `phase ${phase}, key ${keys.indexOf(key)}`)];
    });
  return Object.fromEntries(summaries);
}

function summarizeRestart({ outcome, plan, error, details }) {
  const summarizeStep = ({ failure, detail, ...step }) =>
    JSON.stringify({
      ...step,
      hasFailure: failure !== undefined,
      target: step["type"] === "Call" ? detail : undefined,
    });
  return {
    outcome,
    error,
    plan: plan && {
      ...plan,
      kept: plan.kept.map(summarizeStep),
      again: plan.again.map(summarizeStep),
      table: plan.table && summarizeTable(plan.table),
    },
    questions: details?.questions?.map(
      ({ commandIndex, name, kind, answers }) => `${commandIndex} ${name} ${kind} ${answers}`,
    ),
  };
}

/**
 * Lists the action for each step. Rows merge the calls to one service, whose name has the language. A cancelled call counts as failed
 * or unfinished depending on when its result arrives.
 */
function summarizeTable({ rows }): string[] {
  return rows
    .flatMap(({ name, actions }) =>
      Object.entries<number>(actions).flatMap(([action, count]) =>
        Array.from({ length: count }, () => `${name.replace(/^(go|ts)-/, "")}: ${action}`),
      ),
    )
    .toSorted();
}
