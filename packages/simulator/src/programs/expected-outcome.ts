/**
 * Predicts the outcome of a program from the program alone, without a journal, engine or SDK. The result is a pattern, with
 * wildcards for the parts that depend on timing, other invocations or randomness. If the program can either succeed or fail,
 * the pattern has both a value and a failure.
 */

import { retryableErrorText, terminalErrorText, stepName } from "./interpret-steps.ts";
import { AWAKENED, REJECTED } from "./interpret-waits.ts";
import { ALTERNATIVE, SLEPT, thrownMessage, childPath } from "./interpret.ts";
import {
  isAlwaysRejected,
  type BranchesNode,
  type Node,
  type Program,
  type RunNode,
  type TryNode,
} from "./program.ts";

/** A wildcard that matches any value. */
export const ANY: unique symbol = Symbol("any");

/**
 * The possible outcomes of a node or program: a value that matches `value`, a failure with the message `failure`, or either.
 * An absent field means that this outcome is impossible. If both are absent, the node or program never completes.
 */
export type PossibleOutcomes = { readonly value?: unknown; readonly failure?: string | typeof ANY };

/** The actual outcome of an invocation. */
export type Outcome = { readonly value: unknown } | { readonly failure: string };

const EITHER: PossibleOutcomes = { value: ANY, failure: ANY };

/**
 * Returns the possible outcomes of a program that no external client cancels or kills, or `undefined` if any outcome is
 * possible.
 */
export function expectedOutcome(program: Program): PossibleOutcomes | undefined {
  const ending = endingOfProgram(program);
  return ending.value === ANY && ending.failure === ANY ? undefined : ending;
}

/** Returns true if the outcome matches the prediction. */
export function isExpected(ending: PossibleOutcomes, outcome: Outcome): boolean {
  if ("failure" in outcome) return "failure" in ending && matches(ending.failure, outcome.failure);
  return "value" in ending && matches(ending.value, outcome.value);
}

function matches(pattern: unknown, value: unknown): boolean {
  if (pattern === ANY || pattern === value) return true;
  if (!Array.isArray(pattern) || !Array.isArray(value) || pattern.length !== value.length) return false;
  return pattern.every((part, index) => matches(part, value[index]));
}

/**
 * Predicts a program's outcome. Once a handler has cancelled itself, any error outside a step completes the invocation as
 * cancelled, even if the program has a `catch`.
 */
function endingOfProgram({ body }: Program): PossibleOutcomes {
  const ending = endingOf(body, "");
  const nodes = ownNodes(body, "").map(({ node }) => node);
  const mayFail = (node: Node): boolean =>
    node.kind === "unstable" || (node.kind === "throw" && node.error !== "terminal");
  if (!nodes.some(({ kind }) => kind === "cancel-self") || !nodes.some(mayFail)) return ending;
  return { ...ending, failure: eitherFailure(ending.failure, "Cancelled") ?? ANY };
}

type PlacedNode = { readonly node: Node; readonly place: string };

/** Returns the nodes that one invocation runs, excluding those of its callees. */
function ownNodes(body: readonly Node[], path: string): PlacedNode[] {
  return body.flatMap((node, index) => leavesOf(node, childPath(path, index)));
}

function leavesOf(node: Node, path: string): PlacedNode[] {
  const part = (body: readonly Node[] | undefined, name: string | number): PlacedNode[] =>
    ownNodes(body ?? [], childPath(path, name));
  if (node.kind === "branches") return node.branches.flatMap(part);
  if (node.kind === "overlap")
    return [...leavesOf(node.first, childPath(path, "first")), ...ownNodes(node.meanwhile, path)];
  if (node.kind === "loop")
    return Array.from({ length: node.times }, (_, round) => part(node.body, `r${round}`)).flat();
  if (node.kind === "try")
    return [...part(node.body, "try"), ...part(node.rescue, "catch"), ...part(node.always, "always")];
  return [{ node, place: path }];
}

const SKIPPED_UNDOS =
  / \(steps? ("[^"]*"(?:, "[^"]*")*)(?:, …)? may have taken effect and (?:was|were) not undone\)/g;
const ABANDONED_STEPS = / \(abandoned steps: ("[^"]*"(?:, "[^"]*")*)(?:, …)?\)/g;

/**
 * Removes the notes about skipped undos and abandoned steps from the failure messages in an outcome, including those that a caller
 * caught. Both depend on crashes and timing. A note stays, and so fails the comparison, unless it is possible for every step that it
 * names. A skipped undo needs a failing step with an undo function, and an abandoned step needs a handler that cancels itself.
 */
export function withoutStepNotes(program: Program, outcome: Outcome): Outcome {
  const without = (text: string, pattern: RegExp, allowed: readonly string[]): string =>
    text.replaceAll(pattern, (note, names: string) =>
      (JSON.parse(`[${names}]`) as string[]).every((name) => allowed.includes(name)) ? "" : note,
    );
  const [undoable, cancelled] = [failingStepsWithUndo(program), stepsOfCancelledHandlers(program)];
  const inText = (text: string): string =>
    without(without(text, SKIPPED_UNDOS, undoable), ABANDONED_STEPS, cancelled);
  const inValue = (value: unknown): unknown => {
    if (Array.isArray(value)) return value.map(inValue);
    return typeof value === "string" ? inText(value) : value;
  };
  return "failure" in outcome ? { failure: inText(outcome.failure) } : { value: inValue(outcome.value) };
}

function failingStepsWithUndo({ body }: Program): string[] {
  return ownNodes(body, "").flatMap(({ node, place }) => {
    if (node.kind === "call" || node.kind === "send") return failingStepsWithUndo(node.program);
    if (node.kind !== "run" || node.undo === undefined) return [];
    return "failure" in endingOfRun(node, place) ? [stepName(node, place).toWellFormed()] : [];
  });
}

function stepsOfCancelledHandlers({ body }: Program): string[] {
  const nodes = ownNodes(body, "");
  const cancelsItself = nodes.some(({ node }) => node.kind === "cancel-self");
  return nodes.flatMap(({ node, place }) => {
    if (node.kind === "call" || node.kind === "send") return stepsOfCancelledHandlers(node.program);
    return cancelsItself && node.kind === "run" ? [stepName(node, place).toWellFormed()] : [];
  });
}

function endingOf(body: readonly Node[], path: string): PossibleOutcomes {
  return inSequence(body.map((node, index) => endingOfNode(node, childPath(path, index))));
}

/** Combines sequential nodes. The result is either the list of all values or the first failure. */
function inSequence(endings: readonly PossibleOutcomes[]): PossibleOutcomes {
  const values: unknown[] = [];
  let failure: PossibleOutcomes["failure"];
  for (const ending of endings) {
    failure = eitherFailure(failure, ending.failure);
    if (!("value" in ending)) return failure === undefined ? {} : { failure };
    values.push(ending.value);
  }
  return failure === undefined ? { value: values } : { value: values, failure };
}

function eitherFailure(
  one: PossibleOutcomes["failure"],
  other: PossibleOutcomes["failure"],
): PossibleOutcomes["failure"] {
  if (one === undefined || other === undefined) return one ?? other;
  return one === other ? one : ANY;
}

function endingOfNode(node: Node, path: string): PossibleOutcomes {
  switch (node.kind) {
    case "run":
      return endingOfRun(node, path);
    case "sleep":
      return { value: SLEPT };
    case "call":
      // The outcome is unpredictable if the callee is cancelled or shared with other callers, or if another caller might
      // have started the workflow.
      if (node.cancel || node.idempotencyKey !== undefined || isPool(node.program)) return EITHER;
      return endingOfProgram(node.program);
    case "send":
      return endingOfSend(node);
    case "foreign":
    case "deadlock":
      return { failure: ANY };
    case "cancel-self":
      return { failure: "Cancelled" };
    case "awakeable":
      if (node.timeoutMs !== 0) return node.reject ? EITHER : { value: ANY };
      return node.reject ? { failure: REJECTED } : { value: AWAKENED };
    case "signal":
      return { value: node.timeoutMs !== 0 ? ANY : Array.from({ length: node.times }, (_, round) => round) };
    case "signal-race":
      return { value: node.order.map((_, index) => index) };
    case "promise-wait":
      if (node.timeoutMs !== 0) return isAlwaysRejected(node.name) ? EITHER : { value: ANY };
      return isAlwaysRejected(node.name) ? { failure: REJECTED } : { value: node.name };
    case "branches":
      return endingOfBranches(node, path);
    case "overlap": {
      const first = endingOfNode(node.first, childPath(path, "first"));
      const meanwhile = endingOf(node.meanwhile, path);
      const { value, ...rest } = inSequence([meanwhile, first]);
      return Array.isArray(value) ? { ...rest, value: value.toReversed() } : rest;
    }
    case "loop": {
      const rounds = Array.from({ length: node.times }, (_, round) => childPath(path, `r${round}`));
      return inSequence(rounds.map((round) => endingOf(node.body, round)));
    }
    case "try":
      return endingOfTry(node, path);
    case "throw":
      return node.error === "terminal" ? { failure: thrownMessage(path) } : { value: "passed" };
    case "broken":
      return { failure: ANY };
    case "stream":
    case "list":
    case "emit":
    case "wait-for":
    case "flicker":
    case "late-wait":
    case "cleanup":
    case "recorded-race":
    case "library":
    case "unstable":
      return { value: path };
    case "settle-awakeable":
    case "send-signal":
    case "promise-touch":
    case "state":
    case "increment":
    case "read":
      return { value: ANY };
  }
}

function endingOfRun(node: RunNode, path: string): PossibleOutcomes {
  const { plan, times, ms } = node;
  if (plan === "hopeless") return {};
  if (plan === "terminal") return { failure: terminalErrorText(path) };
  if (plan === "large") return { value: ms };
  if (plan !== "exhausted") return { value: path };
  const attempts = times === 1 ? "1 attempt" : `${times} attempts`;
  return {
    failure: `step ${JSON.stringify(stepName(node, path).toWellFormed())} failed after ${attempts}: Error: ${retryableErrorText(path)}`,
  };
}

/** Returns true for a workflow key that several callers share. The first caller starts the workflow. */
function isPool({ target }: Program): boolean {
  return target.service === "flow" && target.handler === "run" && target.key.startsWith("pool");
}

function endingOfSend(node: Extract<Node, { kind: "send" }>): PossibleOutcomes {
  const own = node.id !== undefined || isPool(node.program) ? EITHER : endingOfProgram(node.program);
  const isCancelled = node.after.some((after) => after === "cancel" || after === "cancel-by-id");
  const uses = node.after.map((after): PossibleOutcomes => {
    if (after === "attach" || after === "attach-address") return isCancelled ? EITHER : own;
    if (after === "output") return EITHER;
    return { value: ANY };
  });
  return inSequence([{ value: "sent" }, ...uses]);
}

function endingOfBranches({ join, branches }: BranchesNode, path: string): PossibleOutcomes {
  const endings = branches.map((body, index) => endingOf(body, childPath(path, index)));
  const failures = endings.filter((ending) => "failure" in ending);
  switch (join) {
    case "all":
      // Which branch fails first depends on timing.
      return failures.length > 1 ? { ...inSequence(endings), failure: ANY } : inSequence(endings);
    case "race":
      return oneOf(endings);
    case "any":
      if (failures.length < endings.length) return { value: ANY };
      return endings.every((ending) => !("value" in ending))
        ? { failure: alternatives(failures) }
        : { value: ANY, failure: ANY };
    case "all-settled":
      return { value: endings.map(settledPattern) };
  }
}

function alternatives(endings: readonly PossibleOutcomes[]): string | typeof ANY {
  const messages = endings.map(({ failure }) => failure);
  return messages.includes(ANY) ? ANY : messages.join(ALTERNATIVE);
}

function oneOf(endings: readonly PossibleOutcomes[]): PossibleOutcomes {
  return {
    ...(endings.some((ending) => "value" in ending) ? { value: ANY } : {}),
    ...(endings.some((ending) => "failure" in ending) ? { failure: ANY } : {}),
  };
}

function settledPattern(ending: PossibleOutcomes): unknown {
  if (!("failure" in ending)) return ["ok", ending.value];
  return "value" in ending ? ANY : ["failed", ending.failure];
}

function endingOfTry({ body, rescue, always }: TryNode, path: string): PossibleOutcomes {
  const tried = endingOf(body, childPath(path, "try"));
  const result = rescue === undefined ? tried : rescued(tried, endingOf(rescue, childPath(path, "catch")));
  if (always === undefined) return inSequence([result]);
  const after = endingOf(always, childPath(path, "always"));
  // A failure in the `always` block replaces the earlier outcome.
  const whole = inSequence([result, after]);
  return "failure" in after && "failure" in result ? { ...whole, failure: ANY } : whole;
}

function rescued(tried: PossibleOutcomes, rescue: PossibleOutcomes): PossibleOutcomes {
  if (!("failure" in tried)) return tried;
  const { failure } = tried;
  const caught = failure === ANY ? ANY : `caught ${failure ?? ""}`;
  const inRescue: PossibleOutcomes =
    "value" in rescue ? { ...rescue, value: [caught, rescue.value] } : rescue;
  if (!("value" in tried)) return inRescue;
  return {
    ...("failure" in inRescue ? { failure: inRescue.failure } : {}),
    value: ANY,
  };
}
