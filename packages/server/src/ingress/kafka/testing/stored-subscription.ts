/** Gives the tests of commands the documents of a subscription, which the admin API creates only with a broker. */

export { KAFKA_CLUSTER_STORE, kafkaProgressDocs, SUBSCRIPTION_DOCUMENTS } from "../stored-documents.ts";
