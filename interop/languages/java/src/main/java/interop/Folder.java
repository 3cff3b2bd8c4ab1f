package interop;

import dev.restate.sdk.Context;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Collections;

/** The directory that contains the ledger and the gates. */
public final class Folder {
  static Path path;

  /** Appends a line to the ledger with a single write. */
  public static void note(String what) throws IOException {
    Files.writeString(ledger(), what + "\n", StandardOpenOption.CREATE, StandardOpenOption.APPEND);
  }

  /** Records an attempt in the ledger. Returns the total number of attempts, including those in earlier processes. */
  public static int tried(Context ctx, String what) throws IOException {
    note(ctx.request().invocationId() + ":" + what);
    return timesTried(ctx, what);
  }

  public static int timesTried(Context ctx, String what) throws IOException {
    return Collections.frequency(
        Files.readAllLines(ledger()), ctx.request().invocationId() + ":" + what);
  }

  /** Waits until the test creates the gate's file. */
  public static void pass(String gate) throws InterruptedException {
    while (!Files.exists(path.resolve(gate))) Thread.sleep(5);
  }

  private static Path ledger() {
    return path.resolve("ledger");
  }
}
