package interop.suite

import dev.restate.sdk.annotation.Handler
import dev.restate.sdk.annotation.VirtualObject
import dev.restate.sdk.common.TerminalException
import dev.restate.sdk.kotlin.*
import interop.timesTried
import interop.tried
import kotlin.time.Duration.Companion.milliseconds
import kotlinx.serialization.Serializable

/** The attempt in which a temporarily failing handler succeeds. */
private const val SUCCESSFUL_ATTEMPT = 4

private val SOON = retryPolicy {
  initialDelay = 5.milliseconds
  exponentiationFactor = 1f
}

/** Handlers that fail permanently or temporarily. */
@VirtualObject
class Failing {
  /** The SDK's failures carry no metadata. */
  @Serializable
  data class Failure(val errorMessage: String) {
    fun raise(): Nothing = throw TerminalException(errorMessage)
  }

  @Handler
  suspend fun terminallyFailingCall(ctx: ObjectContext, failure: Failure): Unit = failure.raise()

  @Handler
  suspend fun callTerminallyFailingCall(ctx: ObjectContext, failure: Failure): String {
    val key = ctx.random().nextUUID().toString()
    FailingClient.fromContext(ctx, key).terminallyFailingCall(failure).await()
    return "no failure"
  }

  @Handler
  suspend fun terminallyFailingSideEffect(ctx: ObjectContext, failure: Failure): Unit =
      ctx.runBlock("fails") { failure.raise() }

  @Handler
  suspend fun failingCallWithEventualSuccess(ctx: ObjectContext): Int {
    val attempt = ctx.tried("call")
    check(attempt >= SUCCESSFUL_ATTEMPT) { "attempt $attempt" }
    return SUCCESSFUL_ATTEMPT
  }

  @Handler
  suspend fun sideEffectSucceedsAfterGivenAttempts(ctx: ObjectContext, attempts: Int): Int =
      ctx.runBlock("succeeds", SOON) {
        ctx.tried("step").also { attempt -> check(attempt >= attempts) { "attempt $attempt" } }
      }

  @Handler
  suspend fun sideEffectFailsAfterGivenAttempts(ctx: ObjectContext, attempts: Int): Int =
      try {
        ctx.runBlock("fails", SOON.copy(maxAttempts = attempts)) {
          error("attempt ${ctx.tried("step")}")
        }
      } catch (e: TerminalException) {
        ctx.runBlock("count") { ctx.timesTried("step") }
      }
}
