// Covers passwords in texts that are shown. This guards against bystanders; permissions guard the rest.

import { isSecret } from './secrets/names';
import { Scan, type Span } from './secrets/scan';

export { isSecretKey } from './secrets/names';
export type { Span };

/** Stands for a password of any length. */
export const COVER = '••••••••';

/** Passwords that are known by their form, whatever their key. The first group of each is the password. */
const FORMS: { hint: string; form: RegExp }[] = [
  { hint: 'PRIVATE KEY', form: /-----BEGIN [A-Z ]{0,30}PRIVATE KEY(?: BLOCK)?-----\s*([^]*?)(?:-----END |$)/dg },
  // The login in an address, up to its last @. Digits before a slash are a port.
  { hint: '@', form: /:\/\/[^\s:/"'<>]{0,200}:(?!\d{1,5}(?:[/?#;]|,[\w.-]+:\d))((?:(?!:\/\/|[?&;]\w+=)[^\s"<>]){1,500})@/dg },
  { hint: '@', form: /:\/\/([\w-]{20,500})@/dg },
  { hint: 'jdbc:oracle:', form: /jdbc:oracle:\w+:[^\s/@:]{1,200}\/(\S{1,200}?)@/dg },
  { hint: '@tcp(', form: /(?<![\w.-])[\w.-]{1,64}:(?!\/\/)([^\s"']{1,200})@tcp\(/dg },
  { hint: 'curl ', form: / (?:-u|--user) ["']?[^\s:]{1,200}:([^\s"']+)/dg },
  { hint: 'Bearer ', form: /\bBearer +((?=[\w.~+/-]{0,64}\d)[\w.~+/=-]{8,})/dg },
];

const VARIABLE = /^\$\{[\w.-]+\}$/;

function byForm(text: string): Span[] {
  const found = FORMS.filter(({ hint }) => text.includes(hint)).flatMap(({ form }) => [...text.matchAll(form)]);
  return found.flatMap(({ 1: value = '', indices }) => {
    const [from] = indices![1]!;
    return value === '' || VARIABLE.test(value) ? [] : [{ from, to: from + value.trimEnd().length }];
  });
}

/** Where the passwords of a text are, in order and apart from each other. `type` is that of a config. */
export function secretsIn(text: string, type = 'text'): Span[] {
  const spans: Span[] = [];
  for (const span of [...new Scan(text, type).all(), ...byForm(text)].sort((one, other) => one.from - other.from)) {
    const last = spans.at(-1);
    if (last && span.from <= last.to) last.to = Math.max(last.to, span.to);
    else if (span.from < span.to) spans.push(span);
  }
  return spans;
}

/** The text with `cover` in place of each span. */
export function withCovers(text: string, spans: Span[], cover = COVER): string {
  return spans.map(({ from }, at) => text.slice(spans[at - 1]?.to ?? 0, from) + cover).join('') + text.slice(spans.at(-1)?.to ?? 0);
}

/** A text to show, never to save. */
export const covered = (text: string, type?: string): string => withCovers(text, secretsIn(text, type));

/** The value of a key to show. Under a harmless key it may still hold a password, as an address does. */
export const coveredValue = (key: string, value: string): string => (isSecret(key, value) ? COVER : covered(value));

/** One line of a text, as a search finds it. */
export interface Line {
  text: string;
  /** Its beginning is missing. */
  isCut?: boolean;
  /** The lines that it is nested in or continues, the outermost first. */
  above?: string | null;
}

/** In a line without its beginning, the first key that is surely whole. */
const WHOLE_KEY = /[,{]\s*"(?!value")[^"\s]+"\s*:|[&;?][\w.-]+=(?!=|$)|<(?!value>)[\w:.-]+[ >]|, (?!value:)[\w.-]+: /;

/** A line of a key in PEM, whose head may be far above. */
const BASE64 = /^(?:(?=.*\d)(?=.*[a-z])(?=.*[A-Z])[A-Za-z\d+/]{40,}={0,2}|(?:[A-Za-z\d+/]{4})*(?:[A-Za-z\d+/]{2}==|[A-Za-z\d+/]{3}=))$/;

/** A value whose name stands in another line. */
const NAMELESS = /^(?:- )?["<]?(?:[\w-]*-)?value"?\s*[:=>]/;

/** The head of a list of arguments, and an item that is an option. Any other item may be the value of `--token` a line above. */
const ARGUMENTS = /\b(?:args|arguments|command)["']?\s*[:=]\s*\[?$/;
const OPTION = /^(?:- )?["']?--?\w/;

/** The line of a search hit to show. What may be a part of a password is covered, since the rest of the text is unknown. */
export function coveredLine({ text, isCut = false, above }: Line, type?: string): string {
  if (BASE64.test(text)) return COVER;
  const outer = above ? above.split('\n').map(line => line.trim()) : [];
  if (ARGUMENTS.test(outer.at(-1) ?? '') && !OPTION.test(text)) return COVER;
  const isNameless = NAMELESS.test(text) && !/\b(?:name|key)["']?\s*[:=]/.test(outer.at(-1) ?? '');
  if (isNameless) outer.push(text.startsWith('<') ? '<name>password</name>' : 'name: password');
  const head = outer.map((line, depth) => `${'    '.repeat(depth)}${line}\n`).join('') + '    '.repeat(outer.length);
  // An address may be cut off before its @.
  const tail = /:\/\/[^\s:/]*:[^\s@/]*[^\s\d@/"',;][^\s@/"',;]*$/.test(text) ? '@' : '';
  // So may quotes that a line above has opened.
  const quotes = above ? `\n""" '''` : '';
  const kind = /^</.test(outer[0] ?? text) ? 'xml' : type;
  const inContext = secretsIn(head + text + tail + quotes, kind).map(({ from, to }) => ({ from: Math.max(0, from - head.length), to: Math.min(text.length, to - head.length) }));
  const unknown = isCut ? [{ from: 0, to: WHOLE_KEY.exec(text)?.index ?? text.length }] : [];
  const isCovered = new Array<boolean>(text.length).fill(false);
  for (const { from, to } of [...unknown, ...inContext, ...secretsIn(text, kind)]) isCovered.fill(true, from, Math.max(0, to));
  return text.replace(/[^]/g, (one, at: number) => (!isCovered[at] ? one : isCovered[at - 1] ? '' : COVER));
}
