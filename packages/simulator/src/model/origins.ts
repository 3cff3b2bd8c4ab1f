/**
 * Models the origins that invocations store with a restore window (docs/internals/decisions/transactions.md). Rules:
 *
 * - A callee, a failure handler, a restart, and a subscriber of a handler's event without an ID inherit the origin.
 * - A call with an idempotency key and a workflow run are their own origins.
 * - A scheduled occurrence, an event with an ID, and all batches of one handler each have one origin.
 * - Work is linked to its own origin, and has all links of whatever started it. Of the origins, the first and the last three remain.
 * - An object's handler that reads state is linked to that object. The link passes with its result to each waiting invocation.
 * - Work with more than ten links keeps only the first, and "*". That also passes with a result.
 *
 * Kafka records are not modeled.
 */

import { hashText } from "@holdfast/engine";

import type { ModelInvocation, ModelOrigin, ModelState } from "./model-state.ts";

const STATE = /^(?:\*|state )/;

export function storedOrigin({ settings }: ModelState, origin: ModelOrigin): ModelOrigin | undefined {
  return settings.edition >= 10 && (settings.restoreWindowMs ?? 0) > 0 ? origin : undefined;
}

export function namedOrigin(...parts: ReadonlyArray<string | number>): ModelOrigin {
  return { id: JSON.stringify(parts), context: "" };
}

function merged({ id, links = [id] }: ModelOrigin, added: readonly string[]): readonly string[] {
  const all = [...links, ...added.filter((link) => !links.includes(link))];
  return all.length > 10 || all.includes("*") ? [...links.slice(0, 1), "*"] : all;
}

export function withCause(own: ModelOrigin, starter: ModelOrigin | undefined): ModelOrigin {
  if (starter === undefined) return own;
  const links = merged(starter, []);
  const chain = [...new Set([...links.filter((each) => !STATE.test(each)), own.id])];
  const kept = links.filter((each) => !chain.slice(1, -3).includes(each));
  return { ...own, links: merged({ ...starter, links: kept }, [own.id]) };
}

export function link(state: ModelState, invocation: ModelInvocation, added: readonly string[] = []): void {
  const origin = effectiveOrigin(invocation);
  const links = merged(origin, added);
  if (links.join() !== merged(origin, []).join())
    invocation.origin = storedOrigin(state, { ...origin, links }) ?? invocation.origin;
}

export function noteStateRead(state: ModelState, invocation: ModelInvocation): void {
  const { kind, scope = "", service, key } = invocation.target;
  if (kind === "run" || kind === "plain") return;
  link(state, invocation, [`state ${hashText(JSON.stringify([scope, service, key]))}`]);
}

export function linksOfResult(callee: ModelInvocation | undefined): readonly string[] | undefined {
  const links = callee?.origin?.links?.filter((each) => STATE.test(each)) ?? [];
  return callee?.result === undefined || links.length === 0 ? undefined : links;
}

export function effectiveOrigin({ id, target, origin, idempotencyKey }: ModelInvocation): ModelOrigin {
  if (target.kind === "run")
    return withCause(namedOrigin("workflow", target.scope ?? "", target.service, target.key), origin);
  if (idempotencyKey !== undefined) return withCause({ id, context: "" }, origin);
  return origin ?? { id, context: "" };
}

export function inheritedOrigin(
  state: ModelState,
  parent: ModelInvocation,
  context: string,
): ModelOrigin | undefined {
  return storedOrigin(state, { ...effectiveOrigin(parent), context });
}
