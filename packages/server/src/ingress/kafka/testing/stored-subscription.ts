/** Gives the tests of commands the documents of a subscription, which the admin API creates only with a broker. */

export { KAFKA_CLUSTERS, kafkaProgress, SUBSCRIPTIONS } from "../stored-documents.ts";
