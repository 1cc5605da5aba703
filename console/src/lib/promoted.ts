// The content of a promoted config: that of the source, except for environment-specific keys.

import { type Document, type Node, isCollection, isScalar } from 'yaml';
import { type Entry, documentsOf, entriesOf, formatOf, keysOf, plainKey, propertiesOf } from './keys';

export interface Text {
  dataId: string;
  type: string | null;
  content: string;
}

export interface Promoted {
  /** `null`: the keys cannot keep their values, for example because a text cannot be read. */
  text: string | null;
  /** Keys that stay as they are in the target, or stay missing there. If `text` is null, those that would not. */
  kept: string[];
  /** Environment-specific keys that get the value of the source because the config is new. */
  copied: string[];
}

interface Side {
  text: string;
  entries: Map<string, Entry>;
}

export function promotedContent(source: Text, target: Text | null, mayDiffer: readonly string[]): Promoted {
  const whole = { text: source.content, kept: [], copied: [] };
  if (mayDiffer.length === 0 || source.content === target?.content) return whole;
  const type = formatOf(source.type, source.dataId);
  const isMeant = (key: string): boolean => mayDiffer.includes(plainKey(key));
  const ofSource = entriesOf(type, source.content);
  if (!target) return { ...whole, copied: [...(ofSource?.keys() ?? [])].filter(isMeant) };
  const targetType = formatOf(target.type, target.dataId);
  const ofTarget = entriesOf(targetType, target.content);
  if (!ofSource || !ofTarget) {
    // A text that cannot be read has a key only if it has each word of it.
    const kept = mayDiffer.filter(key => ofTarget?.has(key) ?? key.split(/\.|\[\d+\]/).every(word => target.content.includes(word)));
    return kept.length > 0 ? { text: null, kept, copied: [] } : whole;
  }
  const keys = [...new Set([...ofSource.keys(), ...ofTarget.keys()])];
  const kept = keys.filter(key => isMeant(key) && ofSource.get(key)?.value !== ofTarget.get(key)?.value);
  if (kept.length === 0) return whole;
  const [from, to] = [{ text: source.content, entries: ofSource }, { text: target.content, entries: ofTarget }];
  const isKept = new Set(kept);
  const others = keys.filter(key => !isKept.has(key));
  // The first strategy preserves the target's comments, the second the source's layout. The third reserializes the content.
  const ways = type === targetType ? [() => patched(type, to, from, others), () => patched(type, from, to, kept), () => rebuilt(type, from, to, kept)] : [];
  const wanted = keys.flatMap(key => ((isKept.has(key) ? ofTarget : ofSource).has(key) ? [key] : []));
  for (const way of ways) {
    const text = way();
    // Values of several lines and anchors depend on their place: whatever comes out must be what was meant.
    const made = text === null ? null : keysOf(type, text);
    if (made?.size === wanted.length && wanted.every(key => made.get(key) === (isKept.has(key) ? ofTarget : ofSource).get(key)!.value)) return { text, kept, copied: [] };
  }
  return { text: null, kept, copied: [] };
}

/** The text of `base` with the values that `other` has for some keys. All else stays as it is. */
function patched(type: string, base: Side, other: Side, keys: string[]): string | null {
  if (type === 'properties') return patchedProperties(base.text, other.text, keys);
  const [here, there] = [placesIn(type, base), placesIn(type, other)];
  const changes = new Map<number, { to: number; text: string }>();
  for (const key of keys) {
    const [place, value] = [here(key), there(key)];
    if (place && value) changes.set(place[0], { to: place[1], text: other.text.slice(...value) });
  }
  return [...changes].sort(([one], [another]) => another - one).reduce((all, [from, { to, text }]) => all.slice(0, from) + text + all.slice(to), base.text);
}

function patchedProperties(base: string, other: string, keys: string[]): string {
  const end = base.includes('\r\n') ? '\r' : '';
  const given = new Map(propertiesOf(other).map(one => [one.key, { ...one, text: one.text.replace(/\r$/, '') }]));
  const [wanted, lines] = [new Set(keys), propertiesOf(base)];
  const changed = lines.flatMap(({ text, key, head }) => {
    if (key === undefined || !wanted.has(key)) return [text];
    const one = given.get(key);
    if (!one) return [];
    return [(head === key ? one.text : head + one.text.slice(one.head!.length)) + (text.endsWith('\r') ? '\r' : '')];
  });
  const known = new Set(lines.map(one => one.key));
  const added = keys.flatMap(key => (given.has(key) && !known.has(key) ? [given.get(key)!.text + end] : []));
  if (added.length === 0) return changed.join('\n');
  return [...(changed.at(-1) === '' ? changed.slice(0, -1) : changed), ...added, ''].join('\n');
}

const TOML_LINE = /^[ \t]*(?:(\[\[?)([^\]\n]+)\]|([\w."' -]+?)[ \t]*=[ \t]*("(?:[^"\\\n]|\\.)*"|'[^'\n]*'|[^\s#]+))/dgm;

/** The position of the value of a key, if it is a scalar. */
function placesIn(type: string, { text, entries }: Side): (key: string) => [number, number] | undefined {
  if (type === 'toml') {
    const plain = (name: string): string => name.replace(/["']|\s/g, '');
    const [places, counts] = [new Map<string, [number, number]>(), new Map<string, number>()];
    let section = '';
    for (const { 1: brackets, 2: head = '', 3: key, indices } of text.matchAll(TOML_LINE)) {
      const count = counts.get(head) ?? 0;
      if (key) places.set(section + plain(key), indices![4]!);
      else section = brackets === '[[' ? `${plain(head)}[${count}].` : `${plain(head)}.`;
      counts.set(head, count + 1);
    }
    return key => places.get(key);
  }
  const documents = documentsOf(text);
  return key => {
    const node = nodeOf(documents, entries.get(key));
    return isScalar(node) && node.range ? [node.range[0], node.range[1]] : undefined;
  };
}

const nodeOf = (documents: Document[], entry: Entry | undefined): Node | undefined => entry && (documents[entry.document]?.getIn(entry.path, true) as Node | undefined);

/** Like `patched`, but also handles added and removed keys. */
function rebuilt(type: string, base: Side, other: Side, keys: string[]): string | null {
  // Numbers of JSON pass through those of JavaScript below.
  if (type !== 'yaml' && (type !== 'json' || /[:,[]\s*-?[\d.]{16}/.test(base.text + other.text))) return null;
  const [documents, givers] = [documentsOf(base.text), documentsOf(other.text)];
  try {
    for (const key of keys.filter(one => other.entries.has(one))) {
      const { document, path } = base.entries.get(key) ?? other.entries.get(key)!;
      documents[document]?.setIn(path, nodeOf(givers, other.entries.get(key)));
    }
    // Iterate backwards, because removing a list item shifts the later ones.
    for (const key of keys.filter(one => !other.entries.has(one)).reverse()) {
      const { document, path } = base.entries.get(key)!;
      const isEmpty = (node: unknown): boolean => isCollection(node) && node.items.length === 0;
      for (let way = path; way.length > 0 && (way === path || isEmpty(documents[document]!.getIn(way))); way = way.slice(0, -1)) documents[document]!.deleteIn(way);
    }
    if (type === 'yaml') return documents.map(one => one.toString({ lineWidth: 0 })).join('');
    const indent = /^[ \t]+/m.exec(base.text)?.[0];
    return JSON.stringify(documents[0]!.toJS(), (_, value: unknown) => (typeof value === 'bigint' ? Number(value) : value), indent) + /\s*$/.exec(base.text)![0];
  } catch {
    // A key is a value in one text, and has additional keys in the other.
    return null;
  }
}
