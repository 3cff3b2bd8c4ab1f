/** The `VirtualObjectCommandInterpreter` of Restate's service contract, which executes a list of commands in order. */
import * as restate from "@restatedev/restate-sdk";

const { RestatePromise } = restate;

/** A command that creates something to wait for. */
export type Awaitable =
  | { readonly type: "createAwakeable"; readonly awakeableKey: string }
  | { readonly type: "createSignal"; readonly signalName: string }
  | { readonly type: "sleep"; readonly timeoutMillis: number }
  | { readonly type: "runReturns"; readonly value: string }
  | { readonly type: "runThrowTerminalException"; readonly reason: string };

type Combinator =
  | "awaitAny"
  | "awaitFirstCompleted"
  | "awaitAnySuccessful"
  | "awaitFirstSucceededOrAllFailed"
  | "awaitAllSucceededOrFirstFailed"
  | "awaitAllCompleted";

export type Resolution = { readonly awakeableKey: string; readonly value: string };
export type Rejection = { readonly awakeableKey: string; readonly reason: string };

export type Command =
  | { readonly type: "awaitOne"; readonly command: Awaitable }
  | { readonly type: Combinator; readonly commands: readonly Awaitable[] }
  | {
      readonly type: "awaitAwakeableOrTimeout";
      readonly awakeableKey: string;
      readonly timeoutMillis: number;
    }
  | ({ readonly type: "resolveAwakeable" } & Resolution)
  | ({ readonly type: "rejectAwakeable" } & Rejection)
  | { readonly type: "getEnvVariable"; readonly envName: string };

const RESULTS = "results";
const idKey = (awakeableKey: string): string => `awk-${awakeableKey}`;

function createAwakeable(ctx: restate.ObjectContext, awakeableKey: string): restate.RestatePromise<string> {
  const { id, promise } = ctx.awakeable<string>();
  ctx.set(idKey(awakeableKey), id);
  return promise;
}

async function awakeableId(ctx: restate.ObjectSharedContext, awakeableKey: string): Promise<string> {
  const id = await ctx.get<string>(idKey(awakeableKey));
  if (id === null) throw new restate.TerminalError("awakeable is not registered yet");
  return id;
}

async function resolve(ctx: restate.ObjectSharedContext, { awakeableKey, value }: Resolution): Promise<void> {
  ctx.resolveAwakeable(await awakeableId(ctx, awakeableKey), value);
}

async function reject(ctx: restate.ObjectSharedContext, { awakeableKey, reason }: Rejection): Promise<void> {
  ctx.rejectAwakeable(await awakeableId(ctx, awakeableKey), reason);
}

function begin(ctx: restate.ObjectContext, command: Awaitable): restate.RestatePromise<string> {
  switch (command.type) {
    case "createAwakeable":
      return createAwakeable(ctx, command.awakeableKey);
    case "createSignal":
      return ctx.signal<string>(command.signalName);
    case "sleep":
      return ctx.sleep(command.timeoutMillis).map(() => "sleep");
    case "runReturns":
      return ctx.run("returns", () => command.value);
    case "runThrowTerminalException":
      return ctx.run<string>("fails", () => {
        throw new restate.TerminalError(command.reason);
      });
  }
}

async function combine(combinator: Combinator, awaited: restate.RestatePromise<string>[]): Promise<string> {
  switch (combinator) {
    case "awaitAny":
    case "awaitFirstCompleted":
      return RestatePromise.race(awaited);
    case "awaitAnySuccessful":
    case "awaitFirstSucceededOrAllFailed":
      return RestatePromise.any(awaited);
    case "awaitAllSucceededOrFirstFailed":
      return (await RestatePromise.all(awaited)).join("|");
    case "awaitAllCompleted":
      return (await RestatePromise.allSettled(awaited)).map(outcome).join("|");
  }
}

function outcome(result: PromiseSettledResult<string>): string {
  return result.status === "fulfilled" ? `ok:${result.value}` : `err:${(result.reason as Error).message}`;
}

async function awakeableOrTimeout(
  ctx: restate.ObjectContext,
  awakeableKey: string,
  timeoutMillis: number,
): Promise<string> {
  try {
    return await createAwakeable(ctx, awakeableKey).orTimeout(timeoutMillis);
  } catch (error) {
    if (error instanceof restate.TimeoutError) throw new restate.TerminalError("await-timeout");
    throw error;
  }
}

async function carryOut(ctx: restate.ObjectContext, command: Command): Promise<string> {
  switch (command.type) {
    case "awaitOne":
      return begin(ctx, command.command);
    case "awaitAwakeableOrTimeout":
      return awakeableOrTimeout(ctx, command.awakeableKey, command.timeoutMillis);
    case "resolveAwakeable":
      await resolve(ctx, command);
      return "";
    case "rejectAwakeable":
      await reject(ctx, command);
      return "";
    case "getEnvVariable":
      return ctx.run("read", () => process.env[command.envName] ?? "");
    default:
      return combine(
        command.type,
        command.commands.map((one) => begin(ctx, one)),
      );
  }
}

async function resultsOf(ctx: restate.ObjectSharedContext): Promise<string[]> {
  return (await ctx.get<string[]>(RESULTS)) ?? [];
}

export const VirtualObjectCommandInterpreter = restate.object({
  name: "VirtualObjectCommandInterpreter",
  handlers: {
    interpretCommands: async (
      ctx: restate.ObjectContext,
      { commands }: { readonly commands: readonly Command[] },
    ) => {
      let last = "";
      for (const command of commands) {
        last = await carryOut(ctx, command);
        ctx.set(RESULTS, [...(await resultsOf(ctx)), last]);
      }
      return last;
    },
    resolveAwakeable: restate.createObjectSharedHandler(resolve),
    rejectAwakeable: restate.createObjectSharedHandler(reject),
    hasAwakeable: restate.createObjectSharedHandler(
      async (ctx: restate.ObjectSharedContext, awakeableKey: string) =>
        (await ctx.get<string>(idKey(awakeableKey))) !== null,
    ),
    getResults: restate.createObjectSharedHandler(resultsOf),
  },
});
