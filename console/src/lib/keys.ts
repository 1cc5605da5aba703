// Texts of configs as keys with values, so that two environments are compared by what applications read.

import { parse as parseToml } from 'smol-toml';
import { type Document, parseAllDocuments } from 'yaml';

/** Larger texts are compared as a whole. */
const CHARACTERS_MAX = 200_000;

/** A value by its key, such as `spring.datasource.url` or `rules[0].path`. In a second document of YAML: `db.url (2)`. */
export type Keys = Map<string, string>;

/** A key without the number of its document. */
export const plainKey = (key: string): string => key.replace(/ \(\d+\)$/, '');

const BY_ENDING: Partial<Record<string, string>> = { yaml: 'yaml', yml: 'yaml', json: 'json', toml: 'toml', properties: 'properties', xml: 'xml' };

/** Most SDKs publish without a type. The file extension then determines it. */
export const formatOf = (type: string | null, dataId: string): string => (type && type !== 'text' && type !== 'unset' ? type : (BY_ENDING[dataId.split('.').at(-1)!.toLowerCase()] ?? 'text'));

export interface Entry {
  value: string;
  /** Number of its document, from 0. */
  document: number;
  /** The path within the document. */
  path: (string | number)[];
}

const shown = (value: unknown): string =>
  typeof value === 'string' ? value : value instanceof Date ? value.toISOString() : typeof value === 'bigint' || typeof value === 'number' ? String(value) : JSON.stringify(value);

function flatten(value: unknown, name: string, entry: Omit<Entry, 'value'>, into: Map<string, Entry>): void {
  const isList = Array.isArray(value);
  if (value === null || typeof value !== 'object' || value instanceof Date || Object.keys(value).length === 0) {
    into.set(entry.document > 0 ? `${name} (${entry.document + 1})` : name, { ...entry, value: shown(value) });
    return;
  }
  for (const [part, inner] of Object.entries(value)) {
    flatten(inner, isList ? `${name}[${part}]` : name ? `${name}.${part}` : part, { ...entry, path: [...entry.path, isList ? Number(part) : part] }, into);
  }
}

/** JSON uses this parser too, which preserves large numbers and reports value positions. */
export const documentsOf = (text: string): Document[] => [...parseAllDocuments(text, { logLevel: 'silent', uniqueKeys: false, prettyErrors: false, intAsBigInt: true })];

/** A line of properties with those that continue it. Comments and empty lines have no key. */
export interface Property {
  text: string;
  key?: string;
  /** The text before the value. */
  head?: string;
}

const HEAD = /^[ \t]*((?:\\.|[^\s\\:=])+)[ \t]*[=:]?[ \t]*/;

export function propertiesOf(text: string): Property[] {
  const all: Property[] = [];
  let goesOn = false;
  for (const line of text.split('\n')) {
    const [head, key] = goesOn || /^\s*[#!]/.test(line) ? [] : (HEAD.exec(line) ?? []);
    if (goesOn) all.at(-1)!.text += `\n${line}`;
    else all.push({ text: line, key, head });
    goesOn = all.at(-1)!.key !== undefined && /(?<!\\)(\\\\)*\\\r?$/.test(line);
  }
  return all;
}

/** `null`: the text has no keys, or cannot be read. */
export function entriesOf(type: string, text: string): Map<string, Entry> | null {
  if (text.length > CHARACTERS_MAX) return null;
  const entries = new Map<string, Entry>();
  try {
    if (type === 'properties') {
      for (const { text: line, key, head = '' } of propertiesOf(text)) {
        if (key !== undefined) entries.set(key, { value: line.slice(head.length).replace(/\\\r?\n[ \t]*|\r$/g, ''), document: 0, path: [key] });
      }
    } else if (type === 'toml') flatten(parseToml(text), '', { document: 0, path: [] }, entries);
    else if (type === 'yaml' || type === 'json') {
      const documents = documentsOf(text);
      if (documents.length === 0 || documents.some(one => one.errors.length > 0)) return null;
      documents.forEach((one, document) => {
        const value: unknown = one.toJS({ maxAliasCount: 100 });
        if (value !== null) flatten(value, '', { document, path: [] }, entries);
      });
    } else return null;
    return entries.has('') ? null : entries;
  } catch {
    return null;
  }
}

/** `null`: the text has no keys, or cannot be read. */
export function keysOf(type: string, text: string): Keys | null {
  const entries = entriesOf(type, text);
  return entries && new Map([...entries].map(([key, { value }]) => [key, value]));
}

/** Keys whose values are not the same in all texts, in the order of the texts. Texts that do not exist are left out. */
export function differingKeys(all: (Keys | null)[]): string[] {
  const there = all.filter(one => one !== null);
  const names = new Set(there.flatMap(one => [...one.keys()]));
  return [...names].filter(name => there.some(one => one.get(name) !== there[0]!.get(name)));
}
