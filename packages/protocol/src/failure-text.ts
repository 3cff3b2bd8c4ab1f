/**
 * Recognizes messages of one failure, whatever ids and values they name. The server's log counts repeats by this, and the admin API groups
 * failed invocations by it.
 */

/** Characters of a message that are looked at, and those by which it is recognized. */
const READ_LENGTH = 1_000;
const COMPARED_LENGTH = 200;
const PREFIX_LENGTH_MAX = 10_000;

/** What our SDK and the engine put before the error's own message. */
const PREFIX = /^(?:step "(?:[^"\\]|\\.)*"(?: failed [^,]{1,30}, at last with)?: )?(?:Error: )?/;

/** A cut text has no second quote, and "can't" has an apostrophe. */
const QUOTED = /"(?:[^"\\]|\\.)*(?:"|$)|(?<!\w)'[^']*'(?!\w)|`[^`]*`/g;
const UNKNOWN_HOST = /\b(ENOTFOUND|EAI_AGAIN) \S+/g;
const WORD = /\S+/g;
const NAME = /[\w-]+/g;
/** Lists and addresses have several in a row. */
const ROW = /#(?:[\s,.:;/-]*#)+/g;

/** The same for texts that differ only in ids, numbers, addresses and quoted values. */
export function withoutValues(text: string): string {
  return text
    .slice(0, READ_LENGTH)
    .replace(QUOTED, "#")
    .replace(UNKNOWN_HOST, "$1 #")
    .replace(WORD, withoutAddress)
    .replace(NAME, withoutNumber)
    .replace(ROW, "#")
    .slice(0, COMPARED_LENGTH);
}

/** Cuts a URL off where it begins, and leaves nothing of an email address. */
function withoutAddress(word: string): string {
  const at = word.indexOf("@");
  if (at > 0 && at < word.length - 1) return "#";
  let start = word.indexOf("://");
  if (start <= 0) return word;
  while (start > 0 && /[a-z+.-]/.test(word.charAt(start - 1))) start -= 1;
  return `${word.slice(0, start)}#`;
}

/** Numbers, and ids, which nearly always have a digit. What stands before a hyphen may be a word: "order-17". */
function withoutNumber(name: string): string {
  const digit = name.search(/\d/);
  return digit < 0 ? name : `${name.slice(0, name.lastIndexOf("-", digit) + 1)}#`;
}

/** The error's own message. */
export function bareMessage(message: string): string {
  // The pattern needs stack for each character of the step's name.
  return message.slice(PREFIX.exec(message.slice(0, PREFIX_LENGTH_MAX))?.[0].length);
}
