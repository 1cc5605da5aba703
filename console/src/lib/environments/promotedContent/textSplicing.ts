// Copies parts of one text into another. All other characters stay as they are.

import { type Node, isCollection, isMap, isPair } from 'yaml';
import { childName, documentOf, documentsOf, keyIn, plainKey, propertiesOf } from '../keyValueParsing';
import { Uncertain } from './keyAlignment';

/** A key with its value, or a list item, by offsets. */
export interface Part {
  key: string;
  start: number;
  /** The end of the key. */
  middle: number;
  end: number;
  parent?: Part;
  children: Part[];
  kind?: 'block map' | 'flow map';
}

export interface Parsed {
  text: string;
  parts: Map<string, Part>;
}

const TOML_LINE =
  /^[ \t]*(?:(\[\[?)([^\]\n]+)\]|([\w."' -]+?)([ \t]*=[ \t]*(?:"(?:[^"\\\n]|\\.)*"|'[^'\n]*'|\[[^[\]]*\]|\{[^{}]*\}|[^\s#]+)))/dgm;

export function parse(type: string, text: string): Parsed {
  const parts = new Map<string, Part>();
  const add = (key: string, [start = 0, middle = 0, end = 0]: number[], parent?: Part): Part => {
    const part = { key, start, middle, end, parent, children: [] };
    parent?.children.push(part);
    parts.set(key, part);
    return part;
  };
  const addLine = (section: string, key: string, range: number[]): void =>
    void add(key, range, parts.get(section) ?? Object.assign(add(section, []), { kind: 'block map' }));
  const addNode = (document: number, name: string, key: Node | null, node: Node | null, parent?: Part): void => {
    const [from, to] = (node ?? key)?.range ?? [0, 0];
    const part = add(
      keyIn(document, name),
      [
        key?.range![0] ?? from,
        key?.range![1] ?? from,
        to - (/\r?\n$/.exec(text.slice(Math.max(0, to - 2), to))?.[0].length ?? 0),
      ],
      parent,
    );
    if (!isCollection(node)) return;
    if (isMap(node)) part.kind = node.flow ? 'flow map' : 'block map';
    node.items.forEach((one, at) =>
      isPair<Node, Node>(one)
        ? addNode(document, childName(name, one.key), one.key, one.value, part)
        : addNode(document, `${name}[${at}]`, null, one as Node, part),
    );
    if (!node.flow) part.end = part.children.at(-1)!.end;
  };
  if (type === 'properties') {
    let at = 0;
    for (const { text: line, key } of propertiesOf(text)) {
      if (key)
        addLine(keyIn(documentOf(key), ''), key, [
          at,
          at + line.indexOf(plainKey(key)) + plainKey(key).length,
          at + line.replace(/\r$/, '').length,
        ]);
      at += line.length + 1;
    }
  } else if (type === 'toml') {
    const [plain, counts] = [(name: string): string => name.replace(/["']|\s/g, ''), new Map<string, number>()];
    let section = '';
    for (const { 1: brackets, 2: head = '', 3: key, indices } of text.matchAll(TOML_LINE)) {
      const count = counts.get(head) ?? 0;
      if (key) addLine(section, childName(section, plain(key)), [indices![3]![0], ...indices![4]!]);
      else section = brackets === '[[' ? `${plain(head)}[${count}]` : plain(head);
      counts.set(head, count + 1);
    }
  } else documentsOf(text).forEach((one, at) => addNode(at, '', null, one.contents));
  return { text, parts };
}

/** Whether a part has a place in the text. The root of properties and a table of TOML only group others. */
export const hasSpan = (part: Part | undefined): part is Part => part?.parent !== undefined;

const lineStart = (text: string, at: number): number => (at > 0 ? text.lastIndexOf('\n', at - 1) + 1 : 0);
const lineEnd = (text: string, at: number): number => at + text.slice(at).search(/\r?\n|$/);
const column = (text: string, at: number): number => at - lineStart(text, at);
const newline = (text: string): string => (text.includes('\r\n') ? '\r\n' : '\n');

/** The text after the key of a part, for a key in the column `indent` of `into`. */
function valueOf({ text }: Parsed, part: Part, indent: number, into: string): string {
  const shift = indent - column(text, part.start);
  return text
    .slice(part.middle, part.end)
    .replace(
      /\r?\n( *)(?=([^\r\n]?))/g,
      (_, spaces: string, next: string) =>
        newline(into) + (spaces || next ? ' '.repeat(Math.max(0, spaces.length + shift)) : ''),
    );
}

/** Gives parts of `base` the values of parts of `other`. */
export function replaced({ text }: Parsed, other: Parsed, pairs: [own: Part, theirs: Part][]): string {
  const backwards = pairs.toSorted(([one], [another]) => another.start - one.start);
  return backwards.reduce(
    (all, [own, theirs]) =>
      all.slice(0, own.middle) + valueOf(other, theirs, column(text, own.start), text) + all.slice(own.end),
    text,
  );
}

/** Removes a part, and the maps that contain nothing else. */
export function removed(base: Parsed, part: Part): string {
  const [{ text }, { children, kind }] = [base, part.parent!];
  if (children.length === 1 && hasSpan(part.parent)) return removed(base, part.parent);
  const [previous, next] = [children[children.indexOf(part) - 1], children[children.indexOf(part) + 1]];
  const before = text.slice(0, lineStart(text, part.start));
  if (kind === 'block map' && text.slice(before.length, part.start).trim() === '')
    return before + text.slice(lineEnd(text, part.end)).replace(/^\r?\n/, '');
  return next
    ? text.slice(0, part.start) + text.slice(next.start)
    : text.slice(0, previous?.end ?? part.start) + text.slice(part.end);
}

/** Adds a part of `other` as `key`, before the same neighbor, and with the maps that `base` does not have. */
export function inserted({ text, parts }: Parsed, other: Parsed, part: Part, key: string): string {
  const indexes = key.match(/\[\d+\]/g) ?? [];
  const renumbered = (name: string): string =>
    name
      .split(/(\[\d+\])/)
      .map((one, at) => (at % 2 ? (indexes[(at - 1) / 2] ?? one) : one))
      .join('');
  const own = (one: Part): Part | undefined => parts.get(keyIn(documentOf(key), renumbered(plainKey(one.key))));
  const chain = [part];
  while (hasSpan(chain[0]!.parent) && !own(chain[0]!.parent)) chain.unshift(chain[0]!.parent);
  const [siblings, parent] = [chain[0]!.parent!.children, own(chain[0]!.parent!)];
  const last = parent?.children.at(-1);
  if (!parent?.kind || !last) throw new Uncertain();
  const next = siblings
    .slice(siblings.indexOf(chain[0]!) + 1)
    .map(own)
    .find(one => one?.parent === parent);
  const [isFlow, indent] = [parent.kind === 'flow map', column(text, last.start)];
  const names = chain
    .map(one => other.text.slice(one.start, one.middle))
    .map(name => (name === plainKey(part.key) ? plainKey(key) : name));
  const breakAt = (depth: number): string => newline(text) + ' '.repeat(indent + 2 * depth);
  const innermost = names.pop()! + valueOf(other, part, indent + 2 * names.length, text);
  const added = names.reduceRight(
    (inner, name, depth) => (isFlow ? `${name}: {${inner}}` : `${name}:${breakAt(depth + 1)}${inner}`),
    innermost,
  );
  const separator = !isFlow
    ? breakAt(0)
    : text.slice(parent.middle, parent.end).includes('\n')
      ? `,${breakAt(0)}`
      : ', ';
  const at = next?.start ?? (isFlow ? last.end : lineEnd(text, last.end));
  return text.slice(0, at) + (next ? added + separator : separator + added) + text.slice(at);
}
