/** Determines what an operation returns, or a helper function that uses the context. */
import type { CallExpression, FunctionLikeDeclaration, Node } from "typescript";

import type { HandlerContexts } from "./contexts.ts";
import type { SourceProject } from "./project.ts";
import { descendants, enclosingFunction, isFunction, returnedValues, ts } from "./syntax.ts";

const WAITS = /^(run|transaction|sleep|sleepUntil|call|attach|race|signal|waitFor|promise|promise\.get)$/;
/** These operations also return a promise, but a handler can safely discard it. */
const DISCARDABLE =
  /^(cleanup|output|date\.now|state\.(get|keys|list\.(read|length))|promise\.(peek|resolve|reject))$/;

const WAIT_FIX = "Test its `ok` to see whether a value arrived, and then test its `value`.";
/** The operations whose awaited result is an object. Those with an `optionsIndex` return one only with a timeout. */
const OBJECT_RESULTS: ReadonlyMap<string, { readonly fix: string; readonly optionsIndex?: number }> = new Map(
  [
    ["promise.get", { fix: WAIT_FIX }],
    ["promise.peek", { fix: WAIT_FIX }],
    ["signal", { fix: WAIT_FIX, optionsIndex: 1 }],
    ["waitFor", { fix: WAIT_FIX, optionsIndex: 2 }],
    ["promise.resolve", { fix: "Test its `first`." }],
    ["promise.reject", { fix: "Test its `first`." }],
    ["awakeable", { fix: "Await its `promise`, and test that result." }],
  ],
);

/** A handler must await a "required" promise even if it does not need the result. */
type PromiseKind = "required" | "discardable";
type ObjectResult = { readonly call: Node; readonly fix: string };

export class OperationResults {
  readonly #project: SourceProject;
  readonly #contexts: HandlerContexts;
  readonly #returnedPromises = new Map<Node, PromiseKind | undefined>();

  constructor(project: SourceProject, contexts: HandlerContexts) {
    this.#project = project;
    this.#contexts = contexts;
  }

  /** Returns undefined unless the node is a call that uses the context and always returns a promise. */
  promise(call: Node): PromiseKind | undefined {
    const operation = this.#contexts.operation(call) ?? "";
    if (WAITS.test(operation)) return "required";
    if (DISCARDABLE.test(operation)) return "discardable";
    const helper = this.#contexts.calledHelper(call);
    return helper && this.#returnedPromise(helper);
  }

  /** Like `promise`, for the calls of a callback. */
  callbackPromise(expression: Node): PromiseKind | undefined {
    const callback = this.#project.definition(expression);
    return isFunction(callback) && this.#contexts.capturesContext(callback)
      ? this.#returnedPromise(callback)
      : undefined;
  }

  /** Returns the operation that makes a value an object, such as a `Wait`, once the value is awaited. */
  object(expression: Node): ObjectResult | undefined {
    const chain = new Set([this.#project.definition(expression)]);
    for (const node of chain) {
      const fix = ts.isCallExpression(node) && this.#objectFix(node);
      if (fix) return { call: node, fix };
      const helper = this.#contexts.calledHelper(node);
      const next = ts.isAwaitExpression(node) ? node.expression : helper && onlyResult(helper);
      if (next) chain.add(this.#project.definition(next));
    }
    return undefined;
  }

  #objectFix(call: CallExpression): string | undefined {
    const result = OBJECT_RESULTS.get(this.#contexts.operation(call) ?? "");
    if (result?.optionsIndex === undefined) return result?.fix;
    const options = call.arguments[result.optionsIndex];
    const timeout = options && this.#project.property(options, "timeout");
    return timeout && timeout.getText() !== "undefined" ? result.fix : undefined;
  }

  #returnedPromise(helper: FunctionLikeDeclaration): PromiseKind | undefined {
    if (helper.asteriskToken || this.#returnedPromises.has(helper)) return this.#returnedPromises.get(helper);
    // This entry ends the analysis of a recursive function.
    this.#returnedPromises.set(helper, undefined);
    const kinds = returnedValues(helper).map((value) => this.promise(this.#project.definition(value)));
    if (ts.getCombinedModifierFlags(helper) & ts.ModifierFlags.Async) {
      const waits = kinds.includes("required") || ownNodes(helper).some(ts.isAwaitExpression);
      this.#returnedPromises.set(helper, waits ? "required" : "discardable");
    } else if (onlyResult(helper)) this.#returnedPromises.set(helper, kinds[0]);
    return this.#returnedPromises.get(helper);
  }
}

function ownNodes(helper: Node): Node[] {
  return descendants(helper).filter((node) => enclosingFunction(node) === helper);
}

/** Returns the expression that a function returns on every path. */
function onlyResult(helper: FunctionLikeDeclaration): Node | undefined {
  if (helper.body && !ts.isBlock(helper.body)) return helper.body;
  const [first, second] = ownNodes(helper).filter(ts.isReturnStatement);
  return second === undefined && first?.parent === helper.body ? first?.expression : undefined;
}
