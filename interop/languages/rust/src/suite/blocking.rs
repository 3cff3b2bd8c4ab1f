//! Handlers that block until they are killed, cancelled or woken, and the object that holds their
//! awakeables.

use std::time::Duration;

use restate_sdk::prelude::*;
use serde::{Deserialize, Serialize};

const ID: &str = "id";

pub struct AwakeableHolder;

#[object(name = "AwakeableHolder")]
impl AwakeableHolder {
    #[handler]
    async fn hold(&self, ctx: ObjectContext<'_>, id: String) -> HandlerResult<()> {
        ctx.set(ID, id);
        Ok(())
    }

    #[handler(name = "hasAwakeable")]
    async fn has_awakeable(&self, ctx: ObjectContext<'_>) -> HandlerResult<bool> {
        Ok(ctx.get::<String>(ID).await?.is_some())
    }

    #[handler]
    async fn unlock(&self, ctx: ObjectContext<'_>, payload: String) -> HandlerResult<()> {
        let id = ctx.get::<String>(ID).await?;
        let id = id.ok_or_else(|| TerminalError::new("no awakeable is held"))?;
        ctx.resolve_awakeable(&id, payload);
        Ok(())
    }
}

pub struct KillTestRunner;

#[object(name = "KillTestRunner")]
impl KillTestRunner {
    #[handler(name = "startCallTree")]
    async fn start_call_tree(&self, ctx: ObjectContext<'_>) -> HandlerResult<()> {
        let singleton = ctx.object_client::<KillTestSingletonClient>(ctx.key());
        Ok(singleton.recursive_call().call().await?)
    }
}

pub struct KillTestSingleton;

#[object(name = "KillTestSingleton")]
impl KillTestSingleton {
    #[handler(name = "recursiveCall")]
    async fn recursive_call(&self, ctx: ObjectContext<'_>) -> HandlerResult<()> {
        let (id, woken) = ctx.awakeable::<String>();
        ctx.object_client::<AwakeableHolderClient>(ctx.key()).hold(id).send();
        woken.await?;
        let itself = ctx.object_client::<KillTestSingletonClient>(ctx.key());
        Ok(itself.recursive_call().call().await?)
    }

    /// Does nothing, but returns only once the object's lock is free.
    #[handler(name = "isUnlocked")]
    async fn is_unlocked(&self, _ctx: ObjectContext<'_>) -> HandlerResult<()> {
        Ok(())
    }
}

const CANCELLED: &str = "canceled";
const CANCELLED_CODE: u16 = 409;
/// Longer than any test runs.
const FAR_TOO_LONG: Duration = Duration::from_secs(1024 * 24 * 60 * 60);

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum Operation {
    Call,
    Sleep,
    Awakeable,
}

pub struct CancelTestRunner;

#[object(name = "CancelTestRunner")]
impl CancelTestRunner {
    #[handler(name = "startTest")]
    async fn start_test(&self, ctx: ObjectContext<'_>, operation: Json<Operation>) -> HandlerResult<()> {
        let blocking = ctx.object_client::<CancelTestBlockingServiceClient>(ctx.key());
        match blocking.block(operation).call().await {
            Err(failure) if failure.code() == CANCELLED_CODE => ctx.set(CANCELLED, true),
            other => other?,
        }
        Ok(())
    }

    #[handler(name = "verifyTest")]
    async fn verify_test(&self, ctx: ObjectContext<'_>) -> HandlerResult<bool> {
        Ok(ctx.get::<bool>(CANCELLED).await?.unwrap_or(false))
    }
}

pub struct CancelTestBlockingService;

#[object(name = "CancelTestBlockingService")]
impl CancelTestBlockingService {
    #[handler]
    async fn block(&self, ctx: ObjectContext<'_>, operation: Json<Operation>) -> HandlerResult<()> {
        let (id, woken) = ctx.awakeable::<String>();
        ctx.object_client::<AwakeableHolderClient>(ctx.key()).hold(id).call().await?;
        woken.await?;
        match &operation.0 {
            Operation::Call => {
                let itself = ctx.object_client::<CancelTestBlockingServiceClient>(ctx.key());
                itself.block(operation).call().await?;
            }
            Operation::Sleep => ctx.sleep(FAR_TOO_LONG).await?,
            Operation::Awakeable => {
                let (_, never) = ctx.awakeable::<String>();
                never.await?;
            }
        }
        Ok(())
    }

    /// Does nothing, but returns only once the object's lock is free.
    #[handler(name = "isUnlocked")]
    async fn is_unlocked(&self, _ctx: ObjectContext<'_>) -> HandlerResult<()> {
        Ok(())
    }
}
