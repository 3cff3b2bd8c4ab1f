/** The commands of the interpreter. */
package interop.suite

import dev.restate.sdk.common.TerminalException
import dev.restate.sdk.common.TimeoutException
import dev.restate.sdk.kotlin.*
import kotlin.time.Duration.Companion.milliseconds
import kotlinx.serialization.SerialName
import kotlinx.serialization.Serializable

@Serializable
sealed interface Command {
  suspend fun execute(ctx: ObjectContext): String
}

@Serializable
@SerialName("awaitOne")
class AwaitOne(private val command: Awaitable) : Command {
  override suspend fun execute(ctx: ObjectContext): String = command.start(ctx).await()
}

@Serializable
@SerialName("awaitFirstCompleted")
class AwaitFirstCompleted(private val commands: List<Awaitable>) : Command {
  override suspend fun execute(ctx: ObjectContext): String {
    val started = commands.map { it.start(ctx) }
    return select { for (one in started) one.onAwait { it } }.await()
  }
}

@Serializable
@SerialName("awaitAny")
class AwaitAny(private val commands: List<Awaitable>) : Command by AwaitFirstCompleted(commands)

@Serializable
@SerialName("awaitFirstSucceededOrAllFailed")
class AwaitFirstSucceeded(private val commands: List<Awaitable>) : Command {
  override suspend fun execute(ctx: ObjectContext): String {
    val remaining = commands.map { it.start(ctx) }.toMutableList()
    while (remaining.isNotEmpty()) {
      val completed = remaining.removeAt(DurableFuture.any(remaining).await())
      try {
        return completed.await()
      } catch (e: TerminalException) {
        // Ignore the failure, because the next command may succeed.
      }
    }
    throw TerminalException("all failed")
  }
}

@Serializable
@SerialName("awaitAnySuccessful")
class AwaitAnySuccessful(private val commands: List<Awaitable>) :
    Command by AwaitFirstSucceeded(commands)

@Serializable
@SerialName("awaitAllSucceededOrFirstFailed")
class AwaitAllSucceeded(private val commands: List<Awaitable>) : Command {
  override suspend fun execute(ctx: ObjectContext): String =
      commands.map { it.start(ctx) }.awaitAll().joinToString("|")
}

@Serializable
@SerialName("awaitAllCompleted")
class AwaitAllCompleted(private val commands: List<Awaitable>) : Command {
  override suspend fun execute(ctx: ObjectContext): String =
      commands
          .map { it.start(ctx) }
          .map { one -> one.map({ "ok:$it" }, { "err:${it.message}" }) }
          .awaitAll()
          .joinToString("|")
}

@Serializable
@SerialName("awaitAwakeableOrTimeout")
class AwaitAwakeable(private val awakeableKey: String, private val timeoutMillis: Long) : Command {
  override suspend fun execute(ctx: ObjectContext): String =
      try {
        ctx.createAwakeable(awakeableKey).await(timeoutMillis.milliseconds)
      } catch (e: TimeoutException) {
        throw TerminalException("await-timeout")
      }
}

@Serializable
@SerialName("resolveAwakeable")
class ResolveAwakeable(private val awakeableKey: String, private val value: String) : Command {
  override suspend fun execute(ctx: ObjectContext): String {
    resolve(ctx)
    return ""
  }

  suspend fun resolve(ctx: SharedObjectContext): Unit =
      ctx.createdAwakeable(awakeableKey).resolve(value)
}

@Serializable
@SerialName("rejectAwakeable")
class RejectAwakeable(private val awakeableKey: String, private val reason: String) : Command {
  override suspend fun execute(ctx: ObjectContext): String {
    reject(ctx)
    return ""
  }

  suspend fun reject(ctx: SharedObjectContext): Unit =
      ctx.createdAwakeable(awakeableKey).reject(reason)
}

@Serializable
@SerialName("getEnvVariable")
class GetEnvVariable(private val envName: String) : Command {
  override suspend fun execute(ctx: ObjectContext): String =
      ctx.runBlock("read") { System.getenv(envName).orEmpty() }
}
