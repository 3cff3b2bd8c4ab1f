/** The response header with the role of the replica that the client reached. A single Slipway does not send it. */
export const ROLE_HEADER = "x-slipway-role";
/** The request header with which a standby marks the requests that it forwards. It grants nothing. */
export const FORWARDED_HEADER = "x-slipway-forwarded";
