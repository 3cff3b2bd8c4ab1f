package interop.suite;

import dev.restate.common.Request;
import dev.restate.common.Target;
import dev.restate.sdk.CallDurableFuture;
import dev.restate.sdk.Context;
import dev.restate.sdk.InvocationHandle;
import dev.restate.sdk.annotation.Handler;
import dev.restate.sdk.annotation.Service;
import dev.restate.sdk.common.TerminalException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/** A service that makes calls on behalf of its caller. */
@Service
public class Proxy {
  /**
   * @param virtualObjectKey null if the target is a plain service
   * @param message the message bytes, which Kotlin code writes as signed values
   */
  public record ProxyRequest(
      String serviceName,
      String virtualObjectKey,
      String handlerName,
      int[] message,
      Long delayMillis,
      String idempotencyKey,
      String scope,
      String limitKey) {

    CallDurableFuture<byte[]> call(Context ctx) {
      return ctx.call(request());
    }

    InvocationHandle<byte[]> send(Context ctx) {
      if (delayMillis == null) return ctx.send(request());
      return ctx.send(request(), Duration.ofMillis(delayMillis));
    }

    private Request<byte[], byte[]> request() {
      if (scope != null || limitKey != null) throw new TerminalException("the SDK has no scopes");
      var request = Request.of(target(), bytesOf(message));
      if (idempotencyKey != null) request.idempotencyKey(idempotencyKey);
      return request.build();
    }

    private Target target() {
      return virtualObjectKey == null
          ? Target.service(serviceName, handlerName)
          : Target.virtualObject(serviceName, virtualObjectKey, handlerName);
    }
  }

  public record ManyCallRequest(
      ProxyRequest proxyRequest, boolean oneWayCall, boolean awaitAtTheEnd) {}

  @Handler
  public int[] call(Context ctx, ProxyRequest request) {
    return numbersOf(request.call(ctx).await());
  }

  @Handler
  public String oneWayCall(Context ctx, ProxyRequest request) {
    return request.send(ctx).invocationId();
  }

  /** Starts all calls before it waits for any of them. */
  @Handler
  public void manyCalls(Context ctx, List<ManyCallRequest> requests) {
    var awaited = new ArrayList<CallDurableFuture<byte[]>>();
    for (var request : requests) {
      if (request.oneWayCall()) {
        request.proxyRequest().send(ctx);
        continue;
      }
      var call = request.proxyRequest().call(ctx);
      if (request.awaitAtTheEnd()) awaited.add(call);
    }
    for (var call : awaited) call.await();
  }

  private static byte[] bytesOf(int[] numbers) {
    var bytes = new byte[numbers.length];
    for (var index = 0; index < numbers.length; index++) bytes[index] = (byte) numbers[index];
    return bytes;
  }

  private static int[] numbersOf(byte[] bytes) {
    var numbers = new int[bytes.length];
    for (var index = 0; index < bytes.length; index++) {
      numbers[index] = Byte.toUnsignedInt(bytes[index]);
    }
    return numbers;
  }
}
