/** The cluster name that endpoints and admin API clients see. The cluster consists of a single process. */
export const CLUSTER_NAME = "holdfast";

/** Headers sent with every request to a Restate SDK endpoint. A registration's headers cannot override them. */
export const CLUSTER_HEADERS: Readonly<Record<string, string>> = { "x-restate-cluster-name": CLUSTER_NAME };
