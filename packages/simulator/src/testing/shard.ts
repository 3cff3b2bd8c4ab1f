/** CI sets HOLDFAST_SHARD to a value such as "2/5". The simulator's long tests then run only that shard of their work. */

const [shard = 1, shards = 1] = process.env["HOLDFAST_SHARD"]?.split("/").map(Number) ?? [];

/** The shard number, from 1 to `SHARDS`. If the variable is unset, a single shard runs all the work. */
export const SHARD: number = shard;
export const SHARDS: number = shards;
