// Forms whose values another user may have changed since they were shown.

/** The entered value, or the latest server value if the field was not edited. */
export const mergeField = <Value>(shown: Value, typed: Value, now: Value): Value => (typed === shown ? now : typed);

type Metadata = Record<string, string>;

/** Applies `field` to each metadata key. */
export function mergeMetadata(shown: Metadata, typed: Metadata, now: Metadata): Metadata {
  const names = new Set([...Object.keys(now), ...Object.keys(typed)]);
  const values = [...names].map(name => [name, mergeField(shown[name], typed[name], now[name])] as const);
  return Object.fromEntries(values.filter((one): one is readonly [string, string] => one[1] !== undefined));
}
