// Masks passwords in texts that are shown. This guards against bystanders; permissions guard the rest.

import { REFERENCE } from './references';
import { isSecret } from './passwordKeyNames';
import { Scan, type Span } from './passwordScanner';

export { isSecretKey } from './passwordKeyNames';
export type { Span };

/** Replaces a password of any length. */
export const MASK = '••••••••';

/** Passwords that are known by their form, whatever their key. The first group of each is the password. */
const FORMS: { hint: string; form: RegExp }[] = [
  { hint: 'PRIVATE KEY', form: /-----BEGIN [A-Z ]{0,30}PRIVATE KEY(?: BLOCK)?-----\s*([^]*?)(?:-----END |$)/dg },
  // The login in an address, up to its last @. Digits before a slash are a port.
  {
    hint: '@',
    form: /:\/\/[^\s:/"'<>]{0,200}:(?!\d{1,5}(?:[/?#;]|,[\w.-]+:\d))((?:(?!:\/\/|[?&;]\w+=)[^\s"<>]){1,500})@/dg,
  },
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

/** Where the passwords of a text are, in order and apart from each other. `type` is that of a config. References to secrets are excluded. */
export function secretsIn(text: string, type = 'text'): Span[] {
  // The scanner would end a value at the brace of a reference, so private-use characters replace it.
  const filled = text.replace(REFERENCE, reference => '\uE000'.repeat(reference.length));
  return mergedSpans(filled, type).flatMap(span => {
    const value = filled.slice(span.from, span.to);
    if (!value.includes('\uE000')) return [span];
    // An escaped line break beside a reference is no password.
    const hasText = (part: string): boolean => /[\p{L}\p{N}]/u.test(part.replaceAll('\\n', ''));
    const rest = [...value.matchAll(/[^\uE000]+/g)].filter(([part]) => hasText(part));
    return rest.map(({ 0: part, index }) => ({ from: span.from + index, to: span.from + index + part.length }));
  });
}

function mergedSpans(text: string, type: string): Span[] {
  const spans: Span[] = [];
  for (const span of [...new Scan(text, type).all(), ...byForm(text)].sort((one, other) => one.from - other.from)) {
    const last = spans.at(-1);
    if (last && span.from <= last.to) last.to = Math.max(last.to, span.to);
    else if (span.from < span.to) spans.push(span);
  }
  return spans;
}

/** The text with `mask` in place of each span. */
export function withMasks(text: string, spans: Span[], mask = MASK): string {
  return (
    spans.map(({ from }, at) => text.slice(spans[at - 1]?.to ?? 0, from) + mask).join('') +
    text.slice(spans.at(-1)?.to ?? 0)
  );
}

/** A text to show, never to save. */
export const masked = (text: string, type?: string): string => withMasks(text, secretsIn(text, type));

/** The value of a key to show. Under a harmless key it may still hold a password, as an address does. */
export const maskedValue = (key: string, value: string): string => (isSecret(key, value) ? MASK : masked(value));

/** A search match in a config. */
interface Hit {
  line: { number: number; text: string } | null;
  /** Missing if it is too large. */
  content?: string | null;
  type: string;
}

/** The matching line, masked as in the editor. Detecting secrets requires the full content. */
export function maskedLine({ line, content, type }: Hit): string {
  if (!line) return '';
  if (!content) return MASK;
  const begin = content.split('\n', line.number - 1).reduce((length, above) => length + above.length + 1, 0);
  const at = content.indexOf(line.text, begin);
  if (at < 0) return MASK;
  const spans = secretsIn(content, type).map(({ from, to }) => ({
    from: Math.max(0, from - at),
    to: Math.min(line.text.length, to - at),
  }));
  return withMasks(
    line.text,
    spans.filter(({ from, to }) => from < to),
  );
}
