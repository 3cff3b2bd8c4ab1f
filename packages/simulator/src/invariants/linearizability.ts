/**
 * Checks linearizability: whether a history of concurrent operations on one object can be explained by an order in which
 * each operation took effect at a single point between its call and its response. Uses the Wing and Gong search with a cache
 * of visited states.
 */

/**
 * One operation in a history. If its response is unknown, `returned` is infinite, `result` is undefined, and the operation
 * might or might not have taken effect.
 */
export type Operation<Op> = {
  readonly op: Op;
  readonly called: number;
  readonly returned: number;
  /** `undefined` if the result is unknown. */
  readonly result: string | undefined;
};

/** The sequential specification of one object. */
export interface SequentialModel<Op, State> {
  readonly initial: State;
  /** Serializes a state. States with equal strings are considered identical. */
  key(state: State): string;
  apply(state: State, op: Op): { readonly state: State; readonly result: string };
}

export type Verdict = "linearizable" | "not-linearizable" | "undecided";

/** The number of steps after which the search gives up. */
const STEPS_MAX = 200_000;

export function checkLinearizable<Op, State>(
  model: SequentialModel<Op, State>,
  history: ReadonlyArray<Operation<Op>>,
  stepsMax: number = STEPS_MAX,
): Verdict {
  const operations = [...history].sort((a, b) => a.called - b.called);
  const answered = operations.reduce(
    (mask, { result }, index) => (result === undefined ? mask : mask | (1n << BigInt(index))),
    0n,
  );
  const tried = new Set<string>();
  const ahead: Array<{ readonly done: bigint; readonly state: State }> = [{ done: 0n, state: model.initial }];
  for (let steps = 0; ; steps++) {
    const place = ahead.pop();
    if (place === undefined) return "not-linearizable";
    const { done, state } = place;
    if ((done & answered) === answered) return "linearizable";
    if (steps >= stepsMax) return "undecided";
    for (const index of candidates(operations, done)) {
      const operation = operations[index] as Operation<Op>;
      const next = model.apply(state, operation.op);
      if (operation.result !== undefined && operation.result !== next.result) continue;
      const doneNext = done | (1n << BigInt(index));
      const key = `${doneNext} ${model.key(next.state)}`;
      if (tried.has(key)) continue;
      tried.add(key);
      ahead.push({ done: doneNext, state: next.state });
    }
  }
}

/** Returns the operations that may come next: those that were called before any remaining operation returned. */
function candidates<Op>(operations: ReadonlyArray<Operation<Op>>, done: bigint): number[] {
  const left: number[] = [];
  let firstAnswer = Number.POSITIVE_INFINITY;
  for (let index = 0; index < operations.length; index++) {
    const operation = operations[index] as Operation<Op>;
    // The operations are sorted by call time, so all remaining ones were called too late.
    if (operation.called > firstAnswer) break;
    if (((done >> BigInt(index)) & 1n) === 1n) continue;
    left.push(index);
    firstAnswer = Math.min(firstAnswer, operation.returned);
  }
  return left.filter((index) => (operations[index] as Operation<Op>).called <= firstAnswer).reverse();
}

// -- The objects whose calls are checked --

/** An operation on an object whose result clients can check. A counter returns its new value, and a register its current one. */
export type ObjectOperation =
  | { readonly object: string; readonly kind: "add"; readonly amount: number }
  | { readonly object: string; readonly kind: "set"; readonly value: string }
  | { readonly object: string; readonly kind: "get" };

const OBJECT_OPERATION = /^object (\S+) (?:add (-?\d+)|set (.*)|(get))$/s;

/** Formats an operation as the `detail` of a client operation. Object names contain no spaces. */
export function describeObjectOperation(operation: ObjectOperation): string {
  const { object, kind } = operation;
  if (kind === "add") return `object ${object} add ${operation.amount}`;
  return kind === "set" ? `object ${object} set ${operation.value}` : `object ${object} get`;
}

/** Parses the output of `describeObjectOperation`. Returns `undefined` for any other string. */
export function parseObjectOperation(detail: string): ObjectOperation | undefined {
  const [, object, amount, value] = OBJECT_OPERATION.exec(detail) ?? [];
  if (object === undefined) return undefined;
  if (amount !== undefined) return { object, kind: "add", amount: Number(amount) };
  return value === undefined ? { object, kind: "get" } : { object, kind: "set", value };
}

/**
 * A combined counter and register that holds a JSON string. An object that has never been written counts as "0" for `add`
 * and returns "null" for `get`. `set` returns the value that it was given.
 */
export const objectModel: SequentialModel<ObjectOperation, string | undefined> = {
  initial: undefined,
  key: (state) => state ?? "",
  apply: (state, operation) => {
    if (operation.kind === "get") return { state, result: state ?? "null" };
    const next = operation.kind === "set" ? operation.value : String(Number(state ?? "0") + operation.amount);
    return { state: next, result: next };
  },
};
