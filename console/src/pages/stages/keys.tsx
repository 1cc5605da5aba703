// One config of all stages, key by key, and publishing what one of them has in another.

import { useQuery } from '@tanstack/react-query';
import { Suspense, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { type Config, get } from '../../api';
import { attributesOf } from '../../lib/attributes';
import { text as textOf } from '../../lib/form';
import { type Keys, bring } from '../../lib/keys';
import { part } from '../../lib/part';
import { useRefresh, useRights } from '../../session';
import { Columns } from '../../ui/columns';
import { Loaded } from '../../ui/loaded';
import { useNamespaceName } from '../../ui/namespace';
import { Dialog, Field, FormDialog } from '../../ui/parts';
import { useTell } from '../../ui/told';
import { NOTHING, publishVersion } from '../config/publish';

const Difference = part(() => import('../../ui/editor'), 'Difference');

export interface Cell {
  id: string;
  md5: string;
  type: string;
  modifiedMs: number;
  /** Missing in rows that are the same everywhere, and for very large texts. */
  content?: string | null;
}

export interface Row {
  groupName: string;
  dataId: string;
  state: 'same' | 'differs' | 'missing';
  cells: (Cell | null)[];
}

export const nameOf = (row: Row): string => `${row.groupName}/${row.dataId}`;

/** So many keys are listed. */
const KEYS_MAX = 200;

interface Props {
  row: Row;
  stages: string[];
  /** `null`: the texts are compared as a whole. */
  all: (Keys | null)[] | null;
  differing: string[];
  allowed: Set<string>;
  onAllow: (key: string, may: boolean) => void;
}

export function ByKey({ row, stages, all, differing, allowed, onAllow }: Props) {
  const { t } = useTranslation();
  const place = useNamespaceName();
  const rights = useRights();
  const [from, setFrom] = useState<number | null>(null);
  /** Texts go from a stage to the next one that does not have the same. */
  const next = (at: number): number | undefined => {
    const found = row.cells.findIndex((cell, other) => other > at && cell?.md5 !== row.cells[at]?.md5);
    return found < 0 ? undefined : found;
  };
  const ways = row.cells.flatMap((cell, at) => {
    const to = next(at);
    return cell && to !== undefined && rights.one('w', 'config', stages[to]!, row.groupName, row.dataId) ? [{ at, to }] : [];
  });
  const way = ways.find(one => one.at === from);
  return (
    <div className="pad stack">
      {all && differing.length > 0 && (
        <div className="scroll">
          <table className="keys">
            <Columns names={[t('Key'), ...stages.map(place), t('May differ')]} />
            <tbody>
              {differing.slice(0, KEYS_MAX).map(key => (
                <tr key={key} className={allowed.has(key) ? 'quiet' : undefined}>
                  <th scope="row" className="mono">
                    {key}
                  </th>
                  {all.map((keys, at) => (
                    <td key={stages[at]} className="mono">
                      {keys ? (keys.get(key) ?? <span className="warn">{t('missing')}</span>) : '–'}
                    </td>
                  ))}
                  <td>
                    <input type="checkbox" checked={allowed.has(key)} onChange={event => onAllow(key, event.target.checked)} aria-label={t('{{key}} may differ', { key })} />
                  </td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
      {differing.length > KEYS_MAX && <p className="second">{t('The first {{shown}} of {{all}} keys are listed.', { shown: KEYS_MAX, all: differing.length })}</p>}
      {all && differing.length > 0 && <p className="help">{t('Keys that may differ count as expected in every config, and keep their values when a text goes to another stage. This browser remembers them.')}</p>}
      <div className="row">
        {ways.map(({ at, to }) => (
          <button key={at} type="button" className="button" onClick={() => setFrom(at)}>
            {t('Bring {{from}} to {{to}}…', { from: place(stages[at]!), to: place(stages[to]!) })}
          </button>
        ))}
      </div>
      {way && <Bring row={row} from={stages[way.at]!} to={stages[way.to]!} kept={differing.filter(key => allowed.has(key))} differing={differing} onClose={() => setFrom(null)} />}
    </div>
  );
}

interface BringProps {
  row: Row;
  from: string;
  to: string;
  differing: string[];
  /** Keys that keep their values. */
  kept: string[];
  onClose: () => void;
}

/** Shows the text that would be published, and publishes it. */
function Bring({ row, from, to, kept, differing, onClose }: BringProps) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const tell = useTell();
  const place = useNamespaceName();
  const name = (namespaceId: string) => ({ namespaceId, groupName: row.groupName, dataId: row.dataId });
  const both = useQuery({
    queryKey: ['bring', row.groupName, row.dataId, from, to],
    queryFn: () => Promise.all([get<Config>('v3/console/cs/config', name(from)), get<Config | null>('v3/console/cs/config', name(to))]),
    staleTime: Infinity,
    gcTime: 0,
  });
  const facts = { name: row.dataId, from: place(from), to: place(to) };
  if (!both.data) {
    return (
      <Dialog title={t('Publish {{name}} from {{from}} to {{to}}?', facts)} open onClose={onClose} wide>
        <Loaded query={both}>{() => null}</Loaded>
      </Dialog>
    );
  }
  const [source, target] = both.data;
  const merged = target && kept.length > 0 ? bring(source.type, source.content, target.content, differing.filter(key => !kept.includes(key))) : source.content;
  const text = merged ?? source.content;
  return (
    <FormDialog
      title={t('Publish {{name}} from {{from}} to {{to}}?', facts)}
      action={t('Publish to {{place}}', { place: facts.to })}
      wide
      onClose={onClose}
      onDo={async form => {
        const changeMessage = textOf(form, 'why');
        await publishVersion({ ...attributesOf(target ?? source), ...name(to), type: source.type, content: text, casMd5: target?.md5 ?? NOTHING, changeMessage });
        const now = await get<Config>('v3/console/cs/config', name(to));
        const undo = target ? () => publishVersion({ ...attributesOf(target), ...name(to), content: target.content, casMd5: now.md5, changeMessage: t('Undone') }) : undefined;
        tell({ text: t('{{name}} was published to {{to}}.', facts), undo });
        await refresh();
      }}
    >
      {target && kept.length > 0 && merged !== null && (
        <p className="second">
          {t('These keys keep their values:')} <code>{kept.join(', ')}</code>
        </p>
      )}
      {target && kept.length === 0 && differing.length > 0 && (
        <p className="second">{t('All values are replaced, also addresses. To keep one, cancel and tick “May differ” for its key.')}</p>
      )}
      {merged === null && <p className="warn">{t('The whole text is published, also keys that may differ: the two texts are built differently.')}</p>}
      <Suspense fallback={<div className="editor" />}>
        <Difference before={target?.content ?? ''} after={text} type={source.type} labels={[t('{{place}} now', { place: facts.to }), t('After publishing')]} />
      </Suspense>
      <Field name={t('Why')}>
        <input name="why" maxLength={512} defaultValue={t('From {{from}}', facts)} />
      </Field>
    </FormDialog>
  );
}
