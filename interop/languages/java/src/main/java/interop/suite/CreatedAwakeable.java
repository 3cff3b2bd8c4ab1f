package interop.suite;

import com.fasterxml.jackson.annotation.JsonIgnoreProperties;
import dev.restate.sdk.Awakeable;
import dev.restate.sdk.AwakeableHandle;
import dev.restate.sdk.ObjectContext;
import dev.restate.sdk.SharedObjectContext;
import dev.restate.sdk.common.StateKey;
import dev.restate.sdk.common.TerminalException;
import java.util.Optional;

/** Awakeables whose ids are stored under a key when they are created. */
public final class CreatedAwakeable {
  @JsonIgnoreProperties("type")
  public record Value(String awakeableKey, String value) {
    void resolve(SharedObjectContext ctx) {
      handle(ctx, awakeableKey).resolve(String.class, value);
    }
  }

  @JsonIgnoreProperties("type")
  public record Failure(String awakeableKey, String reason) {
    void reject(SharedObjectContext ctx) {
      handle(ctx, awakeableKey).reject(reason);
    }
  }

  static Awakeable<String> create(ObjectContext ctx, String key) {
    var awakeable = ctx.awakeable(String.class);
    ctx.set(state(key), awakeable.id());
    return awakeable;
  }

  static Optional<String> id(SharedObjectContext ctx, String key) {
    return ctx.get(state(key));
  }

  private static AwakeableHandle handle(SharedObjectContext ctx, String key) {
    return ctx.awakeableHandle(
        id(ctx, key).orElseThrow(() -> new TerminalException("awakeable is not registered yet")));
  }

  private static StateKey<String> state(String key) {
    return StateKey.of("awk-" + key, String.class);
  }
}
