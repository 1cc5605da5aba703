// After a release: how many clients have it, and the way back.

import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import type { ConfigName } from '../../api';
import { AI_GROUPS, aiKindName } from '../../lib/ai';
import { configPath } from '../../lib/paths';
import { type Spread, nameOf, readersOf, spreadOf } from '../../lib/published';
import { inList } from '../../lib/punctuation';
import { type Made, type Undone, inverse, stays, undo } from '../../lib/release';
import { NamespaceName } from '../namespace';
import { Cells } from '../parts';
import { Release } from '../release';
import { useTell } from '../told';

/** A config, or one of its variants. */
export type Target = ConfigName & { grayName?: string };

/** The clients of so many configs are asked for. */
const WATCHED_MAX = 20;
/** Changes that the question before an undo lists. */
const LISTED_MAX = 50;

const isComplete = ({ have, all, apart }: Spread): boolean => have + apart.count >= all;

const some = (addresses: string[]): string => inList(addresses.slice(0, 3)) + (addresses.length > 3 ? ' …' : '');

/** How far the texts have come, as a part of a paragraph. */
export function Arrival({ targets }: { targets: readonly Target[] }) {
  const { t } = useTranslation();
  const watched = targets.slice(0, WATCHED_MAX).map(one => ({ name: nameOf(one), grayName: one.grayName }));
  const { data } = useQuery({
    queryKey: ['arrival', watched],
    queryFn: () => Promise.all(watched.map(async ({ name, grayName }) => spreadOf(await readersOf(name), grayName))),
    // A client that is late after some seconds may stay so.
    refetchInterval: ({ state }) => (state.data?.every(isComplete) ? false : state.dataUpdateCount < 10 ? 1_000 : 5_000),
    gcTime: 0,
  });
  const [first] = targets;
  if (!data || !first) return null;
  if (data.length > 1) {
    const read = data.filter(one => one.all > 0);
    const facts = { done: read.filter(one => one.have === one.all).length, all: read.length };
    const counted = t('Configs that have reached all their clients: {{done}} of {{all}}.', facts);
    return (
      read.length > 0 && (
        <>
          <Cells fine={facts.done} out={facts.all - facts.done} label={counted} /> {counted}{' '}
          {read.some(one => one.apart.count > 0) && t('Some clients keep the text of their variant.')} {targets.length > WATCHED_MAX && t('Only the first {{most}} were looked at.', { most: WATCHED_MAX })}
        </>
      )
    );
  }
  const { have, all, late, apart } = data[0]!;
  if (all === 0) return first.grayName ? t('No connected client gets this variant.') : null;
  const counted = t('{{current}} of {{all}} clients have it.', { current: have, all });
  return (
    <>
      <Cells fine={have} out={all - have} label={counted} /> {counted}{' '}
      {apart.count > 0 && (
        <strong className="warn">
          {apart.addresses.length > 0 ? t('These clients keep the text of their variant: {{who}}.', { who: some(apart.addresses) }) : t('Some clients keep the text of their variant.')}{' '}
        </strong>
      )}
      {late.length > 0 && t('Still with an older text: {{addresses}}.', { addresses: some(late) })}{' '}
      <Link to={`${configPath(first)}/readers`} className="underline">{t('Who has it')}</Link>
    </>
  );
}

/** Takes a release back: at once, or by the route that a rule leaves. `onUndone` tells it in place of the line above the page. */
export function Undoing({ made, asks = false, onUndone, onClose }: { made: Made; asks?: boolean; onUndone?: () => unknown; onClose: () => void }) {
  const { t } = useTranslation();
  const tell = useTell();
  const isKnown = Boolean(made.changes?.length);
  const told = ({ changes }: Undone): string => {
    const count = changes.filter(one => one.action === 'keep').length;
    const left = [count > 0 && t('{{count}} configs were changed since, and stay as they are.', { count }), changes.some(one => one.action === 'final') && t('A part of it cannot be taken back.')];
    return [t('It was taken back.'), ...left].filter(Boolean).join(' ');
  };
  return (
    <Release
      title={t('Take this release back?')}
      action={t('Undo')}
      atOnce={!asks}
      changes={made.changes && inverse(made.changes)}
      send={route => undo(made, route)}
      preview={dry => <Listed changes={dry.changes.filter(one => !isKnown || stays(one))} />}
      onDone={({ answer, isProposed }) => !isProposed && (onUndone ? onUndone() : tell({ text: told(answer) }))}
      onClose={onClose}
    />
  );
}

function Listed({ changes }: { changes: Undone['changes'] }) {
  const { t } = useTranslation();
  const actions = { create: t('will be restored'), change: t('will get its earlier text and attributes'), remove: t('will be deleted'), keep: t('was changed since, and stays as it is'), final: t('cannot be taken back') };
  const lineOf = ({ namespaceId, groupName, dataId, grayName, action, isResource }: Undone['changes'][number]): [name: string, namespaceId: string, what: string] => {
    const kind = isResource ? (groupName === 'skill' ? 'skill' : 'prompt') : AI_GROUPS[groupName];
    if (!kind) return [[groupName, dataId, grayName].filter(Boolean).join(' / '), namespaceId, actions[action]];
    // The configs that store an MCP server or an agent go back together, and make one line.
    return [`${aiKindName(t, kind)}${isResource ? ` ${dataId}` : ''}`, namespaceId, action === 'keep' || action === 'final' ? actions[action] : t('will be as it was before')];
  };
  const lines = [...new Map(changes.map(lineOf).map(line => [line.join(), line]))];
  if (lines.length === 0) return null;
  return (
    <ul>
      {lines.slice(0, LISTED_MAX).map(([key, [name, namespaceId, what]]) => (
        <li key={key}>
          <strong>{name}</strong> (<NamespaceName id={namespaceId} />) {what}
        </li>
      ))}
      {lines.length > LISTED_MAX && <li>{t('and {{count}} more', { count: lines.length - LISTED_MAX })}</li>}
    </ul>
  );
}

export function UndoButton({ made, asks, onUndone }: { made: Made; asks?: boolean; onUndone?: () => unknown }) {
  const { t } = useTranslation();
  const [undoes, setUndoes] = useState(false);
  return (
    <>
      <button type="button" className="button" onClick={() => setUndoes(true)}>
        {asks ? t('Undo…') : t('Undo')}
      </button>
      {undoes && <Undoing made={made} asks={asks} onUndone={onUndone} onClose={() => setUndoes(false)} />}
    </>
  );
}
