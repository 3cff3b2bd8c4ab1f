//! An object that executes a list of commands.

use std::time::Duration;

use restate_sdk::prelude::*;
use serde::Deserialize;

use super::awaitables::{
    Awaitable, Outcome, all_completed, all_succeeded, create_awakeable, created, first_completed,
    first_succeeded, state_of,
};
use super::objects::append_to;

const RESULTS: &str = "results";

#[derive(Deserialize)]
#[serde(tag = "type", rename_all = "camelCase", rename_all_fields = "camelCase")]
enum Command {
    AwaitOne {
        command: Awaitable,
    },
    #[serde(alias = "awaitAny")]
    AwaitFirstCompleted {
        commands: Vec<Awaitable>,
    },
    #[serde(alias = "awaitAnySuccessful")]
    AwaitFirstSucceededOrAllFailed {
        commands: Vec<Awaitable>,
    },
    AwaitAllSucceededOrFirstFailed {
        commands: Vec<Awaitable>,
    },
    AwaitAllCompleted {
        commands: Vec<Awaitable>,
    },
    AwaitAwakeableOrTimeout {
        awakeable_key: String,
        timeout_millis: u64,
    },
    ResolveAwakeable(AwakeableValue),
    RejectAwakeable(AwakeableFailure),
    GetEnvVariable {
        env_name: String,
    },
}

#[derive(Deserialize)]
pub struct InterpretRequest {
    commands: Vec<Command>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AwakeableValue {
    awakeable_key: String,
    value: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AwakeableFailure {
    awakeable_key: String,
    reason: String,
}

pub struct VirtualObjectCommandInterpreter;

#[object(name = "VirtualObjectCommandInterpreter")]
impl VirtualObjectCommandInterpreter {
    #[handler(name = "interpretCommands")]
    async fn interpret(
        &self,
        ctx: ObjectContext<'_>,
        request: Json<InterpretRequest>,
    ) -> HandlerResult<String> {
        let mut result = String::new();
        for command in request.into_inner().commands {
            result = command.execute(&ctx).await?;
            append_to(&ctx, RESULTS, result.clone()).await?;
        }
        Ok(result)
    }

    #[handler(name = "resolveAwakeable")]
    async fn resolve(&self, ctx: SharedObjectContext<'_>, value: Json<AwakeableValue>) -> HandlerResult<()> {
        let Json(AwakeableValue { awakeable_key, value }) = value;
        let id = created(ctx.get(&state_of(&awakeable_key)).await?)?;
        ctx.resolve_awakeable(&id, value);
        Ok(())
    }

    #[handler(name = "rejectAwakeable")]
    async fn reject(
        &self,
        ctx: SharedObjectContext<'_>,
        failure: Json<AwakeableFailure>,
    ) -> HandlerResult<()> {
        let Json(AwakeableFailure { awakeable_key, reason }) = failure;
        let id = created(ctx.get(&state_of(&awakeable_key)).await?)?;
        ctx.reject_awakeable(&id, TerminalError::new(reason));
        Ok(())
    }

    #[handler(name = "hasAwakeable")]
    async fn has_awakeable(&self, ctx: SharedObjectContext<'_>, key: String) -> HandlerResult<bool> {
        Ok(ctx.get::<String>(&state_of(&key)).await?.is_some())
    }

    #[handler(name = "getResults")]
    async fn get_results(&self, ctx: SharedObjectContext<'_>) -> HandlerResult<Json<Vec<String>>> {
        Ok(ctx.get(RESULTS).await?.unwrap_or_default())
    }
}

impl Command {
    async fn execute(self, ctx: &ObjectContext<'_>) -> Outcome {
        match self {
            Self::AwaitOne { command } => command.settle(ctx).await,
            Self::AwaitFirstCompleted { commands } => first_completed(ctx, commands).await,
            Self::AwaitFirstSucceededOrAllFailed { commands } => first_succeeded(ctx, commands).await,
            Self::AwaitAllSucceededOrFirstFailed { commands } => all_succeeded(ctx, commands).await,
            Self::AwaitAllCompleted { commands } => all_completed(ctx, commands).await,
            Self::AwaitAwakeableOrTimeout { awakeable_key, timeout_millis } => {
                let timeout = Duration::from_millis(timeout_millis);
                await_awakeable(ctx, &awakeable_key, timeout).await
            }
            Self::ResolveAwakeable(AwakeableValue { awakeable_key, value }) => {
                let id = created(ctx.get(&state_of(&awakeable_key)).await?)?;
                ctx.resolve_awakeable(&id, value);
                Ok(String::new())
            }
            Self::RejectAwakeable(AwakeableFailure { awakeable_key, reason }) => {
                let id = created(ctx.get(&state_of(&awakeable_key)).await?)?;
                ctx.reject_awakeable(&id, TerminalError::new(reason));
                Ok(String::new())
            }
            Self::GetEnvVariable { env_name } => {
                ctx.run(|| async move { Ok(std::env::var(env_name).unwrap_or_default()) }).await
            }
        }
    }
}

async fn await_awakeable(ctx: &ObjectContext<'_>, key: &str, timeout: Duration) -> Outcome {
    let awakeable = create_awakeable(ctx, key);
    restate_sdk::select! {
        result = awakeable => result,
        _ = ctx.sleep(timeout) => Err(TerminalError::new("await-timeout"))
    }
}
