// Replaces a password with a reference that has the escape of the config's format, so that any later value arrives intact.

import { unescapeProperty } from '../environments/keyValueParsing';
import type { Password } from './convertiblePasswords';
import { withMasks } from './passwordMasking';
import { quotableStrings } from './quotableStrings';
import { referenceTo, referencedNames } from './references';

export interface Conversion {
  /** The value of the secret. */
  value: string;
  /** False if the place of the password allows no escape. A later value may then break the syntax. */
  isEscaped: boolean;
  /** The content with a reference to this secret. */
  contentWith: (secret: string) => string;
}

/** Private-use characters that mark the places of the escaped and the unescaped reference. */
const ESCAPED = '\uF8F0';
const UNESCAPED = '\uF8F1';

const FORMATS = ['json', 'yaml', 'toml', 'xml', 'properties'] as const;

/** As in the server, the extension of the Data ID decides if the type does not. */
function formatOf(type: string, dataId: string): (typeof FORMATS)[number] | undefined {
  const extension = dataId.split('.').at(-1)!.toLowerCase().replace(/^yml$/, 'yaml');
  const name = type === 'text' || type === '' ? extension : type;
  return FORMATS.find(format => format === name);
}

/** Applications read the same values from the converted content as before. */
export function conversionOf(content: string, type: string, dataId: string, password: Password): Conversion {
  const format = formatOf(type, dataId);
  const verbatim = {
    value: password.value,
    // Plain text needs no escape.
    isEscaped: format === undefined,
    contentWith: (secret: string) => withMasks(content, password.spans, referenceTo(secret)),
  };
  if (format === undefined || content.includes(ESCAPED) || content.includes(UNESCAPED)) return verbatim;

  if (format === 'properties') {
    return markedConversion(withMasks(content, password.spans, ESCAPED), unescapeProperty(password.value), format);
  }
  return (format === 'xml' ? inXml(content, password) : inQuotes(content, format, password)) ?? verbatim;
}

const markedConversion = (marked: string, value: string, escape: string): Conversion => ({
  value,
  isEscaped: !marked.includes(UNESCAPED),
  contentWith: secret =>
    marked.split(ESCAPED).join(referenceTo(secret, escape)).split(UNESCAPED).join(referenceTo(secret)),
});

const ENTITIES: Partial<Record<string, string>> = { amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" };
/** Text that a parser reads in the same way in an element and in an attribute. */
const XML_TEXT = /^([^&\r\n\t]|&(amp|lt|gt|quot|apos|#\d{1,5}|#x[\da-fA-F]{1,5});)*$/;
const CDATA = /<!\[CDATA\[[^]*?\]\]>/g;

const unescapeXml = (text: string): string =>
  text.replace(/&#?(\w+);/g, (_, name: string) => ENTITIES[name] ?? String.fromCodePoint(Number(`0${name}`)));

function inXml(content: string, { value, spans }: Password): Conversion | null {
  const values = new Set<string>();
  const marked = withMasks(content, spans, ESCAPED);
  const outsideCdata = marked.replace(CDATA, '');
  if (outsideCdata.includes(ESCAPED)) {
    if (!XML_TEXT.test(value)) return null;
    values.add(unescapeXml(value));
  }

  // Escapes have no effect in a CDATA section, so it is interrupted for the reference.
  const converted = marked.replace(CDATA, section => {
    if (!section.includes(ESCAPED)) return section;
    values.add(value);
    return section.replaceAll(ESCAPED, `]]>${ESCAPED}<![CDATA[`).replaceAll('<![CDATA[]]>', '');
  });
  return values.size === 1 ? markedConversion(converted, [...values][0]!, 'xml') : null;
}

/** Puts each string with the password into double quotes. */
function inQuotes(content: string, format: 'json' | 'toml' | 'yaml', password: Password): Conversion | null {
  const marked = withMasks(content, password.spans, UNESCAPED);
  const originals = quotableStrings(content, format);
  const strings = quotableStrings(marked, format);
  if (strings.length !== originals.length) return null;

  const values = new Set<string>();
  let converted = marked;
  for (const [position, { from, to, value }] of [...strings.entries()].reverse()) {
    const source = marked.slice(from, to);
    if (!source.includes(UNESCAPED)) continue;

    const original = originals[position]!.value;
    if (value === null || original === null) return null;
    const replaced = replacedText(original, value);
    const quoted = doubleQuoted(source, value);
    if (replaced === null || quoted === null) return null;

    values.add(replaced);
    converted = converted.slice(0, from) + quoted.replaceAll(UNESCAPED, ESCAPED) + converted.slice(to);
  }

  // The password is also a number, or a part of a comment.
  if (converted.includes(UNESCAPED)) values.add(password.value);
  return values.size === 1 ? markedConversion(converted, [...values][0]!, 'json') : null;
}

/** The text of `original` that each mark in `marked` has replaced; `null` if they differ in more than that. */
function replacedText(original: string, marked: string): string | null {
  const parts = marked.split(UNESCAPED);
  const length = (original.length - parts.join('').length) / (parts.length - 1);
  const start = parts[0]!.length;
  const text = original.slice(start, start + length);
  return text !== '' && parts.join(text) === original ? text : null;
}

/** `null` if quoting would harm something else: another reference, or the layout or the comment of a YAML block. */
function doubleQuoted(source: string, value: string): string | null {
  if (source.startsWith('"')) return source;
  if (referencedNames(source).length > 0) return null;

  const isBlock = /^[|>]/.test(source);
  if (isBlock && (value.trim() !== UNESCAPED || source.includes('#'))) return null;
  return JSON.stringify(value);
}
