/** The stateful objects of Restate's service contract. */
import * as restate from "@restatedev/restate-sdk";

const COUNT = "counter";

async function countOf(ctx: restate.ObjectSharedContext): Promise<number> {
  return (await ctx.get<number>(COUNT)) ?? 0;
}

export const Counter = restate.object({
  name: "Counter",
  handlers: {
    add: async (ctx: restate.ObjectContext, addend: number) => {
      const oldValue = await countOf(ctx);
      const newValue = oldValue + addend;
      ctx.set(COUNT, newValue);
      return { oldValue, newValue };
    },
    addThenFail: async (ctx: restate.ObjectContext, addend: number) => {
      ctx.set(COUNT, (await countOf(ctx)) + addend);
      throw new restate.TerminalError(ctx.key);
    },
    reset: async (ctx: restate.ObjectContext) => {
      ctx.clear(COUNT);
    },
    get: restate.createObjectSharedHandler(countOf),
  },
});

const VALUES = "list";

export const ListObject = restate.object({
  name: "ListObject",
  handlers: {
    append: async (ctx: restate.ObjectContext, value: string) => {
      ctx.set(VALUES, [...((await ctx.get<string[]>(VALUES)) ?? []), value]);
    },
    get: async (ctx: restate.ObjectContext) => (await ctx.get<string[]>(VALUES)) ?? [],
    clear: async (ctx: restate.ObjectContext) => {
      const values = (await ctx.get<string[]>(VALUES)) ?? [];
      ctx.clear(VALUES);
      return values;
    },
  },
});

type Entry = { readonly key: string; readonly value: string };

/** Stores each entry as a separate key in the object's state. */
export const MapObject = restate.object({
  name: "MapObject",
  handlers: {
    set: async (ctx: restate.ObjectContext, { key, value }: Entry) => {
      ctx.set(key, value);
    },
    get: async (ctx: restate.ObjectContext, key: string) => (await ctx.get<string>(key)) ?? "",
    clearAll: async (ctx: restate.ObjectContext) => {
      const entries: Entry[] = [];
      for (const key of await ctx.stateKeys()) {
        entries.push({ key, value: (await ctx.get<string>(key)) ?? "" });
      }
      ctx.clearAll();
      return entries;
    },
  },
});

const ID = "id";

/** Stores the id of the awakeable that another handler is waiting for. */
export const AwakeableHolder = restate.object({
  name: "AwakeableHolder",
  handlers: {
    hold: async (ctx: restate.ObjectContext, id: string) => {
      ctx.set(ID, id);
    },
    hasAwakeable: async (ctx: restate.ObjectContext) => (await ctx.get<string>(ID)) !== null,
    unlock: async (ctx: restate.ObjectContext, payload: string) => {
      const id = await ctx.get<string>(ID);
      if (id === null) throw new restate.TerminalError("This object does not hold an awakeable.");
      ctx.resolveAwakeable(id, payload);
    },
  },
});
