/**
 * The session as the contexts of `ctx.cleanup` and `ctx.pointOfNoReturn` see it. The view has the interface of a session, because
 * `transaction` from another installed copy of the SDK calls that interface.
 */

/** The members of a session whose behavior depends on `isInCleanup`. */
const SCOPED: ReadonlySet<PropertyKey> = new Set([
  "admit",
  "assertOutsideStep",
  "cancelInvocation",
  "discardUndos",
  "expect",
  "isStopped",
  "issue",
  "nextCompletionId",
  "passPointOfNoReturn",
  "request",
  "run",
  "runPointOfNoReturn",
]);

type Scoped = { runInCleanup(call: () => unknown): unknown };

export function sessionForCleanup<Session extends { readonly lifecycle: Scoped }>(
  session: Session,
  runScoped = (call: () => unknown): unknown => call(),
): Session {
  return new Proxy(session, {
    get(_, key): unknown {
      const within = (call: () => unknown): unknown =>
        SCOPED.has(key) ? runScoped(() => session.lifecycle.runInCleanup(call)) : call();
      const member = within(() => Reflect.get(session, key));
      if (typeof member !== "function") return member;
      return (...args: unknown[]) => within(() => Reflect.apply(member, session, args));
    },
  });
}
