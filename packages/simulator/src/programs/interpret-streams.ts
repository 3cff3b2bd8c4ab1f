/** Interprets the nodes that use streams, lists and events. What a handler receives is reported to the host. */

import { event, type StepContext, type StreamOptions } from "@holdfast/sdk";

import type { EmitNode, ListNode, RunNode, StreamNode, WaitForNode } from "./program.ts";
import { duration, requireFeature, type Scope } from "./scope.ts";

/** A stream whose limits are so small that retention often overtakes its readers. */
export const BRIEF_STREAM = "brief";
/** Reaches back further than any run lasts. */
const LOOK_BACK = "3000d";

/** Streams and events have no scope, so that invocations of all scopes share them. */
function optionsOf(stream: string): StreamOptions {
  return stream === BRIEF_STREAM ? { scope: "", retention: "2s", bytesMax: 1_000 } : { scope: "" };
}

export function writeStream({ ctx }: Scope, { stream, items }: StreamNode, path: string): string {
  for (let index = 0; index < items; index++) ctx.stream(stream, optionsOf(stream)).write(`${path}/${index}`);
  return path;
}

/** The recorded result of a step that writes to a stream. It lists the items, so the journal shows what readers must keep. */
export type StreamedResult = { readonly result: string; readonly stream: string; readonly wrote: string[] };

/**
 * Makes a step write items before and after its work. The items of each execution are unique, and start with the name of
 * the step and their index in the execution.
 */
export function withOutput(
  { host }: Scope,
  { stream, items, size }: NonNullable<RunNode["writes"]>,
  path: string,
  work: (step: StepContext) => Promise<string>,
): (step: StepContext) => Promise<StreamedResult> {
  return async (step) => {
    const execution = host.draw();
    const wrote: string[] = [];
    const write = (): void => {
      const item = `${path} ${wrote.length} ${execution} `.padEnd(size, "x");
      wrote.push(item);
      step.stream(stream, optionsOf(stream)).write(item);
    };
    for (let index = 0; index < items; index++) write();
    try {
      return { result: await work(step), stream, wrote };
    } finally {
      write();
    }
  };
}

export async function touchList(scope: Scope, { op, name, read }: ListNode, path: string): Promise<string> {
  const { ctx, host } = scope;
  if (op === "append") requireFeature(scope, "state").list(name).append(`${path} ${ctx.invocationId}`, path);
  if (op === "clear") requireFeature(scope, "state").list(name).clear();
  if (op !== "read") return path;
  const index = scope.listReads ?? 0;
  scope.listReads = index + 1;
  const items = await requireFeature(scope, "view").list<string>(name).read(read);
  host.saw({ kind: "list-read", invocation: ctx.invocationId, index, items });
  return path;
}

export function emitEvent({ ctx }: Scope, { name, key, id }: EmitNode, path: string): string {
  ctx.emit(event(name), `${path} ${ctx.invocationId}`, {
    key,
    scope: "",
    ...(id === undefined ? {} : { id }),
  });
  return path;
}

/** Concurrent waits for one topic must all have a timeout, so that they report their events in the order of arrival. */
export async function waitForEvent(scope: Scope, node: WaitForNode, path: string): Promise<string> {
  const { ctx, host } = scope;
  const { name, key, timeoutMs, looksBack } = node;
  const options = { scope: "", ...(looksBack ? ({ lookBack: LOOK_BACK } as const) : {}) };
  const wait =
    timeoutMs === 0
      ? { ok: true, value: await ctx.waitFor(event<string>(name), key, options) }
      : await ctx.waitFor(event<string>(name), key, { ...options, timeout: duration(timeoutMs) });
  if (!wait.ok) {
    return path;
  }
  const topic = `${name} ${key}`;
  const received = (scope.events ??= new Map<string, number>());
  const index = received.get(topic) ?? 0;
  received.set(topic, index + 1);
  host.saw({
    kind: "event-received",
    invocation: ctx.invocationId,
    topic,
    looksBack,
    index,
    payload: wait.value,
  });
  return path;
}
