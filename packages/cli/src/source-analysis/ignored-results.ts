/** Finds results that a handler ignores by mistake: it discards a promise, or tests a value that is always truthy. */
import type { Node } from "typescript";

import type { HandlerContexts } from "./contexts.ts";
import { OperationResults } from "./operation-results.ts";
import type { SourceProject } from "./project.ts";
import {
  accessPath,
  ancestors,
  descendants,
  isFunction,
  methodCall,
  operands,
  type SourceFinding,
  ts,
  unwrap,
} from "./syntax.ts";

const PREDICATE_METHOD = /^(filter|find|findIndex|findLast|findLastIndex|some|every)$/;

type Analysis = {
  readonly project: SourceProject;
  readonly contexts: HandlerContexts;
  readonly results: OperationResults;
};

export function findIgnoredResults(project: SourceProject, contexts: HandlerContexts): SourceFinding[] {
  const analysis = { project, contexts, results: new OperationResults(project, contexts) };
  return project.nodes.flatMap((node) => [
    ...(ts.isExpressionStatement(node) ? possibleResults(node.expression) : []).flatMap((call) =>
      checkDiscarded(analysis, call),
    ),
    ...conditions(node)
      .flatMap(possibleResults)
      .flatMap((condition) => checkCondition(analysis, condition)),
    ...checkCallback(analysis, node),
  ]);
}

function checkDiscarded({ contexts, results }: Analysis, call: Node): SourceFinding[] {
  if (results.promise(call) !== "required") return [];
  const alternative =
    contexts.operation(call) === "call" ? ", or use ctx.send if you do not need the result" : "";
  const message = `${describe(contexts, call)} is not awaited, so the code after it runs immediately. Add \`await\`${alternative}.`;
  return [{ node: call, message }];
}

function checkCondition({ project, contexts, results }: Analysis, condition: Node): SourceFinding[] {
  const { root, keys } = accessPath(condition);
  const value = project.definition(root);
  const call = ts.isBindingElement(value) ? project.definition(value.parent.parent) : value;
  if (results.promise(call)) {
    const message = `${describe(contexts, call)} is not awaited, so a condition tests the promise instead of its result. Add \`await\`.`;
    return [{ node: call, message }];
  }
  if (keys.length > 0) return [];
  const object = results.object(ts.isVariableDeclaration(value) ? (value.initializer ?? value) : value);
  if (object === undefined || guardsPropertyRead(condition)) return [];
  if (!project.reassignments(value).every((assignment) => results.object(assignment))) return [];
  const message = `The result of ${describe(contexts, object.call)} is always an object, so this condition always has the same outcome. ${object.fix}`;
  return [{ node: condition, message }];
}

/** True for a test that is redundant but harmless, as in `result && result.ok`. */
function guardsPropertyRead(condition: Node): boolean {
  return ancestors(condition)
    .flatMap((node) => operands(node, "&&", "||").slice(1))
    .flatMap(descendants)
    .some((node) => ts.isPropertyAccessExpression(node) && node.expression.getText() === condition.getText());
}

/** The methods of an array do not await their callback. */
function checkCallback({ project, contexts, results }: Analysis, node: Node): SourceFinding[] {
  if (!ts.isCallExpression(node) || node.arguments[0] === undefined) return [];
  const method = methodCall(node)?.method ?? "";
  const isPredicate = PREDICATE_METHOD.test(method);
  // Awaiting an array does not await its elements.
  const isDiscarded =
    method === "forEach" ||
    (method === "map" && (ts.isExpressionStatement(node.parent) || ts.isAwaitExpression(node.parent)));
  if (!isPredicate && !isDiscarded) return [];
  const kind = results.callbackPromise(node.arguments[0]);
  if (kind === undefined || (isDiscarded && kind === "discardable")) return [];
  // The project's own method with such a name might await the callback.
  if (isFunction(project.definition(node.expression))) return [];
  const consequence = isPredicate
    ? "it tests a promise, which is always truthy"
    : "the code after it runs immediately";
  const message = `${describe(contexts, node)} does not await its callback, so ${consequence}. Use \`await\` in a \`for … of\` loop, or \`await Promise.all(items.map(…))\`.`;
  return [{ node: node.expression.getLastToken() ?? node, message }];
}

function describe(contexts: HandlerContexts, call: Node): string {
  const operation = contexts.operation(call);
  if (operation === undefined) {
    const callee = ts.isCallExpression(call) ? unwrap(call.expression) : call;
    const name = ts.isIdentifier(callee) ? callee.text : methodCall(call)?.method;
    return name === undefined ? "This call" : `${name}(…)`;
  }
  return operation === "transaction"
    ? "transaction(…)"
    : `ctx.${operation.replace(/(promise|list)\./, "$1(…).")}(…)`;
}

/** The left operand of a logical operator is omitted, because it is a condition. */
function possibleResults(expression: Node): Node[] {
  const node = unwrap(expression);
  if (ts.isConditionalExpression(node)) return [node.whenTrue, node.whenFalse].flatMap(possibleResults);
  const [, right] = operands(node, "&&", "||", "??");
  return right ? possibleResults(right) : [node];
}

function conditions(node: Node): Node[] {
  if (
    ts.isIfStatement(node) ||
    ts.isWhileStatement(node) ||
    ts.isDoStatement(node) ||
    ts.isSwitchStatement(node)
  )
    return [node.expression];
  if (ts.isConditionalExpression(node) || ts.isForStatement(node))
    return node.condition ? [node.condition] : [];
  if (ts.isPrefixUnaryExpression(node) && node.operator === ts.SyntaxKind.ExclamationToken)
    return [node.operand];
  if (ts.isCallExpression(node) && ts.isIdentifier(node.expression) && node.expression.text === "Boolean")
    return node.arguments.slice(0, 1);
  // Comparing two promises is valid.
  const compared = operands(node, "===", "!==", "==", "!=");
  if (
    compared.some(
      (side) => ts.isLiteralExpression(side) || /^(true|false|null|undefined)$/.test(side.getText()),
    )
  )
    return compared;
  return [...operands(node, "&&", "||", "??").slice(0, 1), ...operands(node, "<", "<=", ">", ">=")];
}
