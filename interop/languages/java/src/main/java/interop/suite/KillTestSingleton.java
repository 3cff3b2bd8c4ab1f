package interop.suite;

import dev.restate.sdk.ObjectContext;
import dev.restate.sdk.annotation.Handler;
import dev.restate.sdk.annotation.VirtualObject;

@VirtualObject
public class KillTestSingleton {
  @Handler
  public void recursiveCall(ObjectContext ctx) {
    var awakeable = ctx.awakeable(String.class);
    AwakeableHolderClient.fromContext(ctx, ctx.key()).send().hold(awakeable.id());
    awakeable.await();
    KillTestSingletonClient.fromContext(ctx, ctx.key()).recursiveCall().await();
  }

  /** Does nothing, but returns only once the object's lock is free. */
  @Handler
  public void isUnlocked(ObjectContext ctx) {}
}
