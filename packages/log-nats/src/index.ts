/** The shared log in NATS JetStream. */
export { openNatsLogStore } from "./nats-entry-store.ts";
