package interop;

import dev.restate.sdk.auth.signing.RestateRequestIdentityVerifier;
import dev.restate.sdk.endpoint.Endpoint;
import dev.restate.sdk.endpoint.definition.InvocationRetryPolicy;
import dev.restate.sdk.endpoint.definition.InvocationRetryPolicy.OnMaxAttempts;
import dev.restate.sdk.http.vertx.RestateHttpServer;
import interop.suite.*;
import java.nio.file.Path;

/** The test program described in ../README.md, written with Restate's Java SDK. */
public final class Program {
  public static void main(String[] args) {
    Folder.path = Path.of(args[1]);
    // The first failed attempt kills the invocation.
    var once = InvocationRetryPolicy.builder().maxAttempts(1).onMaxAttempts(OnMaxAttempts.KILL);
    var endpoint =
        Endpoint.bind(new Counter())
            .bind(new ListObject())
            .bind(new MapObject())
            .bind(new Proxy())
            .bind(new Failing())
            .bind(new AwakeableHolder())
            .bind(new KillTestRunner())
            .bind(new KillTestSingleton())
            .bind(new CancelTestRunner())
            .bind(new CancelTestBlockingService())
            .bind(new BlockAndWaitWorkflow())
            .bind(new NonDeterministic(), service -> service.invocationRetryPolicy(once))
            .bind(new TestUtilsService())
            .bind(new VirtualObjectCommandInterpreter());
    endpoint.withRequestIdentityVerifier(
        RestateRequestIdentityVerifier.fromKeys(System.getenv("E2E_REQUEST_SIGNING")));
    RestateHttpServer.fromEndpoint(endpoint.build())
        .listen(Integer.parseInt(args[0]), "127.0.0.1")
        .toCompletionStage()
        .toCompletableFuture()
        .join();
  }
}
