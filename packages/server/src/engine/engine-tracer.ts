import type { PartitionProcessor } from "../partition/processor.ts";
import { InvocationTracer } from "../tracing/invocation-tracer.ts";
import type { EngineOptions } from "./engine-options.ts";

/** Creates the tracer of an engine, if it exports spans. */
export function createTracer(
  { clock, spans }: EngineOptions,
  processor: PartitionProcessor,
): InvocationTracer | undefined {
  if (spans === undefined) return undefined;
  const tracer = new InvocationTracer(processor.tables, { engine: processor.clock, wall: clock }, spans);
  processor.onEveryCompletion((id, result) => tracer.completed(id, result));
  return tracer;
}
