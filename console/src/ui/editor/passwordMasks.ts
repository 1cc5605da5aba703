// Masks over the passwords in an editor or a diff. They are decorations: the text below them stays as it is.

import { Chunk } from '@codemirror/merge';
import { type Extension, StateEffect, StateField, Text, Transaction } from '@codemirror/state';
import { Decoration, type DecorationSet, EditorView, WidgetType } from '@codemirror/view';
import { MASK, type Span, secretsIn, withMasks } from '../../lib/secrets/passwordMasking';
import { DIFF_CONFIG } from './diff';

export interface Mask extends Span {
  /** The other text of a diff does not have this value here. */
  isChanged?: boolean;
  /** The other side does not have its key either: the value was added or removed. */
  isUnpaired?: boolean;
}

class Dots extends WidgetType {
  constructor(private readonly note: string) {
    super();
  }

  override eq(other: Dots): boolean {
    return other.note === this.note;
  }

  toDOM(): HTMLElement {
    const dots = Object.assign(document.createElement('span'), { className: 'cm-cover', textContent: MASK });
    if (this.note) dots.append(Object.assign(document.createElement('b'), { textContent: this.note }));
    return dots;
  }

  /** A click puts the cursor beside it. */
  override ignoreEvent(): boolean {
    return false;
  }
}

interface Masks {
  all: DecorationSet;
  /** Type of the config; `null` while its passwords are shown. */
  type: string | null;
  /** The user has typed in the value at the cursor, and has not left it since. */
  isOpen: boolean;
  /** Without that value. */
  drawn: DecorationSet;
}

const setMasks = StateEffect.define<Pick<Masks, 'all' | 'type'> & { staysOpen: boolean }>();

const dots = (note = ''): Decoration => Decoration.replace({ widget: new Dots(note) });

function touching(all: DecorationSet, start: number, end = start): Span[] {
  const found: Span[] = [];
  all.between(start, end, (from, to) => void found.push({ from, to }));
  return found;
}

const without = (all: DecorationSet, from: number, to = from): DecorationSet =>
  all.update({ filter: () => false, filterFrom: from, filterTo: to });

/** One mask for a span and all that it touches. */
function widened(all: DecorationSet, span: Span): DecorationSet {
  const found = touching(all, span.from, span.to);
  if (found.some(one => one.from <= span.from && one.to >= span.to)) return all;
  const spans = [span, ...found];
  return without(all, span.from, span.to).update({
    add: [dots().range(Math.min(...spans.map(one => one.from)), Math.max(...spans.map(one => one.to)))],
  });
}

/** Characters around a keystroke that are searched for passwords. */
const SEARCHED_MAX = 2_000;

/** The masks after a change: a value grows with what is typed at it, and the changed lines may have new ones. */
function moved(masks: DecorationSet, change: Transaction, type: string): DecorationSet {
  let all = masks.map(change.changes);
  let room = SEARCHED_MAX;
  change.changes.iterChanges((_from, _to, from, to, inserted) => {
    if (from < to && inserted.lines === 1 && touching(all, from, to).length > 0) all = widened(all, { from, to });
    const [start, end] = [change.newDoc.lineAt(from).from, change.newDoc.lineAt(to).to];
    room -= end - start;
    if (room < 0) return;
    for (const span of secretsIn(change.newDoc.sliceString(start, end), type))
      all = widened(all, { from: start + span.from, to: start + span.to });
  });
  return all;
}

/** Typing unmasks the value at the cursor, so that the user sees it. The other masks move with the content. */
export const masks: Extension = StateField.define<Masks>({
  create: () => ({ all: Decoration.none, type: null, isOpen: false, drawn: Decoration.none }),
  update: (now, change) => {
    const given = change.effects.find(one => one.is(setMasks))?.value;
    if (!given && (now.type === null || !(change.docChanged || (change.selection && now.isOpen)))) return now;
    const { head } = change.newSelection.main;
    const { type } = given ?? now;
    const all = given?.all ?? (change.docChanged ? moved(now.all, change, type!) : now.all);
    const stays = (): boolean =>
      touching(all, change.startState.selection.main.head).some(one => one.from <= head && head <= one.to);
    const isOpen = given
      ? given.staysOpen && now.isOpen
      : change.docChanged
        ? change.annotation(Transaction.userEvent) !== undefined
        : stays();
    return { all, type, isOpen, drawn: isOpen ? without(all, head) : all };
  },
  provide: field => [
    EditorView.decorations.from(field, one => one.drawn),
    EditorView.atomicRanges.of(view => view.state.field(field).drawn),
  ],
});

/** `type`: `null` shows all passwords. `note` labels each changed value, `unpairedNote` each added or removed one. `staysOpen`: the value that is being typed is left out. */
export function mask(
  view: EditorView,
  all: Mask[],
  type: string | null,
  { note = '', unpairedNote = '', staysOpen = false } = {},
): void {
  const ranges = all.map(({ from, to, isChanged, isUnpaired }) =>
    dots(isUnpaired ? unpairedNote : isChanged ? note : '').range(from, to),
  );
  view.dispatch({ effects: setMasks.of({ all: Decoration.set(ranges), type, staysOpen }) });
}

/** A text as an editor has it. */
export const docOf = (text: string): Text => Text.of(text.split(/\r\n?|\n/));

/** The spans that touch the lines from `from` to `to`, or end just before them. */
function near(spans: Mask[], from: number, to: number): Mask[] {
  let [low, high] = [0, spans.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (spans[middle]!.to + 1 < from) low = middle + 1;
    else high = middle;
  }
  while (high < spans.length && spans[high]!.from <= to) high += 1;
  return spans.slice(low, high);
}

/** Characters before a value that are searched for its key. */
const KEY_MAX = 80;

/** The last word before a value. */
const keyBefore = (doc: Text, from: number): string =>
  doc
    .sliceString(Math.max(0, from - KEY_MAX), from)
    .match(/[\p{L}\p{N}_.-]+/gu)
    ?.at(-1) ?? '';

/** The masks of both texts of a diff. Whatever differs below a mask marks it as changed. */
export function masksOf(before: Text, after: Text, type: string): [Mask[], Mask[]] {
  const [a, b]: [Mask[], Mask[]] = [secretsIn(before.toString(), type), secretsIn(after.toString(), type)];
  if (a.length + b.length === 0) return [a, b];
  for (const chunk of Chunk.build(before, after, DIFF_CONFIG)) {
    const sides = [
      {
        doc: before,
        spans: near(a, chunk.fromA, chunk.toA),
        edits: chunk.changes.map(one => ({ from: chunk.fromA + one.fromA, to: chunk.fromA + one.toA })),
      },
      {
        doc: after,
        spans: near(b, chunk.fromB, chunk.toB),
        edits: chunk.changes.map(one => ({ from: chunk.fromB + one.fromB, to: chunk.fromB + one.toB })),
      },
    ];
    const values = sides.map(({ doc, spans }) => spans.map(({ from, to }) => doc.sliceString(from, to)));
    const keys = sides.map(({ doc, spans }) => spans.map(({ from }) => keyBefore(doc, from)));
    sides.forEach(({ spans, edits }, side) => {
      const [own, others] = [values[side]!, values[1 - side]!];
      const known = new Set(others);
      const otherKeys = new Set(keys[1 - side]);
      spans.forEach((span, at) => {
        // With as many on both sides, each has its counterpart. Otherwise an equal value may belong to another key.
        const isSame =
          own.length === others.length
            ? own[at] === others[at]
            : known.has(own[at]!) && !edits.some(edit => edit.from < span.to && edit.to > span.from);
        if (isSame) return;
        span.isChanged = true;
        span.isUnpaired = own.length !== others.length && !otherKeys.has(keys[side]![at]!);
      });
    });
  }
  return [a, b];
}

/** Unchanged lines that are shown around a change: at least, and at most. */
const [MARGIN_MIN, MARGIN_MAX] = [3, 100];

/**
 * How many lines around each change stay unfolded, so that no fold ends within a mask of several lines: it would hide that mask with
 * its mark. `null`: nothing is folded.
 */
export function marginOf(before: Text, after: Text, all: [Mask[], Mask[]]): number | null {
  const docs = [before, after];
  const within = docs.map((doc, side) => {
    const lines = new Set<number>();
    for (const { from, to } of all[side]!) {
      const [first, last] = [doc.lineAt(from).number, doc.lineAt(to).number];
      // Its key may be in the line before.
      for (let line = first - 1; first < last && line < last; line += 1) lines.add(line);
    }
    return lines;
  });
  if (within.every(lines => lines.size === 0)) return MARGIN_MIN;
  const changes = Chunk.build(before, after, DIFF_CONFIG).flatMap(chunk =>
    docs.map((doc, side) => {
      const lineAt = (place: number): number => doc.lineAt(Math.min(place, doc.length)).number;
      return { side, first: lineAt(side ? chunk.fromB : chunk.fromA), next: lineAt(side ? chunk.toB : chunk.toA) };
    }),
  );
  for (let margin = MARGIN_MIN; margin <= MARGIN_MAX; margin += 1) {
    if (
      changes.every(
        ({ side, first, next }) => !within[side]!.has(first - margin - 1) && !within[side]!.has(next + margin - 1),
      )
    )
      return margin;
  }
  return null;
}

/** After this many tries, all passwords of the older text are replaced. */
const TRIES = 3;

/**
 * The older text for a diff in one column. That view draws removed lines by itself, without decorations, so the passwords in those
 * lines are replaced. The others stay, or their lines would count as changed.
 */
export function forOneColumn(before: Text, after: Text, all: Mask[]): Text {
  const [text, newer] = [before.toString(), after.toString()];
  // A newer text that has the dots themselves must still differ.
  let dots = MASK;
  while (newer.includes(dots)) dots += dots;
  const replaced = new Set<Mask>();
  for (let tries = 0; tries < TRIES; tries += 1) {
    const doc = docOf(
      withMasks(
        text,
        all.filter(one => replaced.has(one)),
        dots,
      ),
    );
    const removed = Chunk.build(doc, after, DIFF_CONFIG).filter(chunk => chunk.fromA < chunk.toA);
    const count = replaced.size;
    let [shift, next] = [0, 0];
    for (const span of all) {
      if (replaced.has(span)) shift += dots.length - (span.to - span.from);
      else {
        while (next < removed.length && removed[next]!.toA <= span.from + shift) next += 1;
        if (next < removed.length && removed[next]!.fromA < span.to + shift) replaced.add(span);
      }
    }
    if (replaced.size === count) return doc;
  }
  return docOf(withMasks(text, all, dots));
}
