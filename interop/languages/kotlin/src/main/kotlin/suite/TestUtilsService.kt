package interop.suite

import dev.restate.sdk.annotation.Handler
import dev.restate.sdk.annotation.Raw
import dev.restate.sdk.annotation.Service
import dev.restate.sdk.kotlin.*
import interop.note
import interop.pass
import java.util.concurrent.atomic.AtomicInteger

/** What the suite needs besides. The SDK has no signals. */
@Service
class TestUtilsService {
  @Handler suspend fun echo(ctx: Context, input: String): String = input

  /** Sorted: they are in another order in every process, and what is returned is compared. */
  @Handler
  suspend fun echoHeaders(ctx: Context): Map<String, String> = ctx.request().headers.toSortedMap()

  @Raw @Handler suspend fun rawEcho(ctx: Context, @Raw input: ByteArray): ByteArray = input

  /** How many of its steps this attempt had to run. */
  @Handler
  suspend fun countExecutedSideEffects(ctx: Context, steps: Int): Int {
    val ran = AtomicInteger()
    repeat(steps) { ctx.runBlock("count") { ran.incrementAndGet() } }
    return ran.get()
  }

  /** Each step notes its name in the ledger, and waits for the gate of that name. */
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
