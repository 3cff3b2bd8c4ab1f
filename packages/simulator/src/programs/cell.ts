/**
 * An object with behavior that clients can verify: a number with add, set and get operations. All handlers are exclusive, so
 * concurrent operations must have executed in some order, and every response must be consistent with that order (EXT-3).
 */

import { object, type ExecutionOptions, type ObjectContext, type Servable } from "@holdfast/sdk";

const VALUE = "value";

export function cellService(options: ExecutionOptions): Servable {
  return object("cell", options, {
    add: async (ctx: ObjectContext, amount: number) => {
      const value = ((await ctx.state.get<number>(VALUE)) ?? 0) + amount;
      ctx.state.set(VALUE, value);
      return value;
    },
    set: (ctx: ObjectContext, value: number) => {
      ctx.state.set(VALUE, value);
      return Promise.resolve(value);
    },
    get: async (ctx: ObjectContext) => (await ctx.state.get<number>(VALUE)) ?? null,
  });
}
