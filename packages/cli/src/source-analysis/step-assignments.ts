/** Finds steps that change a variable that their handler reads. A replay skips the step, so the handler then reads the old value. */
import type { Node } from "typescript";

import type { HandlerContexts } from "./contexts.ts";
import { type ChangedVariable, HandlerDataTracer } from "./handler-data.ts";
import type { SourceProject } from "./project.ts";
import { findSteps, type SourceStep } from "./steps.ts";
import {
  accessPath,
  ancestors,
  assignmentTargets,
  contains,
  descendants,
  enclosingFunction,
  isFunction,
  methodCall,
  operands,
  type SourceFinding,
  ts,
} from "./syntax.ts";

const MUTATING_METHOD = /^(push|pop|shift|unshift|splice|sort|reverse|fill|copyWithin|set|add|delete|clear)$/;

export function findStepAssignments(project: SourceProject, contexts: HandlerContexts): SourceFinding[] {
  return findSteps(project, contexts).flatMap((step) => {
    const isLocal = (node: Node): boolean => contexts.isInHandler(node, step.call);
    const changedVariables = (target: Node, isCollection: boolean): readonly ChangedVariable[] => {
      if (isCollection || !ts.isIdentifier(target))
        return (
          new HandlerDataTracer(project, contexts, isLocal).trace(target, isCollection ? [undefined] : []) ??
          []
        );
      const variable = project.declaration(target);
      return variable && isLocal(variable) ? [{ variable, root: target, keys: [] }] : [];
    };
    return step.bodies
      .flatMap((body) => descendants(body))
      .flatMap((node) =>
        changeTargets(node).flatMap((target) => {
          if (receivesResult(target, step.call)) return [];
          // An object's own `add` or `set` is not the method of a collection.
          if (project.property(target, methodCall(node)?.method ?? "")) return [];
          const lost = changedVariables(target, ts.isCallExpression(node)).find((changed) =>
            isReadLater(project, changed, step, target),
          );
          return lost ? [{ node: target, message: describe(lost) }] : [];
        }),
      );
  });
}

function describe({ root, keys }: ChangedVariable): string {
  const [changes, change] = keys.length === 0 ? ["assigns to", "assign"] : ["changes", "change"];
  const name = `\`${root.getText()}\``;
  return (
    `A step ${changes} ${name}, which the handler reads later. A replay skips the step, so the new value is lost. ` +
    `Return the value from the step, and ${change} ${name} outside it.`
  );
}

function changeTargets(node: Node): Node[] {
  if (!ts.isCallExpression(node)) return assignmentTargets(node);
  if (node.expression.getText() === "Object.assign") return node.arguments.slice(0, 1);
  const call = methodCall(node);
  return call && MUTATING_METHOD.test(call.method) ? [call.receiver] : [];
}

/** True if the step's result replaces the changed value, as in `order = await ctx.run(…)`. */
function receivesResult(target: Node, call: Node): boolean {
  return assignmentTargets(call.parent.parent).some((assigned) =>
    `${target.getText()}.`.startsWith(`${assigned.getText()}.`),
  );
}

function isReadLater(
  project: SourceProject,
  changed: ChangedVariable,
  { call, bodies, callbacks }: SourceStep,
  target: Node,
): boolean {
  const { variable, root } = changed;
  const isInStep = (node: Node): boolean => [...bodies, ...callbacks].some((body) => contains(body, node));
  if (isInStep(variable)) return false;
  // If the step is in a helper function, the variable's own function changes it where it calls the helper.
  const site = contains(enclosingFunction(variable) ?? variable, call) ? call : root;
  const repeated = ancestors(site.parent).findLast((node) => isRepeated(node) && !contains(node, variable));
  // A computed key can name a different element each time.
  const names = [root, ...(changed.keys.includes(undefined) ? [] : [target])].map((node) => node.getText());
  return project.references(variable).some((use) => {
    if (!readsChange(use, changed) || isOverwritten(use, site, names)) return false;
    // In a loop, the same function is also a later step. It is assumed to use another element if a key is computed.
    if (isInStep(use)) return repeated !== undefined && !changed.keys.slice(0, -1).includes(undefined);
    if (!repeated && isInOtherBranch(use, site, variable)) return false;
    // A literal keeps a reference to the object, so it can expose a later change.
    const isCaptured =
      changed.keys.length > 0 &&
      ts.isObjectLiteralElement(use.parent) &&
      ts.isVariableDeclaration(use.parent.parent.parent);
    return use !== root && (isCaptured || use.pos >= (repeated ?? site).pos || isDeferred(use, variable));
  });
}

/** True if the reference is in the `else` of the step's branch, or follows a branch that returns. */
function isInOtherBranch(use: Node, site: Node, variable: Node): boolean {
  return ancestors(site).some((branch) => {
    if (enclosingFunction(branch) !== enclosingFunction(variable) || use.pos < branch.end) return false;
    const { parent } = branch;
    if (ts.isIfStatement(parent) && parent.thenStatement === branch && contains(parent, use)) return true;
    const last = ts.isBlock(branch) || ts.isCaseClause(branch) ? branch.statements.at(-1) : branch;
    return (
      ts.isReturnStatement(last ?? branch) &&
      !ts.findAncestor(branch, ts.isTryStatement) &&
      !isDeferred(use, variable)
    );
  });
}

function isRepeated(node: Node): boolean {
  return (
    ts.isIterationStatement(node, false) || /^(map|flatMap|forEach)$/.test(methodCall(node)?.method ?? "")
  );
}

/** True in a function that can run at any later time, such as an undo. A callback argument is assumed to run in place. */
function isDeferred(use: Node, scope: Node): boolean {
  return ancestors(use).some(
    (node) => isFunction(node) && !ts.isCallExpression(node.parent) && !contains(node, scope),
  );
}

/** False if the reference only writes, or reads another property. */
function readsChange(use: Node, { keys }: ChangedVariable): boolean {
  const write = ancestors(use).find((node) =>
    changeTargets(node).some((target) => accessPath(target).root === use),
  );
  if (write && (ts.isExpressionStatement(write.parent) || operands(write, "=", "??=", "||=").length > 0))
    return false;
  const access = ancestors(use).findLast((node) => accessPath(node).root === use) ?? use;
  const isMethod = ts.isCallExpression(access.parent) && access.parent.expression === access;
  return accessPath(access)
    .keys.slice(0, isMethod ? -1 : undefined)
    .every((key, index) => key === undefined || key === "length" || key === (keys[index] ?? key));
}

/** True if a statement between the step and the reference always assigns one of `names`. Each step can also initialize it lazily. */
function isOverwritten(use: Node, site: Node, names: readonly string[]): boolean {
  return ancestors(use)
    .filter(ts.isBlock)
    .some((block) => {
      const hasStep = contains(block, site);
      if (hasStep && isDeferred(site, block)) return false;
      const isTarget = (node?: Node): boolean => names.includes(node?.getText() ?? "");
      return block.statements.some((statement) => {
        if (!hasStep && ts.isIfStatement(statement) && statement.pos <= use.pos)
          return (
            names.some((name) => statement.expression.getText() === `!${name}`) &&
            descendants(statement.thenStatement).flatMap(assignmentTargets).some(isTarget)
          );
        if (!ts.isExpressionStatement(statement)) return false;
        const { expression, end } = statement;
        const [target] = hasStep ? operands(expression, "=") : operands(expression, "=", "??=", "||=");
        return isTarget(target) && end <= use.pos && (!hasStep || end >= site.end);
      });
    });
}
