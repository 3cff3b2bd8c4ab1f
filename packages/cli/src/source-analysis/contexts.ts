/**
 * Finds the expressions that are a handler's context, regardless of their names. A context is the first parameter of a handler,
 * a parameter that receives a context, or a value with one of the SDK's context types.
 */
import type { CallExpression, FunctionLikeDeclaration, Node } from "typescript";

import { getOrCompute } from "../loader/tsconfig-cache.ts";
import type { SourceProject } from "./project.ts";
import {
  ancestors,
  contains,
  descendants,
  enclosingFunction,
  isFunction,
  methodCall,
  returnedValues,
  ts,
} from "./syntax.ts";

const DEFINERS: ReadonlySet<string | undefined> = new Set([
  "service",
  "object",
  "workflow",
  "handler",
  "shared",
]);

/** Inferring a type is slow, so only the receivers of these members are examined. */
const MEMBERS =
  /^(run|sleep|sleepUntil|call|attach|output|cleanup|race|signal|waitFor|awakeable|promise|date|state|list|now|get|keys|read|length|peek|resolve|reject)$/;

export class HandlerContexts {
  readonly handlers: Set<Node> = new Set();
  readonly #project: SourceProject;
  /** The context parameters. The value is false if all the handlers that provide the context set `warnings: false`. */
  readonly #parameters = new Map<Node, boolean>();
  /** The calls that pass a context to each helper function. */
  readonly #callers = new Map<Node, Set<CallExpression>>();
  /** The calls that pass a context with warnings. */
  readonly #helperCalls = new Set<Node>();
  readonly #capturesContext = new Map<Node, boolean>();

  constructor(project: SourceProject) {
    this.#project = project;
    const definitions = project.nodes.filter((node) => DEFINERS.has(project.sdkFunction(node)));
    const isHandler = (node: Node): boolean =>
      ["handler", "shared"].includes(project.sdkFunction(node) ?? "");
    const visited = new Set<Node>();
    // Services come first, because their handlers inherit `warnings`.
    for (const node of [...definitions.filter((each) => !isHandler(each)), ...definitions])
      this.#addHandlers(node, true, visited);
    for (const node of project.nodes.filter(ts.isParameter))
      if (node.type && !this.#parameters.has(node) && project.hasContextType(node))
        this.#addContext(node, true);
  }

  /** Names the operation of a context with warnings, such as "run", "state.get", "promise.peek" or "transaction". */
  operation(node: Node): string | undefined {
    if (!ts.isCallExpression(node)) return undefined;
    const [first] = node.arguments;
    if (first && this.#project.sdkFunction(node) === "transaction")
      return this.#parameters.get(this.#project.definition(first)) === false ? undefined : "transaction";
    return this.#member(node.expression, 3);
  }

  callers(helper: Node): readonly CallExpression[] {
    return [...(this.#callers.get(helper) ?? [])];
  }

  /** True for code that runs in each attempt, as `operation` does, unlike a module or a function that creates services. */
  isInHandler(node: Node, operation: Node): boolean {
    if (contains(enclosingFunction(operation) ?? operation, node)) return true;
    return this.#contextScope(node) !== undefined;
  }

  /** Returns the function that the node calls, if that function receives or captures a context with warnings. */
  calledHelper(node: Node): FunctionLikeDeclaration | undefined {
    if (!ts.isCallExpression(node) || this.#contextScope(node) === undefined) return undefined;
    const callee = this.#project.definition(node.expression);
    return isFunction(callee) && (this.#helperCalls.has(node) || this.capturesContext(callee))
      ? callee
      : undefined;
  }

  /** True if a function calls an operation or a helper function with the context of an enclosing function. */
  capturesContext(closure: Node): boolean {
    const scope = this.#contextScope(closure);
    if (scope === undefined || scope === closure) return false;
    return getOrCompute(this.#capturesContext, closure, () => {
      // This entry ends the analysis of a recursive function.
      this.#capturesContext.set(closure, false);
      return descendants(closure).some((node) => this.operation(node) ?? this.calledHelper(node));
    });
  }

  /** Returns the innermost function that receives a context, starting at the node itself. */
  #contextScope(node: Node): Node | undefined {
    return ancestors(node)
      .filter(isFunction)
      .find(
        (each) =>
          this.#callers.has(each) || each.parameters.some((parameter) => this.#parameters.has(parameter)),
      );
  }

  /** `depth` is the maximum number of names, as in "state.list.read". */
  #member(node: Node, depth: number): string | undefined {
    if (depth === 0 || !ts.isPropertyAccessExpression(node)) return undefined;
    if (!MEMBERS.test(node.name.text)) return undefined;
    const receiver = this.#project.definition(node.expression);
    if (this.#parameters.get(receiver) ?? this.#project.hasContextType(node.expression))
      return node.name.text;
    const parent = this.#member(ts.isCallExpression(receiver) ? receiver.expression : receiver, depth - 1);
    return parent && `${parent}.${node.name.text}`;
  }

  #addHandlers(expression: Node, inheritsWarnings: boolean, visited: Set<Node>): void {
    const node = this.#project.definition(expression);
    if (isFunction(node)) {
      this.handlers.add(node);
      this.#addContext(node.parameters[0], inheritsWarnings);
    }
    if (visited.has(node)) return;
    visited.add(node);
    if (ts.isObjectLiteralExpression(node))
      for (const property of node.properties) this.#addHandlers(property, inheritsWarnings, visited);
    if (!ts.isCallExpression(node)) return;
    const options = node.arguments.map((argument) => this.#project.property(argument, "warnings")?.kind);
    const hasWarnings =
      options.includes(ts.SyntaxKind.TrueKeyword) ||
      (inheritsWarnings && !options.includes(ts.SyntaxKind.FalseKeyword));
    // Any other function can wrap a handler, or create handlers from dependencies.
    const callee = this.#project.definition(node.expression);
    const isDefiner = DEFINERS.has(this.#project.sdkFunction(node));
    const parts = node.arguments.filter(
      (argument) => isDefiner || !ts.isObjectLiteralExpression(this.#project.definition(argument)),
    );
    for (const part of [...parts, ...(isFunction(callee) ? returnedValues(callee) : [])])
      this.#addHandlers(part, hasWarnings, visited);
  }

  #addContext(parameter: Node | undefined, hasWarnings: boolean): void {
    if (parameter === undefined) return;
    const known = this.#parameters.get(parameter);
    if (known === true || known === hasWarnings) return;
    this.#parameters.set(parameter, hasWarnings);
    for (const call of descendants(enclosingFunction(parameter) ?? parameter).filter(ts.isCallExpression))
      for (const recipient of this.#recipients(call, parameter)) {
        getOrCompute(this.#callers, enclosingFunction(recipient) ?? recipient, () => new Set()).add(call);
        if (hasWarnings) this.#helperCalls.add(call);
        this.#addContext(recipient, hasWarnings);
      }
  }

  /** Returns the parameters to which a call passes the context. */
  #recipients(call: CallExpression, context: Node): readonly Node[] {
    const project = this.#project;
    const member = methodCall(call);
    const isCleanup =
      (member?.method === "cleanup" || member?.method === "pointOfNoReturn") &&
      project.definition(member.receiver) === context;
    const callee = project.definition(isCleanup ? (call.arguments[0] ?? call) : call.expression);
    if (!isFunction(callee)) return [];
    if (isCleanup) return callee.parameters.slice(0, 1);
    return callee.parameters.flatMap((parameter, index): readonly Node[] => {
      const argument = call.arguments[index];
      if (argument === undefined) return [];
      if (!ts.isObjectBindingPattern(parameter.name))
        return project.definition(argument) === context ? [parameter] : [];
      return parameter.name.elements.filter(
        ({ propertyName, name }) => project.property(argument, (propertyName ?? name).getText()) === context,
      );
    });
  }
}
