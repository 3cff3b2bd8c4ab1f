package interop.suite;

import dev.restate.sdk.ObjectContext;
import dev.restate.sdk.annotation.Handler;
import dev.restate.sdk.annotation.VirtualObject;
import dev.restate.sdk.common.StateKey;
import interop.Folder;
import java.io.IOException;
import java.time.Duration;

/** Handlers that behave differently from one attempt to the next, which any engine must reject. */
@VirtualObject
public class NonDeterministic {
  private static final Duration A_WHILE = Duration.ofMillis(100);

  @Handler
  public void eitherSleepOrCall(ObjectContext ctx) throws IOException {
    if (isOdd(ctx)) ctx.sleep(A_WHILE);
    else CounterClient.fromContext(ctx, "abc").get().await();
    goOn(ctx);
  }

  @Handler
  public void callDifferentMethod(ObjectContext ctx) throws IOException {
    var counter = CounterClient.fromContext(ctx, "abc");
    if (isOdd(ctx)) counter.get().await();
    else counter.reset().await();
    goOn(ctx);
  }

  @Handler
  public void backgroundInvokeWithDifferentTargets(ObjectContext ctx) throws IOException {
    var counter = CounterClient.fromContext(ctx, "abc").send();
    if (isOdd(ctx)) counter.get();
    else counter.reset();
    goOn(ctx);
  }

  @Handler
  public void setDifferentKey(ObjectContext ctx) throws IOException {
    ctx.set(StateKey.of(isOdd(ctx) ? "a" : "b", String.class), "my-state");
    goOn(ctx);
  }

  private static boolean isOdd(ObjectContext ctx) throws IOException {
    return Folder.tried(ctx, "call") % 2 == 1;
  }

  /** Sleeps and then increments a counter, which shows whether the mismatch was detected. */
  private static void goOn(ObjectContext ctx) {
    ctx.sleep(A_WHILE);
    CounterClient.fromContext(ctx, ctx.key()).send().add(1);
  }
}
