/** The test program described in ../README.md, written with Restate's Kotlin SDK. */
package interop

import dev.restate.sdk.auth.signing.RestateRequestIdentityVerifier
import dev.restate.sdk.endpoint.definition.InvocationRetryPolicy.OnMaxAttempts
import dev.restate.sdk.http.vertx.RestateHttpServer
import dev.restate.sdk.kotlin.endpoint.*
import interop.suite.*
import kotlin.io.path.Path

/** The first failed attempt kills the invocation. */
private val ONCE = invocationRetryPolicy {
  maxAttempts = 1
  onMaxAttempts = OnMaxAttempts.KILL
}

fun main(args: Array<String>) {
  folder = Path(args[1])
  val endpoint = endpoint {
    bind(Counter())
    bind(ListObject())
    bind(MapObject())
    bind(Proxy())
    bind(Failing())
    bind(AwakeableHolder())
    bind(KillTestRunner())
    bind(KillTestSingleton())
    bind(CancelTestRunner())
    bind(CancelTestBlockingService())
    bind(BlockAndWaitWorkflow())
    bind(TestUtilsService())
    bind(VirtualObjectCommandInterpreter())
    bind(NonDeterministic()) { it.invocationRetryPolicy = ONCE }
    withRequestIdentityVerifier(
        RestateRequestIdentityVerifier.fromKeys(System.getenv("E2E_REQUEST_SIGNING"))
    )
  }
  val server = RestateHttpServer.fromEndpoint(endpoint)
  server.listen(args[0].toInt(), "127.0.0.1").toCompletionStage().toCompletableFuture().join()
}
