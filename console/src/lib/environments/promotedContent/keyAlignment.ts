// Finds the key of the source that means the same as a key of the target. A position is no identity: list items and
// documents can be inserted and moved.

import { type Entry, documentOf, keyIn, plainKey } from '../keyValueParsing';
import { isEnvironmentKey } from '../environmentKeys';

export type Entries = Map<string, Entry>;

/** The environment-specific values cannot be placed with certainty. */
export class Uncertain extends Error {}

/** Fields that name a list item. */
const IDENTITIES = ['.id', '.name', '.key', '.data-id', '.dataId'];

/** Keys that select when Spring Boot uses a document. */
const ACTIVATION = /^spring\.(config\.activate\.|profiles($|\[))/;

/** The unmarked values of each item of a list, by the rest of their keys. */
function itemsOf(entries: Entries, list: string, marks: readonly string[]): Map<string, Map<string, string>> {
  const [items, prefix] = [new Map<string, Map<string, string>>(), plainKey(list)];
  for (const [key, { value }] of entries) {
    const [, index, rest = ''] =
      (key.startsWith(prefix) &&
        documentOf(key) === documentOf(list) &&
        /^(\[\d+\])(.*)/s.exec(plainKey(key).slice(prefix.length))) ||
      [];
    if (index === undefined) continue;
    if (!items.has(index)) items.set(index, new Map());
    if (!isEnvironmentKey(marks, key)) items.get(index)!.set(rest, value);
  }
  return items;
}

/** Adds the lists in which every value is marked. They are kept as a whole. */
export function withWholeLists(marks: readonly string[], keys: string[]): string[] {
  const listsOf = (key: string): string[] => [...key.matchAll(/\[\d+\]/g)].map(found => key.slice(0, found.index));
  const mixed = new Set(keys.filter(key => !isEnvironmentKey(marks, key)).flatMap(listsOf));
  return [
    ...marks,
    ...[...new Set(keys.flatMap(listsOf))].filter(list => list && !mixed.has(list) && !isEnvironmentKey(marks, list)),
  ];
}

/** The index of each item of one list in the other, unless only the first has it. */
function matchItems(own: ReturnType<typeof itemsOf>, other: ReturnType<typeof itemsOf>): Map<string, string> {
  const isUnique = (field: string): boolean =>
    [own, other].every(all => new Set([undefined, ...[...all.values()].map(one => one.get(field))]).size > all.size);
  const field = IDENTITIES.find(isUnique);
  const [ours = [], theirs = []] = [own, other].map(all =>
    [...all.values()].map(one => (field ? one.get(field)! : JSON.stringify([...one].sort()))),
  );
  const [indexes, isEqual] = [[...other.keys()], JSON.stringify(ours) === JSON.stringify(theirs)];
  const matches = [...own.keys()].flatMap((index, at): [string, string][] => {
    const found = indexes[isEqual ? at : theirs.indexOf(ours[at]!)];
    return found ? [[index, found]] : [];
  });
  // If both lists have an item of their own, it may have been edited rather than replaced.
  const isAmbiguous =
    [ours, theirs].some(all => new Set(all).size < all.length) ||
    (matches.length < own.size && matches.length < other.size);
  if (!isEqual && isAmbiguous) throw new Uncertain();
  return new Map(matches);
}

/** The condition and the names of each document. */
function documentsIn(entries: Entries, marks: readonly string[]): Map<number, { condition: string; names: string[] }> {
  const all = new Map<number, { condition: string; names: string[] }>();
  for (const [key, { value }] of entries) {
    const one = all.get(documentOf(key)) ?? { condition: '', names: [] };
    if (ACTIVATION.test(plainKey(key))) one.condition += JSON.stringify(isEnvironmentKey(marks, key) || value);
    one.names.push(plainKey(key));
    all.set(documentOf(key), one);
  }
  return all;
}

/** Returns a function that translates a marked key of `own` to `other`; `null` if `other` does not have its list item. */
export function translator(own: Entries, other: Entries, marks: readonly string[]): (key: string) => string | null {
  const [ours, theirs] = [documentsIn(own, marks), documentsIn(other, marks)];
  const documentFor = (key: string): number => {
    if (ours.size <= 1 && theirs.size <= 1) return [...theirs.keys()][0] ?? 0;
    // Documents with the same condition are distinguished by their keys: first the marked one, and then all others.
    const { condition, names } = ours.get(documentOf(key))!;
    const head = [plainKey(key).split('[')[0]!];
    const unmarked = (all: string[]): string => JSON.stringify(all.filter(name => !isEnvironmentKey(marks, name)));
    const tests = [
      () => true,
      (all: string[]) => all.some(name => isEnvironmentKey(head, name)),
      (all: string[]) => unmarked(all) === unmarked(names),
    ];
    for (const test of tests) {
      const [here = [], there = []] = [ours, theirs].map(all =>
        [...all].filter(([, one]) => one.condition === condition && test(one.names)),
      );
      if (here.length === 1 && there.length === 1) return there[0]![0];
    }
    throw new Uncertain();
  };
  const lists = new Map<string, Map<string, string>>();
  return key => {
    const document = documentFor(key);
    let [from, to] = ['', ''];
    for (const part of plainKey(key).split(/(\[\d+\])/)) {
      let translated: string | undefined = part;
      if (/^\[\d+\]$/.test(part) && !isEnvironmentKey(marks, from)) {
        const list = keyIn(documentOf(key), from);
        if (!lists.has(list))
          lists.set(list, matchItems(itemsOf(own, list, marks), itemsOf(other, keyIn(document, to), marks)));
        translated = lists.get(list)!.get(part);
        // An item that is marked as a whole must be neither added nor removed.
        if (translated === undefined && isEnvironmentKey(marks, from + part)) throw new Uncertain();
      }
      if (translated === undefined) return null;
      [from, to] = [from + part, to + translated];
    }
    // The mark names a position that the item has left, so the next promotion would overwrite its value.
    if (!isEnvironmentKey(marks, to)) throw new Uncertain();
    return keyIn(document, to);
  };
}
