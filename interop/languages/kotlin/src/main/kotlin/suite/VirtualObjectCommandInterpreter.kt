package interop.suite

import dev.restate.sdk.annotation.Handler
import dev.restate.sdk.annotation.Shared
import dev.restate.sdk.annotation.VirtualObject
import dev.restate.sdk.kotlin.*
import kotlinx.serialization.Serializable

private val RESULTS = stateKey<List<String>>("results")

/** An object that executes a list of commands. */
@VirtualObject
class VirtualObjectCommandInterpreter {
  @Serializable class InterpretRequest(val commands: List<Command>)

  @Handler
  suspend fun interpretCommands(ctx: ObjectContext, request: InterpretRequest): String {
    var result = ""
    for (command in request.commands) {
      result = command.execute(ctx)
      ctx.set(RESULTS, getResults(ctx) + result)
    }
    return result
  }

  @Shared
  suspend fun resolveAwakeable(ctx: SharedObjectContext, resolution: ResolveAwakeable): Unit =
      resolution.resolve(ctx)

  @Shared
  suspend fun rejectAwakeable(ctx: SharedObjectContext, rejection: RejectAwakeable): Unit =
      rejection.reject(ctx)

  @Shared
  suspend fun hasAwakeable(ctx: SharedObjectContext, key: String): Boolean =
      ctx.awakeableId(key) != null

  @Shared
  suspend fun getResults(ctx: SharedObjectContext): List<String> = ctx.get(RESULTS).orEmpty()
}
