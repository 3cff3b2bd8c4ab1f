/** The `Failing` service of Restate's service contract. */
import * as restate from "@restatedev/restate-sdk";

import { timesTried, tried } from "./ledger.ts";

type Failure = { readonly errorMessage: string; readonly metadata?: Record<string, string> | null };

function terminal({ errorMessage, metadata }: Failure): restate.TerminalError {
  return new restate.TerminalError(errorMessage, { metadata: metadata ?? {} });
}

const SUCCEEDS_AT = 4;
const QUICK = { initialRetryInterval: 10, retryIntervalFactor: 1 };

export const Failing = restate.object({
  name: "Failing",
  handlers: {
    terminallyFailingCall: async (_ctx: restate.ObjectContext, failure: Failure) => {
      throw terminal(failure);
    },
    callTerminallyFailingCall: async (ctx: restate.ObjectContext, failure: Failure): Promise<string> => {
      await ctx.objectClient(Failing, ctx.rand.uuidv4()).terminallyFailingCall(failure);
      throw new restate.TerminalError("The callee should have failed.");
    },
    failingCallWithEventualSuccess: async (ctx: restate.ObjectContext) => {
      const times = tried(ctx);
      if (times < SUCCEEDS_AT) throw new Error(`Failed at attempt ${times}`);
      return times;
    },
    terminallyFailingSideEffect: async (ctx: restate.ObjectContext, failure: Failure) => {
      await ctx.run("fail", () => {
        throw terminal(failure);
      });
    },
    sideEffectSucceedsAfterGivenAttempts: async (ctx: restate.ObjectContext, minimum: number) =>
      ctx.run(
        "succeeds in the end",
        () => {
          const times = tried(ctx);
          if (times < minimum) throw new Error(`Failed at attempt ${times}`);
          return times;
        },
        QUICK,
      ),
    /** Returns the number of times the step ran before its retries were exhausted. */
    sideEffectFailsAfterGivenAttempts: async (ctx: restate.ObjectContext, maxRetryAttempts: number) => {
      const fail = (): void => {
        throw new Error(`Failed at attempt ${tried(ctx)}`);
      };
      try {
        await ctx.run("never succeeds", fail, { ...QUICK, maxRetryAttempts });
      } catch (error) {
        if (!(error instanceof restate.TerminalError)) throw error;
        return timesTried(ctx);
      }
      throw new restate.TerminalError("The step should have failed.");
    },
  },
});
