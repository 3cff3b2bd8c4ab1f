/** The interface of an application, and the options that all applications share. */
import type { Client } from "@holdfast/client";
import type { Context, ExecutionOptions, RunOptions, serve, UndoOptions } from "@holdfast/sdk/v1";

import type { Item, Provider } from "../provider.ts";
import type { Scenario } from "../scenario.ts";

export type Definitions = Parameters<typeof serve>[0]["services"];
/** "v1-restored" is the code of v1, deployed again after v2 has replaced it at the same address. */
export type Release = "v1" | "v2" | "v1-restored";

export interface Finding {
  readonly subject: string;
  readonly problem: string;
  /**
   * The trouble that can leave this work undone: a provider always rejects the subject, or an undo has exhausted its retries. The
   * finding is acceptable only if the seed has that trouble, and the subject was reported to the operator.
   */
  readonly excuse?: "blocked" | "failed-undo";
}

export interface Application {
  /** The service whose pinned invocations can call a handler that a release removes. */
  readonly callerService?: string;
  readonly providers: readonly Provider[];
  /** The description for operators: the steps that handle errors, or that depend on an earlier step with an undo. */
  readonly stepsToRerun?: readonly string[];
  /** The steps whose provider gets a random UUID as its key. */
  readonly stepsWithUuids?: readonly string[];
  /** Returns true if the books show that the subject's events, signals or callbacks from before that time still apply. */
  areMessagesValid?(subject: string, before: number): boolean;
  definitions(release: Release): Definitions;
  /** Called once a release has become current, through a registration or a rollback. */
  onRelease?(release: Release): void;
  /** Acts as the customers, and remembers which requests the server has accepted. */
  traffic(client: Client): Promise<void>;
  /** Compares the providers' books with the accepted requests. */
  audit(): Iterable<Finding>;
}

/** The options that the guides recommend. An invocation pauses after about 20 seconds of errors. */
export const RECOMMENDED: ExecutionOptions = {
  retry: { attempts: 3, initial: "4s", factor: 3, max: "10s", whenExhausted: "pause" },
};

/** The tag by which an operator finds the subject of an invocation. */
export function tags({ subject }: Item): { subject: string } {
  return { subject };
}

/** With its own retry policy, a step fails during an outage. Without one, its invocation pauses. */
export function stepOptions(scenario: Scenario, { step }: Provider): RunOptions<string> {
  const timeouts: RunOptions<string> = scenario.has("step-timeouts")
    ? { timeout: "5s", stopTimeout: "20s" }
    : {};
  return scenario.has(`${step}.limited-retries`, 0.7)
    ? { ...timeouts, retry: { attempts: 2, initial: "1s", factor: 2, max: "5s" } }
    : timeouts;
}

/** The functions with which handlers call a provider in a step. Both resolve to the key of the entry. */
interface ProviderSteps {
  readonly book: (ctx: Context, provider: Provider, item: Item) => Promise<string>;
  readonly bookWithUndo: (
    ctx: Context,
    provider: Provider,
    item: Item,
    undoOptions?: Omit<UndoOptions<string>, "run">,
  ) => Promise<string>;
}

export function providerSteps(scenario: Scenario): ProviderSteps {
  let idCount = 0;
  return {
    book: (ctx, provider, item) =>
      ctx.run(provider.step, (step) => provider.book(step, item), stepOptions(scenario, provider)),
    bookWithUndo: async (ctx, provider, item, undoOptions) => {
      // The undo identifies the entry either by the step's key, or by an ID from an earlier step.
      const id = scenario.has("step-keys", 0.7)
        ? undefined
        : await ctx.run(`create ID to ${provider.step}`, () => `id-${++idCount}`, { undo() {} });
      return ctx.run(
        provider.step,
        ({ signal, idempotencyKey }) => provider.book({ signal, idempotencyKey: id ?? idempotencyKey }, item),
        {
          ...stepOptions(scenario, provider),
          undo: { ...undoOptions, run: (_, undo) => provider.reverse(undo, id ?? undo.stepKey) },
        },
      );
    },
  };
}

/** An ID from an earlier step would be replaced even if its entry was not undone, so such an undo needs the step's key. */
export function hasLimitedUndoRetries(scenario: Scenario): boolean {
  return scenario.has("step-keys", 0.7) && scenario.has("limited-undo-retries", 0.3);
}

export function* expectOnce(provider: Provider, subject: string): Iterable<Finding> {
  const { length } = provider.entries(subject);
  if (length === 0) yield { subject, problem: `"${provider.step}" is missing`, excuse: "blocked" };
  if (length > 1) yield { subject, problem: `"${provider.step}" took effect more than once` };
}
