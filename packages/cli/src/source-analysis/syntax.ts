/** Helpers for syntax trees. Importing this module loads the compiler, so only the analysis process may import it. */
import type TypeScript from "typescript";
import type { FunctionLikeDeclaration, Node } from "typescript";

import { loadTypeScript } from "../loader/typescript.ts";

export const ts: typeof TypeScript = loadTypeScript();

export type SourceFinding = { readonly node: Node; readonly message: string };

/** An expression such as `order.items[index]`. A computed key is undefined. */
export type AccessPath = { readonly root: Node; readonly keys: ReadonlyArray<string | undefined> };

/** Returns the node and its descendants, without types. Generated code can be too deep for recursion. */
export function descendants(root: Node): Node[] {
  const found = [root];
  for (const node of found) node.forEachChild((child) => void (ts.isTypeNode(child) || found.push(child)));
  return found;
}

/** Returns the node and its ancestors, innermost first. */
export function ancestors(start: Node): Node[] {
  const found = [start];
  for (const node of found) if (!ts.isSourceFile(node)) found.push(node.parent);
  return found;
}

export function contains(outer: Node, inner: Node): boolean {
  return ts.findAncestor(inner, (node) => node === outer) !== undefined;
}

export function isFunction(node: Node): node is FunctionLikeDeclaration {
  return ts.isFunctionLike(node) && "body" in node && node.body !== undefined;
}

export function enclosingFunction(node: Node): FunctionLikeDeclaration | undefined {
  return ts.findAncestor(node.parent, isFunction);
}

/** Removes parentheses and type assertions. */
export function unwrap(node: Node): Node {
  return ts.isParenthesizedExpression(node) ||
    ts.isAssertionExpression(node) ||
    ts.isNonNullExpression(node) ||
    ts.isSatisfiesExpression(node)
    ? unwrap(node.expression)
    : node;
}

/** Returns the operands of a binary expression with one of the operators, or an empty array. */
export function operands(node: Node, ...operators: readonly string[]): Node[] {
  return ts.isBinaryExpression(node) && operators.includes(node.operatorToken.getText())
    ? [node.left, node.right]
    : [];
}

export function accessPath(expression: Node): AccessPath {
  const node = unwrap(expression);
  if (!ts.isPropertyAccessExpression(node) && !ts.isElementAccessExpression(node))
    return { root: node, keys: [] };
  const { root, keys } = accessPath(node.expression);
  if (ts.isPropertyAccessExpression(node)) return { root, keys: [...keys, node.name.text] };
  const key = node.argumentExpression;
  return { root, keys: [...keys, ts.isLiteralExpression(key) ? key.text : undefined] };
}

export function methodCall(node: Node): { readonly receiver: Node; readonly method: string } | undefined {
  if (!ts.isCallExpression(node) || !ts.isPropertyAccessExpression(node.expression)) return undefined;
  return { receiver: node.expression.expression, method: node.expression.name.text };
}

/** Returns the variables, properties and elements that the node itself assigns or deletes. */
export function assignmentTargets(node: Node): Node[] {
  const { FirstAssignment, LastAssignment, PlusPlusToken, MinusMinusToken } = ts.SyntaxKind;
  if (ts.isBinaryExpression(node)) {
    const { kind } = node.operatorToken;
    return kind >= FirstAssignment && kind <= LastAssignment ? patternTargets(node.left) : [];
  }
  if (ts.isPrefixUnaryExpression(node) || ts.isPostfixUnaryExpression(node))
    return node.operator === PlusPlusToken || node.operator === MinusMinusToken ? [unwrap(node.operand)] : [];
  if (ts.isForOfStatement(node) || ts.isForInStatement(node)) return patternTargets(node.initializer);
  return ts.isDeleteExpression(node) ? [node.expression] : [];
}

function patternTargets(node: Node): Node[] {
  if (ts.isArrayLiteralExpression(node)) return node.elements.flatMap(patternTargets);
  if (ts.isObjectLiteralExpression(node)) return node.properties.flatMap(patternTargets);
  if (ts.isPropertyAssignment(node)) return patternTargets(node.initializer);
  if (ts.isShorthandPropertyAssignment(node)) return [node.name];
  if (ts.isSpreadElement(node) || ts.isSpreadAssignment(node)) return patternTargets(node.expression);
  return [unwrap(node)];
}

export function returnedValues(callee: FunctionLikeDeclaration): readonly Node[] {
  if (callee.body && !ts.isBlock(callee.body)) return [unwrap(callee.body)];
  return descendants(callee).flatMap((node) =>
    ts.isReturnStatement(node) && node.expression && enclosingFunction(node) === callee
      ? [node.expression]
      : [],
  );
}
