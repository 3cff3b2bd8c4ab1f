package interop.suite

import dev.restate.common.Request
import dev.restate.common.Target
import dev.restate.sdk.annotation.Handler
import dev.restate.sdk.annotation.Service
import dev.restate.sdk.kotlin.*
import kotlin.time.Duration.Companion.milliseconds
import kotlinx.serialization.Serializable

/** A service that makes calls on behalf of its caller. */
@Service
class Proxy {
  /** The key is null if the target is a plain service. The message bytes may be signed. */
  @Serializable
  class ProxyRequest(
      private val serviceName: String,
      private val virtualObjectKey: String? = null,
      private val handlerName: String,
      private val message: List<Int>,
      private val delayMillis: Long? = null,
      private val idempotencyKey: String? = null,
  ) {
    suspend fun call(ctx: Context): CallDurableFuture<ByteArray> = request().call(ctx)

    suspend fun send(ctx: Context): InvocationHandle<ByteArray> =
        request().send(ctx, delayMillis?.milliseconds)

    private fun request(): Request<ByteArray, ByteArray> {
      val target =
          if (virtualObjectKey == null) Target.service(serviceName, handlerName)
          else Target.virtualObject(serviceName, virtualObjectKey, handlerName)
      val bytes = message.map(Int::toByte).toByteArray()
      return Request.of(target, bytes).setIdempotencyKey(idempotencyKey).build()
    }
  }

  @Serializable
  class ManyCallRequest(
      val proxyRequest: ProxyRequest,
      val oneWayCall: Boolean,
      val awaitAtTheEnd: Boolean,
  )

  @Handler
  suspend fun call(ctx: Context, request: ProxyRequest): ByteArray = request.call(ctx).await()

  @Handler
  suspend fun oneWayCall(ctx: Context, request: ProxyRequest): String =
      request.send(ctx).invocationId()

  /** Starts all calls before it waits for any of them. */
  @Handler
  suspend fun manyCalls(ctx: Context, requests: List<ManyCallRequest>) {
    val awaited = mutableListOf<DurableFuture<ByteArray>>()
    for (request in requests) {
      if (request.oneWayCall) {
        request.proxyRequest.send(ctx)
        continue
      }
      val call = request.proxyRequest.call(ctx)
      if (request.awaitAtTheEnd) awaited += call
    }
    awaited.awaitAll()
  }
}
