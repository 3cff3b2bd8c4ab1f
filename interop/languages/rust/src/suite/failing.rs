//! Handlers that fail permanently or temporarily.

use std::time::Duration;

use restate_sdk::prelude::*;
use serde::{Deserialize, Serialize};

use crate::ledger::{times_tried, tried};

/// The attempt in which a temporarily failing handler succeeds.
const SUCCESSFUL_ATTEMPT: u32 = 4;

/// The SDK's failures carry no metadata.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Failure {
    error_message: String,
}

impl Failure {
    fn terminal(self) -> TerminalError {
        TerminalError::new(self.error_message)
    }
}

/// Returns the retry policy for steps.
fn soon() -> RunRetryPolicy {
    RunRetryPolicy::new().initial_delay(Duration::from_millis(5))
}

pub struct Failing;

#[object(name = "Failing")]
impl Failing {
    #[handler(name = "terminallyFailingCall")]
    async fn call(&self, _ctx: ObjectContext<'_>, failure: Json<Failure>) -> HandlerResult<()> {
        Err(failure.into_inner().terminal())?
    }

    #[handler(name = "callTerminallyFailingCall")]
    async fn relay(&self, ctx: ObjectContext<'_>, failure: Json<Failure>) -> HandlerResult<String> {
        let other = ctx.random_seed().to_string();
        ctx.object_client::<FailingClient>(other).call(failure).call().await?;
        Ok("no failure".to_owned())
    }

    #[handler(name = "terminallyFailingSideEffect")]
    async fn step(&self, ctx: ObjectContext<'_>, failure: Json<Failure>) -> HandlerResult<()> {
        let fail = || async { Err(failure.into_inner().terminal())? };
        Ok(ctx.run::<_, _, ()>(fail).await?)
    }

    #[handler(name = "failingCallWithEventualSuccess")]
    async fn eventually(&self, ctx: ObjectContext<'_>) -> HandlerResult<u32> {
        let attempt = tried(ctx.invocation_id(), "call")?;
        if attempt < SUCCESSFUL_ATTEMPT {
            Err(format!("attempt {attempt}"))?;
        }
        Ok(SUCCESSFUL_ATTEMPT)
    }

    #[handler(name = "sideEffectSucceedsAfterGivenAttempts")]
    async fn succeed_after(&self, ctx: ObjectContext<'_>, attempts: u32) -> HandlerResult<u32> {
        let run = ctx.run(|| async {
            let attempt = tried(ctx.invocation_id(), "step")?;
            if attempt < attempts {
                Err(format!("attempt {attempt}"))?;
            }
            Ok(attempt)
        });
        Ok(run.name("succeeds").retry_policy(soon()).await?)
    }

    #[handler(name = "sideEffectFailsAfterGivenAttempts")]
    async fn fail_after(&self, ctx: ObjectContext<'_>, attempts: u32) -> HandlerResult<u32> {
        let fail = || async { Err(format!("attempt {}", tried(ctx.invocation_id(), "step")?))? };
        let policy = soon().max_attempts(attempts);
        if ctx.run::<_, _, ()>(fail).name("fails").retry_policy(policy).await.is_ok() {
            Err(TerminalError::new("the step did not fail"))?;
        }
        let count = || async { Ok(times_tried(ctx.invocation_id(), "step")?) };
        Ok(ctx.run(count).name("count").await?)
    }
}
