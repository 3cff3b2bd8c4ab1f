package interop.suite;

import dev.restate.sdk.ObjectContext;
import dev.restate.sdk.SharedObjectContext;
import dev.restate.sdk.annotation.Handler;
import dev.restate.sdk.annotation.Shared;
import dev.restate.sdk.annotation.VirtualObject;
import java.util.List;

/** An object that executes a list of commands. */
@VirtualObject
public class VirtualObjectCommandInterpreter {
  private static final StoredList RESULTS = new StoredList("results");

  public record InterpretRequest(List<Command> commands) {}

  @Handler
  public String interpretCommands(ObjectContext ctx, InterpretRequest request) {
    var result = "";
    for (var command : request.commands()) {
      result = command.execute(ctx);
      RESULTS.append(ctx, result);
    }
    return result;
  }

  @Shared
  @Handler
  public void resolveAwakeable(SharedObjectContext ctx, CreatedAwakeable.Value value) {
    value.resolve(ctx);
  }

  @Shared
  @Handler
  public void rejectAwakeable(SharedObjectContext ctx, CreatedAwakeable.Failure failure) {
    failure.reject(ctx);
  }

  @Shared
  @Handler
  public boolean hasAwakeable(SharedObjectContext ctx, String key) {
    return CreatedAwakeable.id(ctx, key).isPresent();
  }

  @Shared
  @Handler
  public List<String> getResults(SharedObjectContext ctx) {
    return RESULTS.get(ctx);
  }
}
