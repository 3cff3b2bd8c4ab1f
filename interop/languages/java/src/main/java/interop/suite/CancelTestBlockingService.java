package interop.suite;

import dev.restate.sdk.ObjectContext;
import dev.restate.sdk.annotation.Handler;
import dev.restate.sdk.annotation.VirtualObject;
import java.time.Duration;

/** Waits until it is cancelled. */
@VirtualObject
public class CancelTestBlockingService {
  /** Longer than any test runs. */
  private static final Duration FAR_TOO_LONG = Duration.ofDays(1024);

  public enum Operation {
    CALL,
    SLEEP,
    AWAKEABLE
  }

  @Handler
  public void block(ObjectContext ctx, Operation operation) {
    var awakeable = ctx.awakeable(String.class);
    AwakeableHolderClient.fromContext(ctx, ctx.key()).hold(awakeable.id()).await();
    awakeable.await();
    switch (operation) {
      case CALL ->
          CancelTestBlockingServiceClient.fromContext(ctx, ctx.key()).block(operation).await();
      case SLEEP -> ctx.sleep(FAR_TOO_LONG);
      case AWAKEABLE -> ctx.awakeable(String.class).await();
    }
  }

  /** Does nothing, but returns only once the object's lock is free. */
  @Handler
  public void isUnlocked(ObjectContext ctx) {}
}
