/** Runs restarts and repairs for the tests of messages. */
import type { TestContext } from "node:test";

import { runCallAction } from "../../../admin/operations/actions/invocation-actions.ts";
import type { ActionRequest } from "../../../admin/operations/invocations/action-request.ts";
import {
  TestEngine,
  type TestEngineInternals,
  type TestEngineOptions,
} from "../../../hosts/embedded/test-engine.ts";
import { FROM_FAILED } from "../../../hosts/embedded/testing/bank.ts";
import { rowOf } from "../../../hosts/embedded/testing/semantics-harness.ts";

export const REPAIR: ActionRequest = { ...FROM_FAILED, isRepair: true };

export async function engineWith(
  t: TestContext,
  options: TestEngineOptions,
  internals?: TestEngineInternals,
): Promise<TestEngine> {
  const engine = await TestEngine.open({ log: () => {}, ...options }, internals);
  t.after(() => engine.close());
  return engine;
}

export async function warningsOf(engine: TestEngine, id: string, request = FROM_FAILED): Promise<string> {
  const { plan } = await runCallAction(engine.engine, rowOf(engine, id), { ...request, dryRun: true });
  return plan?.table?.warnings.join("\n") ?? "";
}

/** Returns the output or the failure's message, or else the status. */
export function outcomeOf(engine: TestEngine, id: string): unknown {
  const { result, status } = rowOf(engine, id);
  if (result?.kind === "failure") return result.failure.message;
  return result?.kind === "value" ? JSON.parse(new TextDecoder().decode(result.value)) : status;
}
