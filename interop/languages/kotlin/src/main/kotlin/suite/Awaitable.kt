/** The awaitables of the interpreter's commands. The SDK does not support signals. */
package interop.suite

import dev.restate.sdk.common.TerminalException
import dev.restate.sdk.kotlin.*
import kotlin.time.Duration.Companion.milliseconds
import kotlinx.serialization.SerialName
import kotlinx.serialization.Serializable

@Serializable
sealed interface Awaitable {
  suspend fun start(ctx: ObjectContext): DurableFuture<String>
}

@Serializable
@SerialName("createAwakeable")
class CreateAwakeable(private val awakeableKey: String) : Awaitable {
  override suspend fun start(ctx: ObjectContext) = ctx.createAwakeable(awakeableKey)
}

@Serializable
@SerialName("sleep")
class Sleep(private val timeoutMillis: Long) : Awaitable {
  override suspend fun start(ctx: ObjectContext) =
      ctx.timer(timeoutMillis.milliseconds).map { "sleep" }
}

@Serializable
@SerialName("runReturns")
class RunReturns(private val value: String) : Awaitable {
  override suspend fun start(ctx: ObjectContext) = ctx.runAsync("returns") { value }
}

@Serializable
@SerialName("runThrowTerminalException")
class RunThrows(private val reason: String) : Awaitable {
  override suspend fun start(ctx: ObjectContext) =
      ctx.runAsync<String>("throws") { throw TerminalException(reason) }
}

/** Creates an awakeable and stores its id under the given key. */
suspend fun ObjectContext.createAwakeable(key: String): DurableFuture<String> =
    awakeable<String>().also { set(stateOf(key), it.id) }

suspend fun SharedObjectContext.awakeableId(key: String): String? = get<String>(stateOf(key))

suspend fun SharedObjectContext.createdAwakeable(key: String): AwakeableHandle =
    awakeableHandle(awakeableId(key) ?: throw TerminalException("awakeable is not registered yet"))

private fun stateOf(key: String) = "awk-$key"
