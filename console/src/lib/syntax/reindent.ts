// Formats JSON and YAML by changing only the whitespace between their tokens. A parsed value would lose leading zeros,
// digits of long numbers, and the order of keys.

import { CST, LineCounter, Parser } from 'yaml';

const INDENT = 2;

/** `text` must be valid, and have no comments. */
export function reindentJson(text: string): string {
  let depth = 0;
  const newline = (change: number): string => `\n${' '.repeat(INDENT * (depth += change))}`;
  const tokens = /"[^"\\]*(?:\\.[^"\\]*)*"|[{[]\s*[}\]]|[{}[\],:]|\s+/g;
  const formatted = text.replace(tokens, token => {
    if (token === '{' || token === '[') return token + newline(1);
    if (token === '}' || token === ']') return newline(-1) + token;
    if (token === ',') return token + newline(0);
    return token === ':' ? ': ' : token.startsWith('"') ? token : token.replace(/\s/g, '');
  });
  return `${formatted}\n`;
}

export function reindentYaml(text: string): string {
  const counter = new LineCounter();
  const tokens = [...new Parser(counter.addNewLine).parse(text)];
  /** For each line that starts items: its new indentation, and how far its last item moves. */
  const items = new Map<number, { indent: number; shift: number }>();
  /** The lines that belong to a scalar or a flow collection. */
  const continued = new Set<number>();
  const walk = (token: CST.Token | null | undefined, indent: number): void => {
    if (!token) return;
    if (token.type !== 'block-map' && token.type !== 'block-seq') {
      const source =
        'source' in token && token.type !== 'block-scalar' ? token.source : CST.stringify(token).replace(/\n$/, '');
      const { line } = counter.linePos(token.offset);
      for (let more = source.split('\n').length - 1; more > 0; more -= 1) continued.add(line + more);
      return;
    }
    for (const { start, key, sep = [], value } of token.items) {
      const first = [...start, key, ...sep].find(one => one && !['space', 'newline', 'comment'].includes(one.type));
      if (!first) continue;
      const { line, col } = counter.linePos(first.offset);
      items.set(line, { indent: items.get(line)?.indent ?? indent, shift: indent - (col - 1) });
      [...start, ...sep].forEach((one, at, all) => {
        if (one.type === 'space' && all[at - 1]?.type.endsWith('-ind')) one.source = ' ';
      });
      for (const inner of [key, value]) walk(inner, indent + INDENT);
    }
  };
  for (const token of tokens) if (token.type === 'document') walk(token.value, 0);
  const [starts, lines] = [
    [...items],
    tokens
      .map(token => CST.stringify(token))
      .join('')
      .replace(/\n$/, '')
      .split('\n'),
  ];
  let [shift, next] = [0, 0];
  const moved = lines.map((line, at) => {
    const [item, old, isInside] = [items.get(at + 1), line.search(/[^ ]|$/), continued.has(at + 1)];
    if (item) [shift, next] = [item.shift, next + 1];
    const isComment = !isInside && line[old] === '#';
    const indent =
      item?.indent ?? (old === 0 ? 0 : isComment ? (starts[next]?.[1].indent ?? 0) : Math.max(0, old + shift));
    const result = ' '.repeat(indent) + line.slice(old);
    return isInside || continued.has(at + 2) ? result : result.replace(/(?<! ) +$/, '');
  });
  // A final line break would become a part of a block scalar.
  return moved.join('\n') + (text.endsWith('\n') || !continued.has(lines.length) ? '\n' : '');
}
