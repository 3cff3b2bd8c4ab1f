/**
 * The maximum total header size of a request or an application's response. Node's default of 16 KiB is too low for some
 * cookies and policies.
 */
export const HEADERS_BYTES_MAX = 65_536;
