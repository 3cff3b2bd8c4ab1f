/**
 * Generates a realistic payload: a list of orders. It compresses by a factor of four to six, which is typical of such
 * documents.
 */
import { seededRandom } from "@holdfast/testkit";

const PRODUCTS = 400;
const ITEMS_MAX = 5;
const QUANTITY_MAX = 4;
const CENTS_MAX = 30_000;
const REMARK_WORDS_MAX = 15;
const BETWEEN_ORDERS_MS_MAX = 30 * 60 * 1_000;

const FIRST_NAMES = words(
  "Ada Amir Carla Chen Diego Elif Emma Farid Grace Hana Ivan Jonas Kofi Lena Mara Noah",
);
const FAMILY_NAMES = words(
  "Adeyemi Bauer Costa Dubois Evans Fischer Garcia Haddad Ito Jensen Khan Lopez Meyer",
);
const CITIES = words("Accra Berlin Chennai Denver Dublin Geneva Hanoi Izmir Kyoto Lagos Lisbon Madrid Oslo");
const STATES = words("received paid packed shipped delivered returned");
const KINDS = words("black blue folding green heavy large light red round small steel white wooden woollen");
const THINGS = words("bottle chair desk jacket kettle lamp mirror notebook pillow shelf table umbrella vase");
const REMARKS = words(
  "after again at bell call customer deliver door every fragile garden gift has in is it leave neighbour new not of old on only or package please price ring second side size the their to until wants with working year",
);

/**
 * Returns ASCII JSON of exactly `bytes` bytes, which must be at least a few hundred. The text survives a round trip through
 * `JSON.parse` and `JSON.stringify`.
 */
export function ordersJson(bytes: number, seed: number): string {
  const random = seededRandom(seed);
  const below = (limit: number): number => Math.floor(random() * limit);
  const one = (list: readonly string[]): string => list[below(list.length)] ?? "";
  const id = (): string => `${below(2 ** 32)}`.padStart(10, "0") + `${below(2 ** 16)}`.padStart(5, "0");

  const products = Array.from({ length: PRODUCTS }, () => ({
    article: id().slice(0, 6),
    name: `${one(KINDS)} ${one(THINGS)}`,
    cents: 1 + below(CENTS_MAX),
  }));
  let orderedAt = Date.UTC(2026, 0, 1);

  const order = (): string => {
    orderedAt += below(BETWEEN_ORDERS_MS_MAX);
    const [first, family] = [one(FIRST_NAMES), one(FAMILY_NAMES)];
    const items = Array.from({ length: 1 + below(ITEMS_MAX) }, () => ({
      ...products[below(PRODUCTS)],
      quantity: 1 + below(QUANTITY_MAX),
    }));
    return JSON.stringify({
      id: `order-${id()}`,
      orderedAt: new Date(orderedAt).toISOString(),
      state: one(STATES),
      customer: {
        id: `customer-${id()}`,
        name: `${first} ${family}`,
        email: `${first}.${family}@example.com`.toLowerCase(),
        city: one(CITIES),
      },
      items,
      cents: items.reduce((sum, { cents = 0, quantity }) => sum + cents * quantity, 0),
      remark: Array.from({ length: below(REMARK_WORDS_MAX + 1) }, () => one(REMARKS)).join(" "),
    });
  };

  let text = `{"orders":[${order()}`;
  const end = (next: string): string => `],"next":"${next}"}`;
  for (;;) {
    const more = `,${order()}`;
    if (text.length + more.length + end("").length > bytes) break;
    text += more;
  }
  let next = "";
  while (text.length + end(next).length < bytes) next += id();
  return text + end(next.slice(0, bytes - text.length - end("").length));
}

function words(text: string): readonly string[] {
  return text.split(" ");
}
