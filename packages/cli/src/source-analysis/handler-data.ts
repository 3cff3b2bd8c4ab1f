/**
 * Traces a changed object to the variables that hold it. Only data that an attempt creates is lost in a replay, so an object of
 * unknown origin, such as a client or a module's cache, has no result.
 */
import type { Node, ParameterDeclaration } from "typescript";

import type { HandlerContexts } from "./contexts.ts";
import type { SourceProject } from "./project.ts";
import {
  type AccessPath,
  accessPath,
  enclosingFunction,
  isFunction,
  methodCall,
  operands,
  returnedValues,
  ts,
} from "./syntax.ts";

/** A variable, the keys that lead from it to the changed value, and the reference through which the change reaches it. */
export type ChangedVariable = AccessPath & { readonly variable: Node };

const CREATES_DATA =
  /^(Array|Map|Set|Object|structuredClone|\w+\.parse|Array\.(from|of)|Object\.(create|fromEntries))$/;
const COPYING_METHOD = /^(map|flatMap|filter|slice|concat|split|fill|toSorted)$/;
const ELEMENT_METHOD = /^(get|at|find|map|flatMap|forEach)$/;

export class HandlerDataTracer {
  readonly #project: SourceProject;
  readonly #contexts: HandlerContexts;
  readonly #isLocal: (node: Node) => boolean;
  /** Ends the recursion of aliases and helper functions. */
  readonly #visited = new Set<Node>();

  constructor(project: SourceProject, contexts: HandlerContexts, isLocal: (node: Node) => boolean) {
    this.#project = project;
    this.#contexts = contexts;
    this.#isLocal = isLocal;
  }

  /** `suffix` has the keys from the expression to the changed value. */
  trace(expression: Node, suffix: AccessPath["keys"]): ChangedVariable[] | undefined {
    const { root, keys: prefix } = accessPath(expression);
    const keys = [...prefix, ...suffix];
    const variable = this.#project.declaration(root);
    if (variable === undefined) return this.#traceValue(root, keys);
    if (!this.#isPerAttempt(variable) || this.#visited.has(variable)) return undefined;
    this.#visited.add(variable);
    const holders = this.#traceVariable(variable, keys);
    return holders && [{ variable, root, keys }, ...holders];
  }

  #traceValue(node: Node, keys: AccessPath["keys"]): ChangedVariable[] | undefined {
    if (ts.isAwaitExpression(node)) return this.trace(node.expression, keys);
    const [preferred] = ts.isConditionalExpression(node)
      ? [node.whenTrue]
      : operands(node, "??", "||", "??=", "||=");
    if (preferred) return this.trace(preferred, keys);
    if (ts.isObjectLiteralExpression(node) || ts.isArrayLiteralExpression(node)) {
      // A literal can contain an object from elsewhere.
      const inner = ts.isArrayLiteralExpression(node)
        ? node.elements[0]
        : this.#project.property(node, keys[0] ?? "");
      if (keys.length === 1) return [];
      if (inner === undefined) {
        const spread = ts.isObjectLiteralExpression(node) && node.properties.findLast(ts.isSpreadAssignment);
        return spread ? this.trace(spread.expression, keys) : [];
      }
      return this.#isPerAttempt(inner)
        ? this.trace(ts.isSpreadElement(inner) ? inner.expression : inner, keys.slice(1))
        : undefined;
    }
    if (!ts.isCallExpression(node) && !ts.isNewExpression(node)) return undefined;
    if (CREATES_DATA.test(node.expression.getText()) || this.#contexts.operation(node) !== undefined)
      return [];
    const call = methodCall(node);
    const [callback] = node.arguments ?? [];
    if (callback && keys.length > 1 && /^(map|flatMap)$/.test(call?.method ?? ""))
      return this.#traceResult(callback, keys.slice(1));
    if (call && COPYING_METHOD.test(call.method))
      return keys.length === 1 ? [] : this.trace(call.receiver, keys);
    if (call && ELEMENT_METHOD.test(call.method)) return this.trace(call.receiver, [undefined, ...keys]);
    // On an instance of another class, a method such as `set` can write to a database.
    if (ts.isNewExpression(node)) return keys.length === 1 && keys[0] !== undefined ? [] : undefined;
    return this.#traceResult(node.expression, keys);
  }

  #traceResult(expression: Node, keys: AccessPath["keys"]): ChangedVariable[] | undefined {
    const callee = this.#project.definition(expression);
    if (!isFunction(callee) || this.#visited.has(callee)) return undefined;
    this.#visited.add(callee);
    return returnedValues(callee).some((value) => this.trace(value, keys)) ? [] : undefined;
  }

  /** True in the handler, and in a function whose result is being traced. */
  #isPerAttempt(node: Node): boolean {
    return this.#isLocal(node) || this.#visited.has(enclosingFunction(node) ?? node);
  }

  #traceVariable(node: Node, keys: AccessPath["keys"]): ChangedVariable[] | undefined {
    if (ts.isBindingElement(node)) {
      // A rest element is a shallow copy.
      if (node.dotDotDotToken && keys.length === 1) return [];
      const key = ts.isObjectBindingPattern(node.parent)
        ? (node.propertyName ?? node.name).getText()
        : undefined;
      return this.#traceVariable(node.parent.parent, [key, ...keys]);
    }
    if (ts.isParameter(node)) return this.#traceParameter(node, keys);
    if (!ts.isVariableDeclaration(node)) return undefined;
    const statement = node.parent.parent;
    if (ts.isForOfStatement(statement)) return this.trace(statement.expression, [undefined, ...keys]);
    const value =
      node.initializer ?? this.#project.references(node).flatMap(({ parent }) => operands(parent, "="))[1];
    return value && this.trace(value, keys);
  }

  #traceParameter(node: ParameterDeclaration, keys: AccessPath["keys"]): ChangedVariable[] | undefined {
    const index = node.parent.parameters.indexOf(node);
    if (this.#contexts.handlers.has(node.parent)) return index === 1 ? [] : undefined;
    const iteration = methodCall(node.parent.parent);
    if (iteration && ELEMENT_METHOD.test(iteration.method))
      return this.trace(iteration.receiver, [undefined, ...keys]);
    return this.#contexts
      .callers(node.parent)
      .flatMap((call) => call.arguments[index] ?? [])
      .map((argument) => this.trace(argument, keys))
      .find((holders) => holders !== undefined);
  }
}
