/** Lets the `holdfast` command start the log's thread before it loads the server. This is not a public API. */
export { holdSpareLogThread, startSpareLogThread } from "@holdfast/storage/log-thread";
