// Parses command palette input: an optional action verb and a search text.

import type { Namespace } from '../../api/configTypes';
import { matches } from '../access/permissions';

export type Verb = 'back' | 'out' | null;

/** Words that begin an action, in both languages. A text that begins like one is searched as it is, too. */
const VERBS: [RegExp, Exclude<Verb, null>][] = [
  [/^(?:roll ?back|undo|revert|回滚|撤销)(?:\s+|(?<=[回滚撤销]))/iu, 'back'],
  [/^(?:take ?offline|offline|take ?out|drain|摘除|下线)(?:\s+|(?<=[摘除下线]))/iu, 'out'],
];

export function parseQuery(typed: string): { verb: Verb; text: string } {
  const text = typed.trim();
  for (const [pattern, verb] of VERBS) {
    const found = pattern.exec(typed.trimStart());
    if (found) return { verb, text: typed.trimStart().slice(found[0].length).trim() };
  }
  return { verb: null, text };
}

const wordsIn = (text: string): string[] => text.toLowerCase().split(/\s+/).filter(Boolean);

/** Whether each word of the text is a part of one of the names. `*` represents any text. */
export const hasWords = (text: string, names: string[]): boolean =>
  wordsIn(text).every(word => names.some(name => matches(`*${word}*`, name.toLowerCase())));

/** Whether each word is a prefix of one of these words. Chinese has no spaces, so it matches at any position. */
export const beginsWords = (text: string, known: string): boolean =>
  wordsIn(text).every(word =>
    wordsIn(known).some(one => (/\p{Script=Han}/u.test(word) ? one.includes(word) : one.startsWith(word))),
  );

/** A search of the server: a part of a name, in one namespace or in all. */
export type Interpretation = { name: string; namespaceId?: string };

/** A word may begin the names of many namespaces, such as `prod-eu` and `prod-us`. Each costs a search. */
const PLACES_MAX = 3;

/**
 * The searches that find what several words may mean, the likeliest first: a name and its namespace, parts of a name in
 * their order, or a name with anything else, such as its group.
 */
export function interpretationsOf(
  text: string,
  namespaces: Pick<Namespace, 'namespace' | 'namespaceShowName'>[],
): Interpretation[] {
  const words = wordsIn(text);
  if (words.length < 2) return [{ name: text }];
  const placed = namespaces.flatMap(({ namespace, namespaceShowName }) => {
    const rest = words.filter(word => !beginsWords(word, `${namespace} ${namespaceShowName}`));
    return rest.length > 0 && rest.length < words.length ? [{ name: rest.join('*'), namespaceId: namespace }] : [];
  });
  const longest = [...new Set(words)].sort((one, other) => other.length - one.length).slice(0, 2);
  return [...placed.slice(0, PLACES_MAX), { name: words.join('*') }, ...longest.map(name => ({ name }))];
}

/** An address or the beginning of one. */
export const isLikeAddress = (text: string): boolean =>
  /^\d{1,3}(\.\d{0,3}){1,3}(:\d*)?$/.test(text) || /^[\da-f]*:[\da-f:]+$/i.test(text);

/** The best names for a text first: the same one, then those that begin with it. Others stay in their order. */
export function bestMatches<One>(all: One[], nameOf: (one: One) => string, text: string): One[] {
  const wanted = text.toLowerCase();
  const rank = (one: One): number => {
    const name = nameOf(one).toLowerCase();
    return name === wanted ? 0 : name.replace(/\.[^.]*$/, '') === wanted ? 1 : name.startsWith(wanted) ? 2 : 3;
  };
  return all
    .map(one => ({ one, rank: rank(one) }))
    .sort((one, other) => one.rank - other.rank)
    .map(({ one }) => one);
}
