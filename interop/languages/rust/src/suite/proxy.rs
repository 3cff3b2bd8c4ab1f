//! A service that makes calls on behalf of its caller.

use std::time::Duration;

use restate_sdk::context::{Request, RequestTarget, SendHandle};
use restate_sdk::prelude::*;
use serde::Deserialize;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ProxyRequest {
    service_name: String,
    /// `None` if the target is a plain service.
    virtual_object_key: Option<String>,
    handler_name: String,
    /// The message bytes. They may be signed, because Kotlin code writes them that way.
    message: Vec<i16>,
    delay_millis: Option<u64>,
    idempotency_key: Option<String>,
    scope: Option<String>,
    limit_key: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ManyCallRequest {
    proxy_request: ProxyRequest,
    one_way_call: bool,
    await_at_the_end: bool,
}

impl ProxyRequest {
    fn target(&self) -> RequestTarget {
        let (name, handler) = (&self.service_name, &self.handler_name);
        match &self.virtual_object_key {
            Some(key) => RequestTarget::object(name, key, handler),
            None => RequestTarget::service(name, handler),
        }
    }

    fn prepare<'ctx>(self, ctx: &Context<'ctx>) -> Request<'ctx, Vec<u8>, Vec<u8>> {
        let bytes = self.message.iter().map(|number| *number as u8).collect();
        let mut request = ctx.request(self.target(), bytes);
        if let Some(key) = self.idempotency_key {
            request = request.idempotency_key(key);
        }
        if let Some(scope) = self.scope {
            request = request.scope(scope);
        }
        if let Some(key) = self.limit_key {
            request = request.limit_key(key);
        }
        request
    }

    fn send(self, ctx: &Context<'_>) -> SendHandle {
        match self.delay_millis.map(Duration::from_millis) {
            Some(delay) => self.prepare(ctx).send_after(delay),
            None => self.prepare(ctx).send(),
        }
    }
}

pub struct Proxy;

#[service(name = "Proxy")]
impl Proxy {
    #[handler]
    async fn call(&self, ctx: Context<'_>, request: Json<ProxyRequest>) -> HandlerResult<Json<Vec<u8>>> {
        Ok(Json(request.into_inner().prepare(&ctx).call().await?))
    }

    #[handler(name = "oneWayCall")]
    async fn one_way_call(&self, ctx: Context<'_>, request: Json<ProxyRequest>) -> HandlerResult<String> {
        let sent = request.into_inner().send(&ctx).await?;
        Ok(sent.invocation_id().to_owned())
    }

    /// Starts all calls before it waits for any of them.
    #[handler(name = "manyCalls")]
    async fn many_calls(&self, ctx: Context<'_>, requests: Json<Vec<ManyCallRequest>>) -> HandlerResult<()> {
        let mut awaited = Vec::new();
        for request in requests.into_inner() {
            if request.one_way_call {
                request.proxy_request.send(&ctx);
                continue;
            }
            let call = request.proxy_request.prepare(&ctx).call();
            if request.await_at_the_end {
                awaited.push(call);
            }
        }
        for call in awaited {
            call.await?;
        }
        Ok(())
    }
}
