package interop.suite

import dev.restate.sdk.annotation.Handler
import dev.restate.sdk.annotation.Raw
import dev.restate.sdk.annotation.Service
import dev.restate.sdk.kotlin.*
import interop.note
import interop.pass
import java.util.concurrent.atomic.AtomicInteger

/** Utility handlers for the suite. The SDK does not support signals. */
@Service
class TestUtilsService {
  @Handler suspend fun echo(ctx: Context, input: String): String = input

  /** Sorts the headers, because their order differs between processes and the result is compared. */
  @Handler
  suspend fun echoHeaders(ctx: Context): Map<String, String> = ctx.request().headers.toSortedMap()

  @Raw @Handler suspend fun rawEcho(ctx: Context, @Raw input: ByteArray): ByteArray = input

  /** Returns the number of steps that this attempt executed instead of replaying. */
  @Handler
  suspend fun countExecutedSideEffects(ctx: Context, steps: Int): Int {
    val ran = AtomicInteger()
    repeat(steps) { ctx.runBlock("count") { ran.incrementAndGet() } }
    return ran.get()
  }

  /** Each step records its name in the ledger and waits for the gate of that name. */
  @Handler
  suspend fun gatedSteps(ctx: Context, steps: List<String>) {
    for (step in steps) {
      ctx.runBlock("gated") {
        note(step)
        pass(step)
      }
    }
  }

  @Handler
  suspend fun cancelInvocation(ctx: Context, id: String): Unit =
      ctx.invocationHandle<Unit>(id).cancel()
}
