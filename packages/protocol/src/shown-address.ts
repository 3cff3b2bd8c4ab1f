/** Addresses as messages show them: without passwords and tokens. */

const HIDDEN = "***";
/** A path of HTTP may have an "@". Elsewhere the login ends at the last one, also if its special characters were not encoded. */
const LOGIN = /^(https?:\/\/)([^/]*)@|^(?!https?:)([a-z][a-z0-9+.:-]{0,30}:\/\/)(.*)@/is;
const SECRET_OPTION = /([?&][\w-]{0,30}(?:password|secret|token|signature)=)[^&]*/gi;
const ADDRESS = /\b[a-z][a-z0-9+]{0,20}:\/\/[^\s"]+/gi;

export function shownAddress(address: string): string {
  return address
    .trim()
    .replace(SECRET_OPTION, `$1${HIDDEN}`)
    .replace(LOGIN, (whole, http?: string, ofHttp?: string, other?: string, ofOther?: string) => {
      const [scheme, login] = [http ?? other ?? "", ofHttp ?? ofOther ?? ""];
      const colon = login.indexOf(":");
      // A login of one word is a token, except in PostgreSQL.
      if (colon < 0 && /^postgres/i.test(scheme)) return whole;
      return `${scheme}${login.slice(0, colon + 1)}${HIDDEN}@`;
    });
}

/** The same for all addresses in a text. */
export function withShownAddresses(text: string): string {
  return text.replace(ADDRESS, shownAddress);
}
