package interop.suite;

import com.fasterxml.jackson.annotation.JsonIgnoreProperties;
import dev.restate.sdk.ObjectContext;
import dev.restate.sdk.annotation.Handler;
import dev.restate.sdk.annotation.VirtualObject;
import dev.restate.sdk.common.RetryPolicy;
import dev.restate.sdk.common.TerminalException;
import interop.Folder;
import java.io.IOException;
import java.time.Duration;

/** Handlers that fail permanently or temporarily. */
@VirtualObject
public class Failing {
  /** The attempt in which a temporarily failing handler succeeds. */
  private static final int SUCCESSFUL_ATTEMPT = 4;

  /** The SDK's failures carry no metadata. */
  @JsonIgnoreProperties("metadata")
  public record Failure(String errorMessage) {
    TerminalException terminal() {
      return new TerminalException(errorMessage);
    }
  }

  @Handler
  public void terminallyFailingCall(ObjectContext ctx, Failure failure) {
    throw failure.terminal();
  }

  @Handler
  public String callTerminallyFailingCall(ObjectContext ctx, Failure failure) {
    var key = ctx.random().nextUUID().toString();
    FailingClient.fromContext(ctx, key).terminallyFailingCall(failure).await();
    return "no failure";
  }

  @Handler
  public void terminallyFailingSideEffect(ObjectContext ctx, Failure failure) {
    ctx.run(
        "fails",
        () -> {
          throw failure.terminal();
        });
  }

  @Handler
  public int failingCallWithEventualSuccess(ObjectContext ctx) throws IOException {
    var attempt = Folder.tried(ctx, "call");
    if (attempt < SUCCESSFUL_ATTEMPT) throw new IllegalStateException("attempt " + attempt);
    return SUCCESSFUL_ATTEMPT;
  }

  @Handler
  public int sideEffectSucceedsAfterGivenAttempts(ObjectContext ctx, int attempts) {
    return ctx.run(
        "succeeds",
        Integer.class,
        soon(),
        () -> {
          var attempt = Folder.tried(ctx, "step");
          if (attempt < attempts) throw new IllegalStateException("attempt " + attempt);
          return attempt;
        });
  }

  @Handler
  public int sideEffectFailsAfterGivenAttempts(ObjectContext ctx, int attempts) {
    try {
      ctx.run(
          "fails",
          soon().setMaxAttempts(attempts),
          () -> {
            throw new IllegalStateException("attempt " + Folder.tried(ctx, "step"));
          });
    } catch (TerminalException e) {
      return ctx.run("count", Integer.class, () -> Folder.timesTried(ctx, "step"));
    }
    throw new TerminalException("the step did not fail");
  }

  /** Returns the retry policy for steps. */
  private static RetryPolicy soon() {
    return RetryPolicy.exponential(Duration.ofMillis(5), 1);
  }
}
