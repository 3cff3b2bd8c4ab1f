package interop.suite;

import dev.restate.sdk.DurableFuture;
import dev.restate.sdk.ObjectContext;
import dev.restate.sdk.common.TerminalException;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;

/** The operations that one command started, in the command's order, and their combinators. */
record Batch(List<DurableFuture<String>> started) {
  static Batch start(ObjectContext ctx, List<Awaitable> awaitables) {
    return new Batch(awaitables.stream().map(awaitable -> awaitable.start(ctx)).toList());
  }

  String firstCompleted() {
    return started.get(DurableFuture.any(List.copyOf(started)).await()).await();
  }

  String firstSucceeded() {
    var remaining = new ArrayList<>(started);
    while (!remaining.isEmpty()) {
      var completed = remaining.remove((int) DurableFuture.any(List.copyOf(remaining)).await());
      try {
        return completed.await();
      } catch (TerminalException e) {
        // The next one may succeed.
      }
    }
    throw new TerminalException("all failed");
  }

  String allSucceeded() {
    DurableFuture.all(List.copyOf(started)).await();
    return started.stream().map(DurableFuture::await).collect(Collectors.joining("|"));
  }

  String allCompleted() {
    var outcomes =
        started.stream()
            .map(one -> one.map(value -> "ok:" + value, failure -> "err:" + failure.getMessage()))
            .toList();
    return new Batch(outcomes).allSucceeded();
  }
}
