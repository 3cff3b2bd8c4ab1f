/** Tells a handler's session about calls of `Promise.race` and `Promise.any`, whose losers look like abandoned branches. */
import type { AsyncContexts } from "../async-contexts.ts";

let isInstalled: boolean | undefined;

/** Wraps both functions, once in a process. Returns false if the runtime does not allow their calls to be observed. */
export function observeNativeRaces(contexts: AsyncContexts | undefined): boolean {
  if (contexts === undefined) return false;
  const observer: ProxyHandler<(values: never) => unknown> = {
    apply(original, receiver, args): unknown {
      if (contexts.step() === undefined) contexts.handler()?.unconsumed?.nativeRaceStarted();
      return Reflect.apply(original, receiver, args);
    },
  };
  isInstalled ??= (["race", "any"] as const).every((name) =>
    Reflect.set(Promise, name, new Proxy(Promise[name], observer)),
  );
  return isInstalled;
}
