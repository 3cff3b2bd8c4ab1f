/** The stateful objects of the suite. */
package interop.suite

import dev.restate.sdk.annotation.Handler
import dev.restate.sdk.annotation.Shared
import dev.restate.sdk.annotation.VirtualObject
import dev.restate.sdk.common.TerminalException
import dev.restate.sdk.kotlin.*
import kotlinx.serialization.Serializable

private val COUNT = stateKey<Long>("counter")

@VirtualObject
class Counter {
  @Serializable data class Update(val oldValue: Long, val newValue: Long)

  @Handler
  suspend fun add(ctx: ObjectContext, amount: Long): Update {
    val before = get(ctx)
    ctx.set(COUNT, before + amount)
    return Update(before, before + amount)
  }

  @Handler
  suspend fun addThenFail(ctx: ObjectContext, amount: Long) {
    add(ctx, amount)
    throw TerminalException(ctx.key())
  }

  @Shared suspend fun get(ctx: SharedObjectContext): Long = ctx.get(COUNT) ?: 0

  @Handler suspend fun reset(ctx: ObjectContext): Unit = ctx.clear(COUNT)
}

private val VALUES = stateKey<List<String>>("list")

@VirtualObject
class ListObject {
  @Handler
  suspend fun append(ctx: ObjectContext, value: String): Unit = ctx.set(VALUES, get(ctx) + value)

  @Handler suspend fun get(ctx: ObjectContext): List<String> = ctx.get(VALUES).orEmpty()

  @Handler suspend fun clear(ctx: ObjectContext): List<String> = get(ctx).also { ctx.clear(VALUES) }
}

@VirtualObject
class MapObject {
  @Serializable data class Entry(val key: String, val value: String)

  @Handler suspend fun set(ctx: ObjectContext, entry: Entry): Unit = ctx.set(entry.key, entry.value)

  @Handler suspend fun get(ctx: ObjectContext, key: String): String = ctx.get<String>(key).orEmpty()

  @Handler
  suspend fun clearAll(ctx: ObjectContext): List<Entry> =
      ctx.stateKeys().map { Entry(it, get(ctx, it)) }.also { ctx.clearAll() }
}

private const val ID = "id"

/** Stores the awakeables that other handlers are waiting for. */
@VirtualObject
class AwakeableHolder {
  @Handler suspend fun hold(ctx: ObjectContext, id: String): Unit = ctx.set(ID, id)

  @Handler suspend fun hasAwakeable(ctx: ObjectContext): Boolean = ctx.get<String>(ID) != null

  @Handler
  suspend fun unlock(ctx: ObjectContext, payload: String) {
    val id = ctx.get<String>(ID) ?: throw TerminalException("no awakeable is held")
    ctx.awakeableHandle(id).resolve(payload)
  }
}
