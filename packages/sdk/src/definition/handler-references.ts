/** The types of the handler references that a definition exposes. */
import type { HandlerRef } from "@holdfast/protocol";

/** The argument list for the input. The argument is optional if `undefined` is a valid input. */
export type InputArgs<Input> = undefined extends Input ? [input?: Input] : [input: Input];

/** One reference for each handler. `Key` is `[key: string]` for objects and workflows, and `[]` otherwise. */
export type References<Handlers, Key extends readonly unknown[]> = {
  readonly [Name in keyof Handlers]: Handlers[Name] extends {
    readonly "~call"?: { readonly input: infer Input; readonly output: infer Output };
  }
    ? HandlerRef<[...Key, ...InputArgs<Input>], Output>
    : Handlers[Name] extends (context: never, ...input: infer Args) => infer Output
      ? HandlerRef<[...Key, ...InputSlot<Args>], Awaited<Output>>
      : never;
};

/** The input precedes the options, so a handler without input still needs a placeholder argument. */
type InputSlot<Args extends readonly unknown[]> = Args extends readonly [] ? [input?: undefined] : Args;
