//! Utility handlers for the suite.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use restate_sdk::prelude::*;
use serde::Deserialize;

use crate::ledger::{file, note};

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SignalValue {
    invocation_id: String,
    signal_name: String,
    value: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SignalFailure {
    invocation_id: String,
    signal_name: String,
    reason: String,
}

pub struct TestUtilsService;

#[service(name = "TestUtilsService")]
impl TestUtilsService {
    #[handler]
    async fn echo(&self, _ctx: Context<'_>, input: String) -> HandlerResult<String> {
        Ok(input)
    }

    #[handler(name = "echoHeaders")]
    async fn echo_headers(&self, ctx: Context<'_>) -> HandlerResult<Json<HashMap<String, String>>> {
        let headers = ctx.headers();
        let value = |key: &str| headers.get(key).cloned().unwrap_or_default();
        Ok(Json(headers.keys().map(|key| (key.to_string(), value(key.as_str()))).collect()))
    }

    #[handler(name = "rawEcho")]
    async fn raw_echo(&self, _ctx: Context<'_>, input: Vec<u8>) -> HandlerResult<Vec<u8>> {
        Ok(input)
    }

    /// Returns the number of steps that this attempt executed instead of replaying.
    #[handler(name = "countExecutedSideEffects")]
    async fn count_steps(&self, ctx: Context<'_>, steps: u32) -> HandlerResult<u32> {
        let ran = AtomicU32::new(0);
        for _ in 0..steps {
            let count = || async {
                ran.fetch_add(1, Ordering::Relaxed);
                Ok(())
            };
            ctx.run(count).await?;
        }
        Ok(ran.into_inner())
    }

    /// Each step records its name in the ledger and waits for the gate of that name.
    #[handler(name = "gatedSteps")]
    async fn gated_steps(&self, ctx: Context<'_>, steps: Json<Vec<String>>) -> HandlerResult<()> {
        for step in steps.into_inner() {
            let gated = || async move {
                note(&step)?;
                while !file(&step).exists() {
                    tokio::time::sleep(Duration::from_millis(5)).await;
                }
                Ok(())
            };
            ctx.run(gated).await?;
        }
        Ok(())
    }

    #[handler(name = "cancelInvocation")]
    async fn cancel_invocation(&self, ctx: Context<'_>, id: String) -> HandlerResult<()> {
        ctx.invocation_handle(id).cancel();
        Ok(())
    }

    #[handler(name = "resolveSignal")]
    async fn resolve_signal(&self, ctx: Context<'_>, signal: Json<SignalValue>) -> HandlerResult<()> {
        let Json(SignalValue { invocation_id, signal_name, value }) = signal;
        ctx.invocation_handle(invocation_id).signal(signal_name).resolve(value);
        Ok(())
    }

    #[handler(name = "rejectSignal")]
    async fn reject_signal(&self, ctx: Context<'_>, signal: Json<SignalFailure>) -> HandlerResult<()> {
        let Json(SignalFailure { invocation_id, signal_name, reason }) = signal;
        ctx.invocation_handle(invocation_id).signal(signal_name).reject(TerminalError::new(reason));
        Ok(())
    }
}
