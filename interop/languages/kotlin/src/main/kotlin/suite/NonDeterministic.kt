package interop.suite

import dev.restate.sdk.annotation.Handler
import dev.restate.sdk.annotation.VirtualObject
import dev.restate.sdk.kotlin.*
import interop.tried
import kotlin.time.Duration.Companion.milliseconds

private val A_WHILE = 100.milliseconds

/** Handlers that behave differently from one attempt to the next, which any engine must reject. */
@VirtualObject
class NonDeterministic {
  @Handler
  suspend fun eitherSleepOrCall(ctx: ObjectContext) {
    if (ctx.isOdd()) ctx.sleep(A_WHILE) else CounterClient.fromContext(ctx, "abc").get().await()
    ctx.goOn()
  }

  @Handler
  suspend fun callDifferentMethod(ctx: ObjectContext) {
    val counter = CounterClient.fromContext(ctx, "abc")
    if (ctx.isOdd()) counter.get().await() else counter.reset().await()
    ctx.goOn()
  }

  @Handler
  suspend fun backgroundInvokeWithDifferentTargets(ctx: ObjectContext) {
    val counter = CounterClient.fromContext(ctx, "abc").send()
    if (ctx.isOdd()) counter.get() else counter.reset()
    ctx.goOn()
  }

  @Handler
  suspend fun setDifferentKey(ctx: ObjectContext) {
    ctx.set(if (ctx.isOdd()) "a" else "b", "my-state")
    ctx.goOn()
  }
}

private fun ObjectContext.isOdd(): Boolean = tried("call") % 2 == 1

/** Sleeps and then increments a counter, which shows whether the mismatch was detected. */
private suspend fun ObjectContext.goOn() {
  sleep(A_WHILE)
  CounterClient.fromContext(this, key()).send().add(1)
}
