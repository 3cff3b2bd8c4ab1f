/** Finds operations that are discarded or used as a condition without `await`. */
import type { Node } from "typescript";

import type { HandlerContexts } from "./contexts.ts";
import type { SourceProject } from "./project.ts";
import { accessPath, operands, type SourceFinding, ts, unwrap } from "./syntax.ts";

const WAITS = /^(run|transaction|sleep|sleepUntil|call|attach|race|signal|waitFor|promise|promise\.get)$/;
/** These operations also return a promise, but a handler can safely discard it. */
const DISCARDABLE =
  /^(cleanup|output|date\.now|state\.(get|keys|list\.(read|length))|promise\.(peek|resolve|reject))$/;

export function findMissingAwaits(project: SourceProject, contexts: HandlerContexts): SourceFinding[] {
  const findings: SourceFinding[] = [];
  for (const node of project.nodes) {
    for (const call of ts.isExpressionStatement(node) ? possibleResults(node.expression) : []) {
      const operation = contexts.operation(call) ?? "";
      if (!WAITS.test(operation)) continue;
      const alternative = operation === "call" ? ", or use ctx.send if you do not need the result" : "";
      const message = `${describe(operation)} is not awaited, so the code after it runs immediately. Add \`await\`${alternative}.`;
      findings.push({ node: call, message });
    }
    for (const condition of conditions(node).flatMap(possibleResults)) {
      const value = project.definition(accessPath(condition).root);
      const call = ts.isBindingElement(value) ? project.definition(value.parent.parent) : value;
      const operation = contexts.operation(call) ?? "";
      if (!WAITS.test(operation) && !DISCARDABLE.test(operation)) continue;
      const message = `${describe(operation)} is not awaited, so a condition tests the promise instead of its result. Add \`await\`.`;
      findings.push({ node: call, message });
    }
  }
  return findings;
}

function describe(operation: string): string {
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
