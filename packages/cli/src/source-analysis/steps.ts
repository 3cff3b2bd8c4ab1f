/** Finds the code that runs inside steps, including functions that a helper function passes to `ctx.run`. */
import type { CallExpression, Node } from "typescript";

import type { HandlerContexts } from "./contexts.ts";
import type { SourceProject } from "./project.ts";
import { contains, descendants, isFunction, ts } from "./syntax.ts";

/** The position of the step's function among the arguments of each operation. */
const STEP_ARGUMENT: ReadonlyMap<string | undefined, number> = new Map([
  ["run", 1],
  ["transaction", 3],
]);

export type SourceStep = {
  readonly call: CallExpression;
  /** The step's function, and the handler's local functions that it uses. */
  readonly bodies: readonly Node[];
  /** The functions among the call's arguments and options, except undos. A helper function might run them in the same step. */
  readonly callbacks: readonly Node[];
};

export function findSteps(project: SourceProject, contexts: HandlerContexts): SourceStep[] {
  const callsByArgument = new Map<Node, CallExpression>();
  const add = (call: CallExpression, index = -1): void => {
    const argument = call.arguments[index];
    if (argument) callsByArgument.set(argument, call);
  };
  for (const call of project.nodes.filter(ts.isCallExpression))
    add(call, STEP_ARGUMENT.get(contexts.operation(call)));
  const steps: SourceStep[] = [];
  // Both loops also visit the entries that they add.
  for (const [argument, call] of callsByArgument) {
    const reached = new Set([project.definition(argument)]);
    for (const node of reached) {
      if (ts.isParameter(node))
        for (const caller of contexts.callers(node.parent)) add(caller, node.parent.parameters.indexOf(node));
      for (const used of usedFunctions(project, node))
        if (contexts.isInHandler(used, call) && !contains(used, call)) reached.add(used);
    }
    steps.push({ call, bodies: [...reached].filter(isFunction), callbacks: callbacks(project, call) });
  }
  return steps;
}

/** Returns the functions that the code calls or passes to a call, and the parameters that it calls. */
function usedFunctions(project: SourceProject, code: Node): Node[] {
  return descendants(code)
    .filter(ts.isCallExpression)
    .flatMap((call) => {
      const callee = project.definition(call.expression);
      const passed = call.arguments.map((argument) => project.definition(argument)).filter(isFunction);
      return isFunction(callee) || ts.isParameter(callee) ? [callee, ...passed] : passed;
    });
}

function callbacks(project: SourceProject, call: CallExpression): Node[] {
  return call.arguments
    .map((argument) => project.definition(argument))
    .flatMap((node): Node[] =>
      ts.isObjectLiteralExpression(node)
        ? node.properties.filter(({ name }) => name?.getText() !== "undo")
        : [node],
    )
    .map((node) => project.definition(node))
    .filter(isFunction);
}
