// Finds the values of keys that hold passwords, in texts of any format.
//
// This is not a parser: content may be invalid, truncated, of the wrong type, or embed another format. The scanner finds words
// such as "password" and infers the end of the value from the context, masking too much if in doubt. It runs in linear time.

import { HINT, holdsSecrets, isSecret, isSecretKey } from './passwordKeyNames';

/** A half-open character range. */
export interface Span {
  from: number;
  to: number;
}

const KEY_BEFORE = /(?<=([\w.[\]\u4e00-\u9fff-]*))/y;
const KEY_AFTER = /[\w.[\]\u4e00-\u9fff-]*/y;
/** The first word of a name such as `API key`. */
const WORD_BEFORE = /(?<=([A-Za-z]{1,20}) )/y;
/** The end of a key and the separator before its value. */
const SEPARATOR = /(?:(?: [\w ]{1,30})?(\\*["'])\s*|[`*]{0,3}[ \t]*)(=>|:=|[:=：])[ \t]*/y;
/** The key begins its line, also in a comment or after `export`. */
const BEGINS_LINE = /(?<=^\uFEFF?([ \t#!;*>/-]*)(?:(?:export|set|ENV|ARG) +)?[^\s=:"'{,?&;<(]*["']?)/my;
/** From an option such as `--token` to the next item of a list of JSON or YAML, unless that is an option too. */
const TO_ARGUMENT = /(?:\\{0,3}["'],\s*|["']?\r?\n[ \t]*- +)(?!\s|\\{0,3}["']?-)/y;
const IS_NAME = /(?<=\b(?:name|key)\\*["']?\s*[:=>]\s*\\*["']?)/iy;
const IN_TAG = /(?<=<([\w:.-]+)(\s[^<>]{0,300}))/y;
/** From a name to the key `value` of the same entry. */
const TO_VALUE =
  /(?:(?!\b(?:name|key)\\*["']?\s*[:=]|<[\w-]*name>|\n\s*(?:- |\[))[^{}]){0,200}?\b(?=value\\*["']?\s*[:=>])/iy;
const FROM_VALUE = /(?<=\b(value\\*["']?\s*[:=](?:(?!\n\s*(?:- |\[))[^{}]){0,200}?))/iy;

/** The rest of an object of JSON on both sides, up to a brace that is no part of a text such as `{token}`. */
const OBJECT_BEFORE = /(?<=((?:(?!\{\s*")[^]){0,600}))/y;
const OBJECT_AFTER = /(?:(?!\}\s*(?:[,}\]]|$)|\{\s*")[^]){0,600}/y;

/** The closing quote of the string that contains a value. */
const CLOSING = String.raw`\\?["'](?=[\s,;)}\]>/]|$)`;
const endAt = (signs: string): RegExp => new RegExp(`${signs}|[\r\n]|${CLOSING}`, 'g');
const END = {
  ofQuery: endAt(String.raw`[&\s]|</|\]\]>`),
  ofProperty: endAt(String.raw`;|</|\]\]>`),
  ofWord: endAt(String.raw`\s|</|\]\]>`),
  ofSentence: endAt('</'),
  ofItem: /[,}\]\r\n]/g,
  ofPlaceholder: /[}\r\n]/g,
  ofYaml: /[ \t]#|[\r\n]/g,
  ofLine: /[\r\n]/g,
};

/** The key of a nested line of YAML, and of a line in a section of TOML or INI. */
const YAML_KEY = /("[^"\n]*"|'[^'\n]*'|[^\s"'{[#][^\n:]*):(?:[ \t]+|$)/my;
const SECTION_KEY = /[ \t]*([^\s=:#;[][^\n=:]*)[=:][ \t]*/y;
const BARE = /(?:[^\s,{}[\]:=]|[:=](?![\s"'[{])|[ \t]+(?=[^\s,{}[\]:=#]))+/y;
const MARKUP = /<!\[CDATA\[|<!--|<(\/?)([\w:.-]+)[^<>]*>/g;

/** The key that a plain `key` is nested in is looked for so many characters before it. */
const PARENT_MAX = 1_000;

export class Scan {
  private readonly spans: Span[] = [];
  /** Keys before this offset are inside a masked value. */
  private maskedTo = 0;
  /** Up to here, all that is nested in a key has been read. */
  private nestedTo = 0;
  /** `ofObject` has masked values up to this offset. */
  private fieldsTo = 0;
  /** The cached result of `next` for each search string. */
  private readonly found = new Map<string, Span>();
  /** Anchors of YAML that a password refers to. */
  private readonly aliases = new Set<string>();

  constructor(
    private readonly text: string,
    private readonly type: string,
  ) {}

  /** The values, in no order. They may overlap. */
  all(): Span[] {
    for (let at = 0; ;) {
      const hint = this.search(HINT, at);
      if (hint === this.text.length) break;
      const [start, end] = [hint - this.match(KEY_BEFORE, hint)![1]!.length, this.skip(KEY_AFTER, hint)];
      this.maskedTo = 0;
      this.word(start, end);
      at = Math.max(end, hint + 1, this.maskedTo);
    }
    this.anchors();
    return this.spans;
  }

  /** Inspects the context of a word that may be a secret key. */
  private word(start: number, end: number): void {
    const word = this.text.slice(start, end);
    const key = /^keys?$/i.test(word)
      ? `${this.match(WORD_BEFORE, start)?.[1] ?? this.parentOf(start, end)}.${word}`
      : word;
    if (!isSecretKey(key)) return;
    if (this.match(/(?<=<(?:[\w-]{1,30}:)?)/y, start)) return this.element(end, word, key);
    if (/^is_?secret$/i.test(word) && this.match(/"\s*:\s*true/y, end)) return this.ofObject(start, key);
    if (this.entry(start, end, key)) return;
    if (this.match(IS_NAME, start)) return this.named(start, end, key);
    if (/^\[.*\]$/.test(word) && this.match(/(?<=^[ \t]*)/my, start)) return this.section(end, key);
    const argument = word.startsWith('--') ? this.skip(TO_ARGUMENT, end) : end;
    if (argument > end) return void this.scalar(argument, key, END.ofYaml);
    const at = this.skip(/[ \t]+/y, end);
    if (at === end) return;
    if (word.startsWith('--') && this.text[at] !== '-') return void this.scalar(at, key, END.ofWord);
    // Properties and the files of Redis need no sign between key and value.
    if (!this.match(/(?<=^[ \t]*)/my, start)) return;
    if (this.type === 'properties') this.toLineEnd(at, key);
    else if (/^[a-z]/.test(word) && this.match(/\S*[^\s;{][ \t]*$/my, at)) this.scalar(at, key, END.ofLine);
  }

  /** `api` for the `key` that is nested in it. */
  private parentOf(start: number, end: number): string {
    if (!this.match(/["']?[ \t]*[:=]|>/y, end)) return '';
    const inline = this.match(/(?<=(\w{1,30})["']?(?:\s*[:=]\s*\{[^{}]{0,200}|>\s*<))/y, start);
    if (inline) return inline[1]!;
    const indent = this.match(/(?<=^([ \t]*))/my, start)?.[1]?.length;
    if (indent === undefined) return '';
    const lines = this.text.slice(Math.max(0, start - PARENT_MAX), start - indent).split('\n');
    const parent = lines.findLast(line => line.startsWith('[') || (line.trim() !== '' && line.search(/\S/) < indent));
    return /(\w{1,30})[:\]]$/.exec(parent?.trimEnd().slice(-40) ?? '')?.[1] ?? '';
  }

  /** A key with a sign and a value. Returns false if no sign follows. */
  private entry(start: number, end: number, key: string): boolean {
    const [whole, quote, sign] = this.match(SEPARATOR, end) ?? [];
    if (whole === undefined) return false;
    const at = end + whole.length;
    const before = this.text[start - 1] ?? '';
    // The quote before the key opens a text that holds both key and value.
    const isInText = !quote && (before === '"' || before === "'");
    const lead = isInText ? undefined : this.match(BEGINS_LINE, start)?.[1];
    const isJson =
      sign === ':' && !!quote && (this.type !== 'yaml' || lead === undefined) && this.type !== 'properties';
    if (isJson) this.value(this.skip(/\s*/y, at), key, END.ofItem);
    else if (lead === undefined) this.inline(start, at, key, sign!, whole);
    else if (this.type === 'properties') this.toLineEnd(at, key);
    else if (sign === ':' && /^[ \t-]*$/.test(lead)) this.yaml(at, lead.length, key);
    else if (
      this.match(/["']/y, at) ||
      (this.type === 'toml' && this.match(/[[{]/y, at)) ||
      this.match(/\[\s*["']|\{\s*[\w"]+ ?=/y, at)
    )
      this.value(at, key, END.ofLine, true);
    else this.toLineEnd(at, key);
    return true;
  }

  /** A key within a line: in an address, a command, a tag, a sentence, or between braces. */
  private inline(start: number, at: number, key: string, sign: string, separator: string): void {
    const follows = (what: RegExp): boolean => this.match(what, start) !== null;
    if (follows(/(?<=\$\{)/y)) this.scalar(this.skip(/-/y, at), key, END.ofPlaceholder);
    else if (sign === '=' && follows(/(?<=[?&]|&amp;)/y)) this.mask(at, this.search(END.ofQuery, at), key);
    else if (sign === '=' && follows(/(?<=; ?)/y))
      this.scalar(at, key, this.text[at] === '{' ? END.ofPlaceholder : END.ofProperty);
    else if (separator === '=') this.scalar(at, key, follows(/(?<=["'])/y) ? END.ofSentence : END.ofWord);
    // Without a space, it is a host with its port, or a name such as `token:user:7`.
    else if (separator === ':' && /^[ -~]*$/.test(key) && !follows(/(?<=["'])(?=authorization|x-)/iy)) return;
    else this.value(at, key, follows(/(?<=[{,]\s*)/y) ? END.ofItem : END.ofSentence);
  }

  /** One value, or a list or map in brackets. Returns where it ends. */
  private value(at: number, key: string, end: RegExp, mayWrap = false): number {
    if (!this.match(/[[{](?!\{)/y, at)) return this.scalar(at, key, end, mayWrap);
    if (at < this.nestedTo) return at;
    const to = this.brackets(at, key);
    // Such as `{cipher}4f2a`.
    return this.match(/[^\s,}\]"'\\]/y, to) ? this.mask(at, this.search(end, to), key) : to;
  }

  /** A value in quotes, or up to `end`. `mayWrap`: the quotes may hold several lines. */
  private scalar(at: number, key: string, end: RegExp, mayWrap = false): number {
    const quote = this.match(/"""|'''|\\*"|'/y, at)?.[0];
    if (!quote) return this.mask(at, this.search(end, at), key);
    const from = at + quote.length;
    const to = this.closing(from, quote, mayWrap || quote.length === 3);
    if (to === null) return this.mask(from, this.search(END.ofLine, from), key);
    const after = to + quote.length;
    // A shell joins what follows the quote to the value.
    if (this.match(/[^\s,;)}\]/>?"\\]/y, after)) return this.mask(at, this.search(end, after), key);
    this.mask(from, to, key);
    return after;
  }

  private closing(from: number, quote: string, mayWrap: boolean): number | null {
    const { text } = this;
    if (this.next(quote, from) === text.length) return null;
    const hasEscapes = quote[0] === '"' && this.type !== 'xml';
    for (let at = from; at < text.length && (mayWrap || text[at] !== '\n'); at += 1) {
      if (quote === "'" && text.startsWith("''", at)) at += 1;
      // Three quotes close after those that belong to the value.
      else if (text.startsWith(quote, at) && !(quote.length === 3 && quote[0] !== '\\' && text[at + 3] === quote[0]))
        return at;
      else if (text[at] === '\\' && hasEscapes) at += 1;
      // JSON within a text of JSON has its escapes twice.
      else if (quote === '\\"' && text.startsWith('\\\\', at)) at += text[at + 2] === '\\' ? 3 : 1;
    }
    return null;
  }

  /** The rest of the line, and the lines that a backslash joins to it. */
  private toLineEnd(at: number, key: string): number {
    let to = this.search(END.ofLine, at);
    while (to < this.text.length && this.match(/(?<=(?<!\\)(?:\\\\)*\\)/y, to))
      to = this.search(END.ofLine, this.skip(/\r?\n|\r/y, to));
    return this.mask(at, to, key);
  }

  /** The value of a key of YAML in this column, and what is nested in it. */
  private yaml(at: number, column: number, key: string): void {
    const to = this.yamlValue(at, column, key);
    if (to !== null || at < this.nestedTo) return;
    let [line, inner, innerColumn] = [this.next('\n', at) + 1, key, column];
    const holds = holdsSecrets(key);
    while (line < this.text.length) {
      const [lead, indent, dashes] = this.match(/([ \t]*)((?:-(?:[ \t]+|$))*)/my, line)!;
      let end = line + lead.length;
      if (!this.match(/#|$/my, end)) {
        if (indent!.length < column || (indent!.length === column && !dashes)) break;
        const [head, name] = this.match(YAML_KEY, end) ?? [];
        if (head === undefined) end = this.yamlValue(end, dashes ? indent!.length : innerColumn, inner) ?? end;
        else {
          const child = holds ? `${key}.${name}` : name!;
          const to = this.yamlValue(end + head.length, lead.length, child);
          [inner, innerColumn] = to === null ? [child, lead.length] : [key, column];
          end = to ?? end;
        }
      }
      line = this.next('\n', end) + 1;
    }
    [this.nestedTo, this.maskedTo] = [line, 0];
  }

  /** Returns where the value ends; `null`: the line has none. */
  private yamlValue(start: number, column: number, key: string): number | null {
    const isYaml = this.type === 'yaml';
    const at = this.skip(
      isYaml ? /(?:(?:&[\w-]+|!![\w]+)(?:[ \t]+|$)|![\w-]+[ \t]+){1,2}/my : /(?:&[\w-]+|!!?\w+)[ \t]+(?=[|>"'])/y,
      start,
    );
    if (this.match(isYaml ? /$|#[ \t]/my : /$/my, at)) return null;
    if (this.match(/["'[{]/y, at)) return this.value(at, key, END.ofLine, true);
    const alias = this.match(/\*([\w-]+)/y, at)?.[1];
    if (alias && isSecretKey(key)) this.aliases.add(alias);
    const isBlock = this.match(/[|>][+\d-]{0,2}[ \t]*(?:#.*)?$/my, at) !== null;
    const first = this.search(isYaml && !isBlock ? END.ofYaml : END.ofLine, at);
    let to = first;
    for (let line = this.next('\n', to) + 1; line < this.text.length; line = this.next('\n', line) + 1) {
      const begin = this.skip(/[ \t]*/y, line);
      if (this.match(/$/my, begin)) continue;
      const isJoined = !isYaml && this.text[to - 1] === '\\';
      if (!isJoined && (begin - line <= column || (!isBlock && this.text[begin] === '#'))) break;
      to = this.search(END.ofLine, begin);
    }
    return this.mask(isBlock ? first : at, to, key);
  }

  /** The values that passwords refer to. */
  private anchors(): void {
    if (this.aliases.size === 0) return;
    let done = 0;
    for (const { 0: whole, 1: lead, 2: name, index } of this.text.matchAll(
      /^([ \t-]*)(?:[^\s&-][^\n&]*)?&([\w-]+)[ \t]+/gm,
    )) {
      if (index >= done && this.aliases.has(name!))
        done = this.yamlValue(index + whole.length, lead!.length, 'password') ?? done;
    }
  }

  /** The values in a list or map of JSON, YAML or TOML. Returns where it ends. */
  private brackets(start: number, key: string): number {
    const { text } = this;
    const holds = holdsSecrets(key);
    const outer: string[] = [];
    let [at, inner] = [start, key];
    do {
      const sign = text[at]!;
      if (sign === '[' || sign === '{') outer.push(inner);
      else if (sign === ']' || sign === '}') outer.pop();
      else if (sign === ',') inner = outer.at(-1)!;
      else if (sign === '#' && /\s/.test(text[at - 1]!)) at = this.next('\n', at);
      else if (!/[\s:=]/.test(sign)) {
        const quote = this.match(/"""|'''|\\*"|'/y, at)?.[0] ?? '';
        const from = at + quote.length;
        const to = quote ? (this.closing(from, quote, true) ?? text.length) : Math.max(at + 1, this.skip(BARE, at));
        at = to + quote.length - 1;
        if (this.match(/\s*[:=]/y, at + 1)) inner = holds ? `${key}.${text.slice(from, to)}` : text.slice(from, to);
        else this.mask(from, to, inner);
      }
      at += 1;
    } while (outer.length > 0 && at < text.length);
    [this.nestedTo, this.maskedTo] = [at, 0];
    return Math.min(at, text.length);
  }

  /** The lines below a head such as `[secrets]`. */
  private section(end: number, key: string): void {
    if (!holdsSecrets(key) || end < this.nestedTo) return;
    let line = this.next('\n', end) + 1;
    while (line < this.text.length && !this.match(/[ \t]*\[/y, line)) {
      const [head, name] = this.match(SECTION_KEY, line) ?? [];
      line =
        this.next(
          '\n',
          head === undefined ? line : this.value(line + head.length, `${key}.${name}`, END.ofLine, true),
        ) + 1;
    }
    [this.nestedTo, this.maskedTo] = [line, 0];
  }

  /** The word is the value of `name` or `key`, and the password that of `value` beside it. */
  private named(start: number, end: number, key: string): void {
    const tag = this.match(IN_TAG, start);
    if (tag) return this.element(start - tag[2]!.length, tag[1]!, key);
    if (this.match(/(?<="\s*:\s*")/y, start)) return this.ofObject(start, key);
    const ahead = this.match(TO_VALUE, end)?.[0].length;
    const behind = ahead === undefined ? this.match(FROM_VALUE, start)?.[1]?.length : undefined;
    const at = ahead !== undefined ? end + ahead : behind !== undefined ? start - behind : null;
    if (at === null) return;
    const after = at + 'value'.length;
    if (this.text[after] === '>') this.element(after, 'value', key);
    else this.entry(at, after, key);
  }

  /** The fields `value` and `default` of the object of JSON around this place. */
  private ofObject(at: number, key: string): void {
    const before = this.match(OBJECT_BEFORE, at)![1]!;
    const from = at - before.length;
    for (const { 1: field, index } of (before + this.match(OBJECT_AFTER, at)![0]).matchAll(/"(value|default)"\s*:/g)) {
      // A long value is scanned once, regardless of how many names are near it.
      if (from + index < this.fieldsTo) continue;
      this.entry(from + index + 1, from + index + 1 + field!.length, key);
      this.fieldsTo = this.maskedTo;
    }
    this.maskedTo = 0;
  }

  /** An element of XML, from the end of its name: its attribute `value`, its text, and the texts of its children. */
  private element(nameEnd: number, name: string, key: string): void {
    const rest = this.match(/(?:"[^"<]*"|'[^'<]*'|[^<>"']){0,300}>?/y, nameEnd)![0];
    const value = /\svalue\s*=\s*(?=["'])/.exec(rest);
    if (value) this.scalar(nameEnd + value.index + value[0].length, key, END.ofWord, true);
    // Other attributes may be passwords too.
    this.maskedTo = 0;
    if (!rest.endsWith('>') || rest.endsWith('/>')) return;
    const from = nameEnd + rest.length;
    const to = this.next('<', from);
    const closed = this.match(/<\/([\w:.-]+)/y, to)?.[1];
    if (closed?.endsWith(name)) this.mask(from, to, key);
    else if (from >= this.nestedTo) this.children(from, name, key);
    this.maskedTo = 0;
  }

  private children(start: number, name: string, key: string): void {
    const count = this.spans.length;
    const holds = holdsSecrets(key);
    const open = [key];
    let [at, closed] = [start, ''];
    while (open.length > 0 && at < this.text.length) {
      MARKUP.lastIndex = at;
      const tag = MARKUP.exec(this.text);
      this.mask(at, tag?.index ?? this.text.length, open.at(-1)!);
      at = tag ? tag.index + tag[0].length : this.text.length;
      if (tag?.[0] === '<!--') at = this.next('-->', at) + 3;
      else if (tag?.[0] === '<![CDATA[') at = this.mask(at, this.next(']]>', at), open.at(-1)!) + 3;
      else if (tag?.[1]) [closed] = [tag[2]!, open.pop()];
      else if (tag && !tag[0].endsWith('/>')) open.push(holds ? `${key}.${tag[2]}` : tag[2]!);
    }
    this.nestedTo = at;
    // In a sentence, `<token>` is no element.
    if (this.type !== 'xml' && !(open.length === 0 && closed.endsWith(name))) this.spans.length = count;
  }

  /** Records the trimmed value if it is a secret. Returns `end`. */
  private mask(start: number, end: number, key: string): number {
    const value = this.text.slice(start, end).trim();
    if (!isSecret(key, value)) return end;
    const from = this.skip(/\s*/y, start);
    // Variable names and authorization schemes are not secret.
    const variable = /^\$\{[\w.-]+:-?(?=[^}]*\}$)/.exec(value)?.[0];
    const head = variable ?? /^(?:Bearer|Basic|Digest) +/i.exec(value)?.[0] ?? '';
    if (isSecret(key, value.slice(head.length)))
      this.spans.push({ from: from + head.length, to: from + value.length - (variable ? 1 : 0) });
    this.maskedTo = end;
    return end;
  }

  private match(sticky: RegExp, at: number): RegExpExecArray | null {
    sticky.lastIndex = at;
    return sticky.exec(this.text);
  }

  /** The place after what matches here. */
  private skip(sticky: RegExp, at: number): number {
    return at + (this.match(sticky, at)?.[0].length ?? 0);
  }

  /** The place of the next match, or the end. */
  private search(global: RegExp, at: number): number {
    return this.match(global, at)?.index ?? this.text.length;
  }

  /** The offset of the next `part`, or the end of the text. The result is cached. */
  private next(part: string, from: number): number {
    const known = this.found.get(part);
    if (known && known.from <= from && from <= known.to) return known.to;
    const at = this.text.indexOf(part, from);
    const to = at < 0 ? this.text.length : at;
    this.found.set(part, { from, to });
    return to;
  }
}
