package interop.suite;

import dev.restate.sdk.Context;
import dev.restate.sdk.annotation.Handler;
import dev.restate.sdk.annotation.Raw;
import dev.restate.sdk.annotation.Service;
import interop.Folder;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicInteger;

/** Utility handlers for the suite. The SDK does not support signals. */
@Service
public class TestUtilsService {
  @Handler
  public String echo(Context ctx, String input) {
    return input;
  }

  /** Sorts the headers, because their order differs between processes and the result is compared. */
  @Handler
  public Map<String, String> echoHeaders(Context ctx) {
    return new TreeMap<>(ctx.request().headers());
  }

  @Raw
  @Handler
  public byte[] rawEcho(Context ctx, @Raw byte[] input) {
    return input;
  }

  /** Returns the number of steps that this attempt executed instead of replaying. */
  @Handler
  public int countExecutedSideEffects(Context ctx, int steps) {
    var ran = new AtomicInteger();
    for (var step = 0; step < steps; step++) ctx.run("count", ran::incrementAndGet);
    return ran.get();
  }

  /** Each step records its name in the ledger and waits for the gate of that name. */
  @Handler
  public void gatedSteps(Context ctx, List<String> steps) {
    for (var step : steps) {
      ctx.run(
          "gated",
          () -> {
            Folder.note(step);
            Folder.pass(step);
          });
    }
  }

  @Handler
  public void cancelInvocation(Context ctx, String id) {
    ctx.invocationHandle(id).cancel();
  }
}
