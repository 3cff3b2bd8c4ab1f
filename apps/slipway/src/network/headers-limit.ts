/** Size of all headers of a request, or of an application's answer. Node's own limit of 16 KiB is too low for some cookies and policies. */
export const HEADERS_BYTES_MAX = 65_536;
