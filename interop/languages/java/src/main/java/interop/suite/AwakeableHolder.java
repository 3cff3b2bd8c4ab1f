package interop.suite;

import dev.restate.sdk.ObjectContext;
import dev.restate.sdk.annotation.Handler;
import dev.restate.sdk.annotation.VirtualObject;
import dev.restate.sdk.common.StateKey;
import dev.restate.sdk.common.TerminalException;

/** Stores the awakeables that other handlers are waiting for. */
@VirtualObject
public class AwakeableHolder {
  private static final StateKey<String> ID = StateKey.of("id", String.class);

  @Handler
  public void hold(ObjectContext ctx, String id) {
    ctx.set(ID, id);
  }

  @Handler
  public boolean hasAwakeable(ObjectContext ctx) {
    return ctx.get(ID).isPresent();
  }

  @Handler
  public void unlock(ObjectContext ctx, String payload) {
    var id = ctx.get(ID).orElseThrow(() -> new TerminalException("no awakeable is held"));
    ctx.awakeableHandle(id).resolve(String.class, payload);
  }
}
