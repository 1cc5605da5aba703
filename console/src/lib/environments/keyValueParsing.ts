// Texts of configs as keys with values, so that the comparison can show the values side by side.

import { parse as parseToml } from 'smol-toml';
import { type Document, isAlias, isMap, isScalar, isSeq, parseAllDocuments } from 'yaml';

/** Larger texts are compared as a whole. */
const CHARACTERS_MAX = 200_000;

/** A value by its key, such as `spring.datasource.url` or `rules[0].path`. In a second document of YAML: `db.url (2)`. */
export type Keys = Map<string, string>;

/** A key without the number of its document. */
export const plainKey = (key: string): string => key.replace(/ \(\d+\)$/, '');

const BY_ENDING: Partial<Record<string, string>> = {
  yaml: 'yaml',
  yml: 'yaml',
  json: 'json',
  toml: 'toml',
  properties: 'properties',
  xml: 'xml',
};

/** Most SDKs publish without a type. The file extension then determines it. */
export const formatOf = (type: string | null, dataId: string): string =>
  type && type !== 'text' && type !== 'unset' ? type : (BY_ENDING[dataId.split('.').at(-1)!.toLowerCase()] ?? 'text');

type AddKey = (name: string, value: string) => void;

/** The key for a name in a document, counted from 0. */
const keyIn = (document: number, name: string): string => (document > 0 ? `${name} (${document + 1})` : name);

const shown = (value: unknown): string =>
  typeof value === 'string'
    ? value
    : value instanceof Date
      ? value.toISOString()
      : typeof value === 'bigint' || typeof value === 'number'
        ? String(value)
        : JSON.stringify(value);

function flattenToml(value: unknown, name: string, add: AddKey): void {
  if (value === null || typeof value !== 'object' || value instanceof Date || Object.keys(value).length === 0) {
    add(name, shown(value));
    return;
  }
  for (const [part, inner] of Object.entries(value))
    flattenToml(inner, Array.isArray(value) ? `${name}[${part}]` : childName(name, part), add);
}

const childName = (name: string, key: unknown): string =>
  (name ? `${name}.` : '') + String(isScalar(key) ? key.value : key);

/** Aliases can multiply a small text. */
const NODES_MAX = 200_000;

function flattenYaml(text: string, document: Document, add: AddKey): void {
  let count = 0;
  const resolved = (node: unknown): unknown => {
    count += isAlias(node) ? 100 : 1;
    const found = isAlias(node) ? node.resolve(document) : node;
    if (count > NODES_MAX || found === undefined) throw new Error('invalid aliases');
    return found;
  };
  const childrenOf = (node: unknown): [unknown, unknown][] => {
    if (isSeq(node)) return node.items.toReversed().flatMap(one => childrenOf(resolved(one)));
    const pairs = isMap(node)
      ? node.items.map(({ key, value }): [unknown, unknown] => [isScalar(key) ? key.value : key, value])
      : [];
    return [
      ...new Map([
        ...pairs.flatMap(([key, value]) => (key === '<<' ? childrenOf(resolved(value)) : [])),
        ...pairs.filter(([key]) => key !== '<<'),
      ]),
    ];
  };
  const walk = (node: unknown, name: string): void => {
    if (isMap(node) && node.items.length > 0)
      for (const [key, value] of childrenOf(node)) walk(resolved(value), childName(name, key));
    else if (isSeq(node) && node.items.length > 0)
      node.items.forEach((one, at) => walk(resolved(one), `${name}[${at}]`));
    else if (isScalar(node)) {
      const raw = text.slice(node.range![0], node.range![1]);
      // This parser ends a block with a line break even if the text has none. SnakeYAML does not.
      const value =
        /^[|>]/.test(raw) && !/\n *$/.test(raw) ? String(node.source).replace(/\n$/, '') : String(node.source);
      if (name || raw) add(name, value);
    } else if (name) {
      add(name, isMap(node) ? '{}' : isSeq(node) ? '[]' : '');
    }
  };
  walk(document.contents, '');
}

/** JSON uses this parser too, because it reports positions. It converts no scalar. */
const documentsOf = (text: string): Document[] => [
  ...parseAllDocuments(text, { logLevel: 'silent', uniqueKeys: false, prettyErrors: false, schema: 'failsafe' }),
];

/** A line of properties with those that continue it. Comments and empty lines have no key. */
interface Property {
  text: string;
  key?: string;
  /** The text before the value. */
  head?: string;
}

const CONTROLS: Partial<Record<string, string>> = { t: '\t', n: '\n', r: '\r', f: '\f' };

/** A key or a value of properties as applications read it. */
export const unescapeProperty = (text: string): string =>
  text.replace(/\\(?:u([\da-fA-F]{4})|\r?\n[ \t]*|(.))/g, (_, code?: string, char: string = '') =>
    code ? String.fromCharCode(parseInt(code, 16)) : (CONTROLS[char] ?? char),
  );

const HEAD = /^[ \t]*((?:\\.|[^\s\\:=])+)[ \t]*[=:]?[ \t]*/;

function propertiesOf(text: string): Property[] {
  const all: Property[] = [];
  let [goesOn, document] = [false, 0];
  for (const line of text.split('\n')) {
    const [head, key] = goesOn || /^\s*[#!]/.test(line) ? [] : (HEAD.exec(line) ?? []);
    // Spring Boot's separator of documents.
    if (!goesOn && /^[#!]---\s*$/.test(line)) document += 1;
    if (goesOn) all.at(-1)!.text += `\n${line}`;
    else all.push({ text: line, key: key && keyIn(document, key), head });
    goesOn = all.at(-1)!.key !== undefined && /(?<!\\)(\\\\)*\\\r?$/.test(line);
  }
  return all;
}

/** `null`: the text has no keys, or cannot be read. */
export function keysOf(type: string, text: string): Keys | null {
  // For Java, but not for these parsers, a carriage return alone ends a line.
  if (text.length > CHARACTERS_MAX || /\r[^\n]/.test(text)) return null;
  const entries: Keys = new Map();
  const add: AddKey = (key, value) => {
    // `"a.b"` and `a: {b}` have the same key.
    if (entries.has(key)) throw new Error('ambiguous key');
    entries.set(key, value);
  };
  try {
    if (type === 'properties') {
      for (const { text: line, key, head = '' } of propertiesOf(text)) {
        const source = line.slice(head.length).replace(/\r$/gm, '');
        if (key !== undefined) entries.set(key, source.replace(/\\\n[ \t]*/g, ''));
      }
    } else if (type === 'toml') flattenToml(parseToml(text, { integersAsBigInt: true }), '', add);
    else if (type === 'yaml' || type === 'json') {
      const documents = documentsOf(text);
      if (documents.length === 0 || documents.some(one => one.errors.length > 0)) return null;
      documents.forEach((one, at) => flattenYaml(text, one, (name, value) => add(keyIn(at, name), value)));
    } else return null;
    return entries.has('') ? null : entries;
  } catch {
    return null;
  }
}

/** Keys whose values are not the same in all texts, in the order of the texts. Texts that do not exist are left out. */
export function differingKeys(all: (Keys | null)[]): string[] {
  const there = all.filter(one => one !== null);
  const names = new Set(there.flatMap(one => [...one.keys()]));
  return [...names].filter(name => there.some(one => one.get(name) !== there[0]!.get(name)));
}
