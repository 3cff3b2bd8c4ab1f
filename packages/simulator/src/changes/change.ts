/** Applies random changes to programs, modeled on how developers change handlers. */

import { generateProgram } from "../programs/generate.ts";
import type { Node, Program, Target } from "../programs/program.ts";
import type { Random } from "../random.ts";

export type Body = readonly Node[];

/** The kinds of change. "other schema" changes only the input schema and leaves the body unchanged. See `schema.ts`. */
export const CHANGES = [
  "insert",
  "insert with ctx.since",
  "delete",
  "move",
  "rename",
  "other branch",
  "other input",
  "other schema",
  "parallel to serial",
  "serial to parallel",
] as const;

export type Change = (typeof CHANGES)[number];

const SMALL = { nodesMax: 16, depthMax: 3, pauses: false, resultSizeMax: 1_000 };

/** Generates a program whose nodes keep their names when they are moved. */
export function changeableProgram(random: Random): Program {
  const program = generateProgram(random, SMALL);
  return { ...program, body: prepared(program.body, "") };
}

/**
 * Gives every node a name. Nodes that throw only in some attempts are changed to never throw, because their behavior depends
 * on external state that is read between steps.
 */
function prepared(body: Body, prefix: string): Body {
  let count = 0;
  const prepare = (_name: string, value: unknown): unknown => {
    if (typeof value !== "object" || value === null || !("kind" in value)) return value;
    count += 1;
    return { ...value, place: `${prefix}${count}`, ...(value.kind === "throw" ? { times: 0 } : {}) };
  };
  return JSON.parse(JSON.stringify(body), prepare) as Body;
}

type Editing = {
  readonly random: Random;
  /** A name that is unique to this change. */
  readonly name: string;
  readonly draw: (nodes: number) => Body;
};

/** Edits a list at the given index. Returns undefined if the change is not possible there. */
type Edit = (list: Node[], at: number, node: Node, editing: Editing) => unknown;

const EDITS: Readonly<Record<Exclude<Change, "other schema">, Edit>> = {
  insert: (list, at, _node, { random, draw }) => list.splice(at + random.below(2), 0, ...draw(1)),
  "insert with ctx.since": (list, at, _node, { random, name }) =>
    list.splice(at + random.below(2), 0, {
      kind: "run",
      plan: "value",
      times: 1,
      ms: 0,
      place: name,
      since: name,
    }),
  delete: (list, at) => list.splice(at, 1),
  move: (list, at, node, { random }) => {
    if (list.length < 2) return undefined;
    list.splice(at, 1);
    return list.splice((at + random.between(1, list.length)) % (list.length + 1), 0, node);
  },
  rename: (list, at, node, { name }) =>
    node.kind === "run" || node.kind === "signal" || (node.kind === "sleep" && node.named)
      ? list.splice(at, 1, { ...node, place: name })
      : undefined,
  "other branch": (list, at, _node, { random, draw }) => list.splice(at, random.between(1, 3), ...draw(3)),
  "other input": (list, at, node) => {
    if (node.kind === "state" && node.op === "set")
      return list.splice(at, 1, { ...node, size: node.size + 1 });
    if (node.kind !== "call" && node.kind !== "send") return undefined;
    const body = [...node.program.body, { kind: "read", what: "log" } as const];
    return list.splice(at, 1, { ...node, program: { ...node.program, body } });
  },
  "parallel to serial": (list, at, node) => {
    if (node.kind === "overlap") return list.splice(at, 1, node.first, ...node.meanwhile);
    return node.kind === "branches" ? list.splice(at, 1, ...node.branches.flat()) : undefined;
  },
  "serial to parallel": (list, at, node) => {
    const next = list[at + 1];
    return next && list.splice(at, 2, { kind: "branches", join: "all", branches: [[node], [next]] });
  },
};

/**
 * Returns the body with one change applied at a random position, or undefined if it cannot be applied anywhere. `name` must
 * be unique to this change.
 */
export function applyRandomChange(
  random: Random,
  { target, body }: { readonly target: Target; readonly body: Body },
  change: keyof typeof EDITS,
  name: string,
): Body | undefined {
  const copy = JSON.parse(JSON.stringify(body)) as Node[];
  const places = listsIn(copy).flatMap((list) => list.map((node, at) => ({ list, at, node })));
  const draw = (nodesMax: number): Body =>
    prepared(generateProgram(random, { ...SMALL, nodesMax }, target).body, `${name}.`);
  while (places.length > 0) {
    const [place] = places.splice(random.below(places.length), 1);
    if (place && EDITS[change](place.list, place.at, place.node, { random, name, draw }) !== undefined)
      return copy;
  }
  return undefined;
}

/** Returns true if the change removed or renamed a wait for a signal or an awakeable. */
export function losesWait(before: Body, after: Body): boolean {
  const placesOf = (body: Body): ReadonlySet<string | undefined> =>
    new Set(
      listsIn(body)
        .flat()
        .filter(({ kind }) => WAITS.has(kind))
        .map(({ place }) => place),
    );
  const kept = placesOf(after);
  return [...placesOf(before)].some((place) => !kept.has(place));
}

const WAITS: ReadonlySet<Node["kind"]> = new Set(["signal", "signal-race", "awakeable"]);

/** Returns the body and all nested node lists that run in the same invocation. */
function listsIn(body: Body): Node[][] {
  const inner = body.flatMap((node): readonly Body[] => {
    if (node.kind === "branches") return node.branches;
    if (node.kind === "overlap") return [node.meanwhile];
    if (node.kind === "try") return [node.body, node.rescue ?? [], node.always ?? []];
    return node.kind === "loop" ? [node.body] : [];
  });
  return [body as Node[], ...inner.flatMap(listsIn)];
}
