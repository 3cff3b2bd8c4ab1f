package interop;

import dev.restate.sdk.Context;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Collections;

/** Where the ledger and the gates are. */
public final class Folder {
  static Path path;

  /** Writes what a step did to the ledger, in one write to the system. */
  public static void note(String what) throws IOException {
    Files.writeString(ledger(), what + "\n", StandardOpenOption.CREATE, StandardOpenOption.APPEND);
  }

  /**
   * Says that an invocation tries something. Returns how often it has, in this process and in those
   * before.
   */
  public static int tried(Context ctx, String what) throws IOException {
    note(ctx.request().invocationId() + ":" + what);
    return timesTried(ctx, what);
  }

  public static int timesTried(Context ctx, String what) throws IOException {
    return Collections.frequency(
        Files.readAllLines(ledger()), ctx.request().invocationId() + ":" + what);
  }

  /** Waits until the test makes the file. */
  public static void pass(String gate) throws InterruptedException {
    while (!Files.exists(path.resolve(gate))) Thread.sleep(5);
  }

  private static Path ledger() {
    return path.resolve("ledger");
  }
}
