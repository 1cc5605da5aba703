// The editor and the view of diffs. Both mask passwords, except the one that is being typed. In a chunk of their own: most pages do
// not need them.

import { defaultKeymap, history, historyKeymap, indentLess, indentMore } from '@codemirror/commands';
import { html } from '@codemirror/lang-html';
import { json } from '@codemirror/lang-json';
import { xml } from '@codemirror/lang-xml';
import { yaml } from '@codemirror/lang-yaml';
import {
  HighlightStyle,
  StreamLanguage,
  bracketMatching,
  foldGutter,
  foldKeymap,
  indentOnInput,
  syntaxHighlighting,
} from '@codemirror/language';
import { properties } from '@codemirror/legacy-modes/mode/properties';
import { toml } from '@codemirror/legacy-modes/mode/toml';
import { lintGutter, setDiagnostics } from '@codemirror/lint';
import { MergeView, getOriginalDoc, originalDocChangeEffect, unifiedMergeView } from '@codemirror/merge';
import { highlightSelectionMatches } from '@codemirror/search';
import { Annotation, ChangeSet, Compartment, EditorState, type Extension } from '@codemirror/state';
import { EditorView, highlightActiveLine, highlightSpecialChars, keymap, lineNumbers } from '@codemirror/view';
import { tags } from '@lezer/highlight';
import { type RefObject, useEffect, useEffectEvent, useMemo, useRef, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { localizeMessage } from '../i18n/serverMessages';
import type { SyntaxIssue } from '../lib/syntax/workerClient';
import { INVISIBLE_CHARACTERS, markOf } from '../lib/text/invisibleChars';
import { secretsIn } from '../lib/secrets/passwordMasking';
import { MaskBar, useShown } from './maskedText';
import { DIFF_CONFIG, diffTexts } from './editor/diff';
import { onSearch, searching } from './editor/search';
import { mask, masks, masksOf, docOf, forOneColumn, marginOf } from './editor/passwordMasks';

/** Reads the content of the editor. Large content takes milliseconds, so this is not done for each key. */
export type Read = () => string;

const colours = HighlightStyle.define([
  {
    tag: [tags.propertyName, tags.tagName, tags.definition(tags.propertyName), tags.definition(tags.variableName)],
    color: 'var(--code-key)',
  },
  { tag: [tags.literal, tags.content, tags.atom, tags.null], color: 'var(--code-literal)' },
  { tag: [tags.comment, tags.meta], color: 'var(--code-comment)' },
]);

const languages: Record<string, () => Extension> = {
  json,
  xml,
  yaml,
  html,
  properties: () => StreamLanguage.define(properties),
  toml: () => StreamLanguage.define(toml),
};

const language = new Compartment();
const oneColumn = new Compartment();
const inLanguage = (type: string): Extension => languages[type]?.() ?? [];

/** A change by the page, not by the user. */
const byPage = Annotation.define<boolean>();

/** Texts of CodeMirror in the language of the page. */
function usePhrases(): Extension {
  const { t } = useTranslation();
  return useMemo(
    () =>
      EditorState.phrases.of({
        Find: t('Find'),
        Replace: t('Replace with'),
        next: t('Next match'),
        previous: t('Previous match'),
        all: t('Select all matches'),
        'match case': t('Match case'),
        regexp: t('Regular expression'),
        'by word': t('Whole words'),
        replace: t('Replace'),
        'replace all': t('Replace all'),
        close: t('Close'),
        'Go to line': t('Go to line'),
        go: t('Go'),
        '$ unchanged lines': t('$ unchanged lines'),
        'Fold line': t('Fold'),
        'Unfold line': t('Unfold'),
      }),
    [t],
  );
}

const hiddenCharacters = highlightSpecialChars({
  specialChars: INVISIBLE_CHARACTERS,
  render: code =>
    Object.assign(document.createElement('span'), { className: 'cm-specialChar', textContent: markOf(code) }),
});

const basics = (type: string): Extension[] => [
  lineNumbers(),
  foldGutter(),
  bracketMatching(),
  hiddenCharacters,
  masks,
  searching,
  syntaxHighlighting(colours),
  language.of(inLanguage(type)),
  // Long lines wrap, so that both halves of a diff are fully visible.
  EditorView.lineWrapping,
];

/** Tab indents after something was typed or selected. Until then it continues to the next control, as everywhere. */
function tab(): Extension {
  let hasTyped = false;
  const indents = (view: EditorView): boolean => hasTyped || !view.state.selection.main.empty;
  return [
    EditorView.domEventHandlers({
      focus: () => {
        hasTyped = false;
      },
    }),
    EditorView.updateListener.of(update => {
      if (update.transactions.some(one => one.isUserEvent('input') || one.isUserEvent('delete'))) hasTyped = true;
    }),
    keymap.of([
      { key: 'Tab', run: view => indents(view) && indentMore(view), shift: view => indents(view) && indentLess(view) },
    ]),
  ];
}

const writable = (type: string, label: string, change: RefObject<((read: Read) => void) | undefined>): Extension[] => [
  ...basics(type),
  history(),
  indentOnInput(),
  highlightActiveLine(),
  highlightSelectionMatches(),
  lintGutter(),
  tab(),
  // The page has a use of its own for Ctrl+Enter, which would add an empty line.
  keymap.of([{ key: 'Mod-Enter', run: () => true }, ...defaultKeymap, ...historyKeymap, ...foldKeymap]),
  EditorView.contentAttributes.of({ 'aria-label': label }),
  EditorView.updateListener.of(update => {
    if (update.docChanged && !update.transactions.some(one => one.annotation(byPage)))
      change.current?.(() => update.state.doc.toString());
  }),
];

const readable = (type: string, label: string): Extension[] => [
  ...basics(type),
  EditorState.readOnly.of(true),
  EditorView.contentAttributes.of({ 'aria-label': label, tabindex: '0' }),
];

/** Marks the line of a syntax error. */
function mark(view: EditorView, issue: SyntaxIssue | null | undefined): void {
  const found = issue?.line ? [view.state.doc.line(Math.min(issue.line, view.state.doc.lines))] : [];
  view.dispatch(
    setDiagnostics(
      view.state,
      found.map(({ from, to }) => ({ from, to, severity: 'error', message: localizeMessage(issue!.message) })),
    ),
  );
}

/** The whole text is searched for passwords after such a pause in typing, ms. */
const PAUSE_MS = 800;

/** Returns what is called for each key. `onPause` follows the last one. */
function useChange(
  onChange: ((read: Read) => void) | undefined,
  onPause: () => void,
): RefObject<((read: Read) => void) | undefined> {
  const change = useRef(onChange);
  const paused = useRef(onPause);
  const timer = useRef<number>(undefined);
  useEffect(() => {
    paused.current = onPause;
    change.current = read => {
      clearTimeout(timer.current);
      timer.current = window.setTimeout(() => paused.current(), PAUSE_MS);
      onChange?.(read);
    };
  });
  useEffect(() => () => clearTimeout(timer.current), []);
  return change;
}

const cursorLine = ({ state }: EditorView): number => state.doc.lineAt(state.selection.main.head).number;

export interface EditorProps {
  text: string;
  /** Incremented when the page replaces the text, for example to format it, but not on typing. */
  edition?: number;
  /** Incremented when a draft is published or discarded, which masks all passwords again. */
  round?: number;
  type: string;
  label: string;
  issue?: SyntaxIssue | null;
  /** Focuses the editor when it opens. */
  autoFocus?: boolean;
  /** If omitted, the editor is read-only. */
  onChange?: (read: Read) => void;
  /** Offers to convert a password to a secret. `line` has the cursor. */
  onConvert?: (line: number) => void;
}

export function Editor({
  text,
  edition = 0,
  round = 0,
  type,
  label,
  issue,
  autoFocus,
  onChange,
  onConvert,
}: EditorProps) {
  const { t } = useTranslation();
  const place = useRef<HTMLDivElement>(null);
  const view = useRef<EditorView | null>(null);
  const phrases = usePhrases();
  const canChange = onChange !== undefined;
  // Not recomputed on typing: toggling the bar above the editor would shift the text.
  // eslint-disable-next-line react-hooks/exhaustive-deps
  const scanned = useMemo(() => ({ text, spans: secretsIn(text, type) }), [edition, type]);
  const [isShown, show] = useShown(`${round} ${label}`);
  /** Whether a password was typed into this edition. It needs the button, too. */
  const [hasTyped, setHasTyped] = useShown(scanned);
  const maskAll = (staysOpen: boolean): boolean => {
    const now = view.current!;
    const held = isShown ? '' : now.state.doc.toString();
    const spans = held === scanned.text ? scanned.spans : secretsIn(held, type);
    mask(now, spans, isShown ? null : type, { staysOpen });
    return spans.length > 0;
  };
  const change = useChange(onChange, () => maskAll(true) && scanned.spans.length === 0 && setHasTyped(true));
  useEffect(() => {
    const made = new EditorView({
      parent: place.current!,
      // A language change preserves the input.
      doc: view.current?.state.doc ?? text,
      extensions: [phrases, canChange ? writable(type, label, change) : readable(type, label)],
    });
    // Do not steal the focus from a dialog that opened in the meantime.
    if (autoFocus && !view.current && !document.querySelector('[role=dialog]')) made.focus();
    view.current = made;
    return () => made.destroy();
    // Text and type are put into the editor below: making another one would lose the place and the undo.
    // eslint-disable-next-line react-hooks/exhaustive-deps
  }, [label, phrases, canChange]);
  useEffect(() => {
    view.current?.dispatch({ effects: language.reconfigure(inLanguage(type)) });
  }, [type]);
  useEffect(() => {
    const now = view.current!;
    if (now.state.doc.toString() !== text) {
      now.dispatch({ changes: { from: 0, to: now.state.doc.length, insert: text }, annotations: byPage.of(true) });
    }
    // eslint-disable-next-line react-hooks/exhaustive-deps
  }, [edition]);
  const maskAgain = useEffectEvent(() => void maskAll(false));
  useEffect(() => maskAgain(), [isShown, scanned, round, type, label, phrases, canChange]);
  useEffect(() => mark(view.current!, issue), [issue]);
  return (
    <>
      {(scanned.spans.length > 0 || hasTyped) && (
        <MaskBar isShown={isShown} onChange={show}>
          {onConvert && (
            <button type="button" className="button plain" onClick={() => onConvert(cursorLine(view.current!))}>
              {t('Convert to secret…')}
            </button>
          )}
        </MaskBar>
      )}
      <div className="editor" ref={place} />
    </>
  );
}

export interface DiffProps {
  before: string;
  after: string;
  /** Incremented when the page replaces the second text. */
  edition?: number;
  type: string;
  labels: [string, string];
  /** The second text can be changed here. */
  onChange?: (read: Read) => void;
}

/** Two texts side by side; on a narrow screen one below the other. */
export function Diff({ before, after, edition = 0, type, labels, onChange }: DiffProps) {
  const { t } = useTranslation();
  const place = useRef<HTMLDivElement>(null);
  const view = useRef<EditorView | MergeView | null>(null);
  const phrases = usePhrases();
  const canChange = onChange !== undefined;
  const [first, second] = labels;
  // The second text is the start of what is typed here.
  const fixed = canChange ? '' : after;
  const compared = useMemo(() => {
    const [older, newer] = [docOf(before), docOf(after)];
    const { isApproximate } = diffTexts(older.toString(), newer.toString());
    return { older, newer, isApproximate, masks: masksOf(older, newer, type) };
    // eslint-disable-next-line react-hooks/exhaustive-deps
  }, [before, fixed, type, edition, phrases, first, second]);
  const [isShown, show] = useShown(compared);
  /** The masks as they were at the last pause in typing. */
  const [typed, setTyped] = useState<{ of: typeof compared; masks: typeof compared.masks } | null>(null);
  const maskAll = (staysOpen: boolean): typeof compared.masks => {
    const { older, newer, masks } = compared;
    const made = view.current!;
    const edited = made instanceof MergeView ? made.b : made;
    const { doc } = edited.state;
    const [ofOlder, ofNewer] = isShown ? [[], []] : doc === newer ? masks : masksOf(older, doc, type);
    const kind = isShown ? null : type;
    mask(edited, ofNewer, kind, { note: t('value changed'), unpairedNote: t('added'), staysOpen });
    if (made instanceof MergeView)
      mask(made.a, ofOlder, kind, { note: t('value changed'), unpairedNote: doc.length > 0 ? t('removed') : '' });
    else {
      const [now, wanted] = [
        getOriginalDoc(made.state),
        ofOlder.length > 0 ? forOneColumn(older, doc, ofOlder) : older,
      ];
      if (!now.eq(wanted))
        made.dispatch({
          effects: originalDocChangeEffect(
            made.state,
            ChangeSet.of({ from: 0, to: now.length, insert: wanted }, now.length),
          ),
        });
    }
    place.current!.classList.remove('is-typing');
    return [ofOlder, ofNewer];
  };
  const onKey = (read: Read): void => {
    // In the unified view, a keystroke can reveal a removed line whose password is not masked yet.
    if (!isShown && compared.masks[0].length > 0) place.current!.classList.add('is-typing');
    onChange?.(read);
  };
  const change = useChange(onKey, () => !isShown && setTyped({ of: compared, masks: maskAll(true) }));
  useEffect(() => {
    const { older, newer, masks } = compared;
    const parent = place.current!;
    // A match in folded lines would be invisible.
    const unfold = onSearch(() => {
      if (made instanceof MergeView) made.reconfigure({ collapseUnchanged: undefined });
      else
        made.dispatch({
          effects: oneColumn.reconfigure(
            unifiedMergeView({ original: getOriginalDoc(made.state), mergeControls: false, diffConfig: DIFF_CONFIG }),
          ),
        });
    });
    const edited = [phrases, unfold, canChange ? writable(type, second, change) : readable(type, second)];
    const margin = marginOf(older, newer, masks);
    const collapseUnchanged = margin === null ? undefined : { margin, minSize: 6 };
    const made: EditorView | MergeView = matchMedia('(max-width: 719px)').matches
      ? new EditorView({
          parent,
          doc: newer,
          extensions: [
            edited,
            oneColumn.of(
              unifiedMergeView({ original: older, mergeControls: false, collapseUnchanged, diffConfig: DIFF_CONFIG }),
            ),
          ],
        })
      : new MergeView({
          parent,
          a: { doc: older, extensions: [phrases, unfold, readable(type, first)] },
          b: { doc: newer, extensions: edited },
          collapseUnchanged,
          diffConfig: DIFF_CONFIG,
        });
    view.current = made;
    return () => made.destroy();
  }, [compared, type, first, second, canChange, phrases, change]);
  const maskAgain = useEffectEvent(() => void maskAll(false));
  useEffect(() => maskAgain(), [compared, isShown, type, canChange, t]);
  const sides = typed?.of === compared ? typed.masks : compared.masks;
  const changed = Math.max(...sides.map(side => side.filter(one => one.isChanged && !one.isUnpaired).length));
  return (
    <>
      {[...compared.masks, ...sides].some(side => side.length > 0) && (
        <MaskBar isShown={isShown} onChange={show}>
          {changed > 0 && !isShown && before !== '' && after !== '' && (
            <strong className="warn">{t('{{count}} masked values changed.', { count: changed })}</strong>
          )}
        </MaskBar>
      )}
      {compared.isApproximate && (
        <div className="note warn" role="status">
          <p>
            {t(
              'This diff is approximate, because so many lines have changed. It marks all changed lines, and some unchanged ones.',
            )}
          </p>
        </div>
      )}
      {/* The signs have the colours of the lines below, which may be all that a narrow screen shows. */}
      <div className="heads" aria-hidden="true">
        <span>
          <i className="gone">−</i> {first}
        </span>
        <span>
          <i className="came">+</i> {second}
        </span>
      </div>
      <div className="editor" ref={place} />
    </>
  );
}
