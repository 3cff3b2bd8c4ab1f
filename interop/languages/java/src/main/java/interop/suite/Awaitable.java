package interop.suite;

import com.fasterxml.jackson.annotation.JsonSubTypes;
import com.fasterxml.jackson.annotation.JsonSubTypes.Type;
import com.fasterxml.jackson.annotation.JsonTypeInfo;
import dev.restate.sdk.DurableFuture;
import dev.restate.sdk.ObjectContext;
import dev.restate.sdk.common.TerminalException;
import java.time.Duration;

/** An operation that a command waits for. The SDK does not support signals. */
@JsonTypeInfo(use = JsonTypeInfo.Id.NAME, property = "type")
@JsonSubTypes({
  @Type(value = Awaitable.CreateAwakeable.class, name = "createAwakeable"),
  @Type(value = Awaitable.Sleep.class, name = "sleep"),
  @Type(value = Awaitable.RunReturns.class, name = "runReturns"),
  @Type(value = Awaitable.RunThrows.class, name = "runThrowTerminalException"),
})
public interface Awaitable {
  DurableFuture<String> start(ObjectContext ctx);

  record CreateAwakeable(String awakeableKey) implements Awaitable {
    @Override
    public DurableFuture<String> start(ObjectContext ctx) {
      return CreatedAwakeable.create(ctx, awakeableKey);
    }
  }

  record Sleep(long timeoutMillis) implements Awaitable {
    @Override
    public DurableFuture<String> start(ObjectContext ctx) {
      return ctx.timer(Duration.ofMillis(timeoutMillis)).map(nothing -> "sleep");
    }
  }

  record RunReturns(String value) implements Awaitable {
    @Override
    public DurableFuture<String> start(ObjectContext ctx) {
      return ctx.runAsync("returns", String.class, () -> value);
    }
  }

  record RunThrows(String reason) implements Awaitable {
    @Override
    public DurableFuture<String> start(ObjectContext ctx) {
      return ctx.runAsync(
          "throws",
          String.class,
          () -> {
            throw new TerminalException(reason);
          });
    }
  }
}
