/** Handlers that block until they are killed or cancelled. */
package interop.suite

import dev.restate.sdk.annotation.Handler
import dev.restate.sdk.annotation.VirtualObject
import dev.restate.sdk.common.TerminalException
import dev.restate.sdk.kotlin.*
import kotlin.time.Duration.Companion.days

/** Longer than any test runs. */
private val FAR_TOO_LONG = 1024.days
private const val CANCELLED = "canceled"

@VirtualObject
class KillTestRunner {
  @Handler
  suspend fun startCallTree(ctx: ObjectContext): Unit =
      KillTestSingletonClient.fromContext(ctx, ctx.key()).recursiveCall().await()
}

@VirtualObject
class KillTestSingleton {
  @Handler
  suspend fun recursiveCall(ctx: ObjectContext) {
    val awakeable = ctx.awakeable<String>()
    AwakeableHolderClient.fromContext(ctx, ctx.key()).send().hold(awakeable.id)
    awakeable.await()
    KillTestSingletonClient.fromContext(ctx, ctx.key()).recursiveCall().await()
  }

  /** Does nothing, but returns only once the object's lock is free. */
  @Handler suspend fun isUnlocked(ctx: ObjectContext) {}
}

enum class BlockingOperation {
  CALL,
  SLEEP,
  AWAKEABLE,
}

@VirtualObject
class CancelTestRunner {
  @Handler
  suspend fun startTest(ctx: ObjectContext, operation: BlockingOperation) {
    try {
      CancelTestBlockingServiceClient.fromContext(ctx, ctx.key()).block(operation).await()
    } catch (e: TerminalException) {
      if (e.code != TerminalException.CANCELLED_CODE) throw e
      ctx.set(CANCELLED, true)
    }
  }

  @Handler
  suspend fun verifyTest(ctx: ObjectContext): Boolean = ctx.get<Boolean>(CANCELLED) ?: false
}

@VirtualObject
class CancelTestBlockingService {
  @Handler
  suspend fun block(ctx: ObjectContext, operation: BlockingOperation) {
    val awakeable = ctx.awakeable<String>()
    AwakeableHolderClient.fromContext(ctx, ctx.key()).hold(awakeable.id).await()
    awakeable.await()
    when (operation) {
      BlockingOperation.CALL ->
          CancelTestBlockingServiceClient.fromContext(ctx, ctx.key()).block(operation).await()
      BlockingOperation.SLEEP -> ctx.sleep(FAR_TOO_LONG)
      BlockingOperation.AWAKEABLE -> ctx.awakeable<String>().await()
    }
  }

  /** Does nothing, but returns only once the object's lock is free. */
  @Handler suspend fun isUnlocked(ctx: ObjectContext) {}
}
