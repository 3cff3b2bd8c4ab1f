//! The stateful objects of the suite: a counter, a list and a map.

use restate_sdk::prelude::*;
use serde::{Deserialize, Serialize};

const COUNT: &str = "counter";

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Update {
    old_value: i64,
    new_value: i64,
}

pub struct Counter;

#[object(name = "Counter")]
impl Counter {
    #[handler]
    async fn add(&self, ctx: ObjectContext<'_>, amount: i64) -> HandlerResult<Json<Update>> {
        Ok(Json(add_to_counter(&ctx, amount).await?))
    }

    #[handler(name = "addThenFail")]
    async fn add_then_fail(&self, ctx: ObjectContext<'_>, amount: i64) -> HandlerResult<()> {
        add_to_counter(&ctx, amount).await?;
        Err(TerminalError::new(ctx.key()))?
    }

    #[handler]
    async fn get(&self, ctx: SharedObjectContext<'_>) -> HandlerResult<i64> {
        Ok(ctx.get::<i64>(COUNT).await?.unwrap_or(0))
    }

    #[handler]
    async fn reset(&self, ctx: ObjectContext<'_>) -> HandlerResult<()> {
        ctx.clear(COUNT);
        Ok(())
    }
}

async fn add_to_counter(ctx: &ObjectContext<'_>, amount: i64) -> Result<Update, TerminalError> {
    let old_value = ctx.get::<i64>(COUNT).await?.unwrap_or(0);
    let new_value = old_value + amount;
    ctx.set(COUNT, new_value);
    Ok(Update { old_value, new_value })
}

const LIST: &str = "list";

pub struct ListObject;

#[object(name = "ListObject")]
impl ListObject {
    #[handler]
    async fn append(&self, ctx: ObjectContext<'_>, value: String) -> HandlerResult<()> {
        Ok(append_to(&ctx, LIST, value).await?)
    }

    #[handler]
    async fn get(&self, ctx: ObjectContext<'_>) -> HandlerResult<Json<Vec<String>>> {
        Ok(ctx.get(LIST).await?.unwrap_or_default())
    }

    #[handler]
    async fn clear(&self, ctx: ObjectContext<'_>) -> HandlerResult<Json<Vec<String>>> {
        let values = ctx.get(LIST).await?.unwrap_or_default();
        ctx.clear(LIST);
        Ok(values)
    }
}

/// Appends a value to the list under a state key, creating the list if necessary.
pub async fn append_to(ctx: &ObjectContext<'_>, state: &str, value: String) -> Result<(), TerminalError> {
    let Json(mut values) = ctx.get::<Json<Vec<String>>>(state).await?.unwrap_or_default();
    values.push(value);
    ctx.set(state, Json(values));
    Ok(())
}

#[derive(Serialize, Deserialize)]
pub struct Entry {
    key: String,
    value: String,
}

pub struct MapObject;

#[object(name = "MapObject")]
impl MapObject {
    #[handler]
    async fn set(&self, ctx: ObjectContext<'_>, entry: Json<Entry>) -> HandlerResult<()> {
        let Json(Entry { key, value }) = entry;
        ctx.set(&key, value);
        Ok(())
    }

    #[handler]
    async fn get(&self, ctx: ObjectContext<'_>, key: String) -> HandlerResult<String> {
        Ok(ctx.get::<String>(&key).await?.unwrap_or_default())
    }

    #[handler(name = "clearAll")]
    async fn clear_all(&self, ctx: ObjectContext<'_>) -> HandlerResult<Json<Vec<Entry>>> {
        let mut entries = Vec::new();
        for key in ctx.get_keys().await? {
            let value = ctx.get::<String>(&key).await?.unwrap_or_default();
            entries.push(Entry { key, value });
        }
        ctx.clear_all();
        Ok(Json(entries))
    }
}
