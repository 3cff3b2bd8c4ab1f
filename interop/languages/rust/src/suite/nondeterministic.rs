//! Handlers that behave differently from one attempt to the next, which any engine must reject.

use std::time::Duration;

use restate_sdk::prelude::*;

use super::objects::CounterClient;
use crate::ledger::tried;

const A_WHILE: Duration = Duration::from_millis(100);

pub struct NonDeterministic;

/// The first failed attempt kills the invocation.
#[object(name = "NonDeterministic", invocation_retry_policy(max_attempts = 1, on_max_attempts = "kill"))]
impl NonDeterministic {
    #[handler(name = "eitherSleepOrCall")]
    async fn either_sleep_or_call(&self, ctx: ObjectContext<'_>) -> HandlerResult<()> {
        if is_odd(&ctx)? {
            ctx.sleep(A_WHILE).await?;
        } else {
            other(&ctx).get().call().await?;
        }
        go_on(&ctx).await
    }

    #[handler(name = "callDifferentMethod")]
    async fn call_different_method(&self, ctx: ObjectContext<'_>) -> HandlerResult<()> {
        if is_odd(&ctx)? {
            other(&ctx).get().call().await?;
        } else {
            other(&ctx).reset().call().await?;
        }
        go_on(&ctx).await
    }

    #[handler(name = "backgroundInvokeWithDifferentTargets")]
    async fn send_to_different_targets(&self, ctx: ObjectContext<'_>) -> HandlerResult<()> {
        if is_odd(&ctx)? {
            other(&ctx).get().send();
        } else {
            other(&ctx).reset().send();
        }
        go_on(&ctx).await
    }

    #[handler(name = "setDifferentKey")]
    async fn set_different_key(&self, ctx: ObjectContext<'_>) -> HandlerResult<()> {
        let key = if is_odd(&ctx)? { "a" } else { "b" };
        ctx.set(key, "my-state".to_owned());
        go_on(&ctx).await
    }
}

fn is_odd(ctx: &ObjectContext<'_>) -> std::io::Result<bool> {
    Ok(tried(ctx.invocation_id(), "call")? % 2 == 1)
}

fn other<'ctx>(ctx: &ObjectContext<'ctx>) -> CounterClient<'ctx> {
    ctx.object_client("abc")
}

/// Sleeps and then increments a counter, which shows whether the mismatch was detected.
async fn go_on(ctx: &ObjectContext<'_>) -> HandlerResult<()> {
    ctx.sleep(A_WHILE).await?;
    ctx.object_client::<CounterClient>(ctx.key()).add(1).send();
    Ok(())
}
