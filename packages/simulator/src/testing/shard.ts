/** CI sets HOLDFAST_SHARD to a value such as "2/5". The simulator's long tests then do only that share of their work. */

const [shard = 1, shards = 1] = process.env["HOLDFAST_SHARD"]?.split("/").map(Number) ?? [];

/** From 1 to `SHARDS`. Without the variable there is one shard, with all of the work. */
export const SHARD: number = shard;
export const SHARDS: number = shards;
