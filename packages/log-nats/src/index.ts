/** The shared log in NATS JetStream. */
export { openNatsEntries } from "./nats-entry-store.ts";
