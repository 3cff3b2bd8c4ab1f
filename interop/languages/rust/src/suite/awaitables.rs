//! The awaitables of the interpreter's commands, and their combinators.

use std::pin::Pin;
use std::time::Duration;

use restate_sdk::context::DurableFuture;
use restate_sdk::prelude::*;
use serde::Deserialize;

#[derive(Deserialize)]
#[serde(tag = "type", rename_all = "camelCase", rename_all_fields = "camelCase")]
pub enum Awaitable {
    CreateAwakeable { awakeable_key: String },
    CreateSignal { signal_name: String },
    Sleep { timeout_millis: u64 },
    RunReturns { value: String },
    RunThrowTerminalException { reason: String },
}

pub type Outcome = Result<String, TerminalError>;
pub type Started<'ctx> = Pin<Box<dyn DurableFuture<Output = Outcome> + Send + 'ctx>>;

impl Awaitable {
    /// Waits for this awaitable on its own.
    pub async fn settle(self, ctx: &ObjectContext<'_>) -> Outcome {
        match self {
            Self::RunReturns { value } => ctx.run(|| async move { Ok(value) }).await,
            Self::RunThrowTerminalException { reason } => {
                let fail = || async move { Err(TerminalError::new(reason))? };
                ctx.run::<_, _, String>(fail).await
            }
            other => other.start(ctx)?.await,
        }
    }

    fn start<'ctx>(self, ctx: &ObjectContext<'ctx>) -> Result<Started<'ctx>, TerminalError> {
        Ok(match self {
            Self::CreateAwakeable { awakeable_key } => create_awakeable(ctx, &awakeable_key),
            Self::CreateSignal { signal_name } => Box::pin(ctx.signal::<String>(&signal_name)),
            Self::Sleep { timeout_millis } => {
                let sleep = ctx.sleep(Duration::from_millis(timeout_millis));
                Box::pin(sleep.map_ok(|()| "sleep".to_owned()))
            }
            Self::RunReturns { .. } | Self::RunThrowTerminalException { .. } => {
                Err(TerminalError::new("the SDK cannot wait for a step and something else"))?
            }
        })
    }
}

pub fn state_of(awakeable_key: &str) -> String {
    format!("awk-{awakeable_key}")
}

/// Creates an awakeable and stores its id under the given key.
pub fn create_awakeable<'ctx>(ctx: &ObjectContext<'ctx>, key: &str) -> Started<'ctx> {
    let (id, awakeable) = ctx.awakeable::<String>();
    ctx.set(&state_of(key), id);
    Box::pin(awakeable)
}

/// Returns the stored id of an awakeable, or fails if the awakeable was not created.
pub fn created(id: Option<String>) -> Outcome {
    id.ok_or_else(|| TerminalError::new("awakeable is not registered yet"))
}

fn start_all<'ctx>(
    ctx: &ObjectContext<'ctx>,
    awaitables: Vec<Awaitable>,
) -> Result<DurableFuturesUnordered<Started<'ctx>>, TerminalError> {
    awaitables.into_iter().map(|awaitable| awaitable.start(ctx)).collect()
}

pub async fn first_completed(ctx: &ObjectContext<'_>, awaitables: Vec<Awaitable>) -> Outcome {
    match start_all(ctx, awaitables)?.next().await? {
        Some((_, outcome)) => outcome,
        None => Err(TerminalError::new("there is nothing to wait for")),
    }
}

pub async fn first_succeeded(ctx: &ObjectContext<'_>, awaitables: Vec<Awaitable>) -> Outcome {
    let mut started = start_all(ctx, awaitables)?;
    while let Some((_, outcome)) = started.next().await? {
        if outcome.is_ok() {
            return outcome;
        }
    }
    Err(TerminalError::new("all failed"))
}

pub async fn all_succeeded(ctx: &ObjectContext<'_>, awaitables: Vec<Awaitable>) -> Outcome {
    let mut values = vec![String::new(); awaitables.len()];
    let mut started = start_all(ctx, awaitables)?;
    while let Some((index, outcome)) = started.next().await? {
        values[index] = outcome?;
    }
    Ok(values.join("|"))
}

pub async fn all_completed(ctx: &ObjectContext<'_>, awaitables: Vec<Awaitable>) -> Outcome {
    let mut texts = vec![String::new(); awaitables.len()];
    let mut started = start_all(ctx, awaitables)?;
    while let Some((index, outcome)) = started.next().await? {
        texts[index] = match outcome {
            Ok(value) => format!("ok:{value}"),
            Err(failure) => format!("err:{}", failure.message()),
        };
    }
    Ok(texts.join("|"))
}
