package interop.suite;

import dev.restate.sdk.ObjectContext;
import dev.restate.sdk.SharedObjectContext;
import dev.restate.sdk.common.StateKey;
import dev.restate.serde.TypeRef;
import java.util.ArrayList;
import java.util.List;

/** A list stored under a state key. It is empty if the key is not set. */
final class StoredList {
  private final StateKey<List<String>> key;

  StoredList(String name) {
    key = StateKey.of(name, new TypeRef<>() {});
  }

  List<String> get(SharedObjectContext ctx) {
    return ctx.get(key).orElse(List.of());
  }

  void append(ObjectContext ctx, String value) {
    var values = new ArrayList<>(get(ctx));
    values.add(value);
    ctx.set(key, values);
  }

  void clear(ObjectContext ctx) {
    ctx.clear(key);
  }
}
