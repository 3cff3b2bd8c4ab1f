// The names that other parts of the server import from `sql`.

export { QueryPool } from "./query-process-pool.ts";
export {
  ARROW_STREAM_TYPE,
  type QueryFailure,
  type QueryFormat,
  type SqlBindValue,
  QueryRefusal,
  type QueryTask,
} from "./query-task.ts";
export { SQL_LENGTH_MAX } from "./statement.ts";
