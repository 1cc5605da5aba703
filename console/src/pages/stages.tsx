import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { Fragment, useMemo, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import { type Page, get } from '../api';
import { differingKeys, keysOf } from '../lib/keys';
import { configPath } from '../lib/paths';
import { allowKeys, allowedKeys, guessStages } from '../lib/stages';
import { useReadable, useSession } from '../session';
import { Columns } from '../ui/columns';
import { Empty, Loaded } from '../ui/loaded';
import { useNamespaceName } from '../ui/namespace';
import { Colons, Head, Pager, SearchField, Time, useFilters } from '../ui/parts';
import { type Cell, type Row, ByKey, nameOf } from './stages/keys';

const SIZE = 50;

interface Found {
  same: number;
  differing: number;
  missing: number;
  configs: Page<Row>;
}

/** A row per config, a column per namespace: what differs between the stages, and what still has to go to the next one. */
export function Stages() {
  const { t } = useTranslation();
  const { cluster } = useSession();
  const [filter, setFilters] = useFilters();
  const readable = useReadable('config');
  const [allowed, setAllowed] = useState(() => allowedKeys(cluster));
  const stages = filter('stages') ? filter('stages').split(',') : guessStages(readable);
  const [state, shown] = [filter('state') || 'differs', filter('show')];
  const query = useQuery({
    queryKey: ['stages', stages, filter('name'), state, filter('page')],
    enabled: stages.length > 1,
    queryFn: () =>
      get<Found>('v3/console/rnacos/configs/stages', {
        ...{ namespaces: stages.join(','), name: filter('name'), state: state === 'all' ? '' : state, withText: true },
        ...{ pageNo: filter('page') || 1, pageSize: SIZE },
      }),
    placeholderData: keepPreviousData,
  });
  const allow = (key: string, may: boolean): void => {
    const now = new Set(allowed);
    if (may) now.add(key);
    else now.delete(key);
    allowKeys(cluster, now);
    setAllowed(now);
  };
  const toggle = (id: string): void => {
    const chosen = stages.includes(id) ? stages.filter(one => one !== id) : [...stages, id];
    setFilters({ stages: chosen.join(','), show: '' });
  };
  const counts = query.data;
  const states = [
    { name: 'differs', text: t('Different'), count: counts?.differing },
    { name: 'missing', text: t('Missing'), count: counts?.missing },
    { name: 'same', text: t('Same'), count: counts?.same },
  ];
  return (
    <>
      <Head title={t('All stages')} path={<Link to="/configs">{t('Configs')}</Link>} about={t('Each config in each namespace, and what differs between them.')} />
      <div className="bar row" role="search">
        <div className="search">
          <SearchField name="name" label={t('Name or group')} />
        </div>
        <fieldset className="segments">
          <legend className="hidden">{t('Which configs')}</legend>
          {states.map(({ name, text, count }) => (
            <label key={name}>
              <input type="radio" name="state" checked={state === name} onChange={() => setFilters({ state: name === 'differs' ? '' : name, show: '' })} />
              {text} {count !== undefined && <span className="quiet count no-phone">{count}</span>}
            </label>
          ))}
        </fieldset>
      </div>
      <fieldset className="bar row stages">
        <legend className="hidden">{t('Namespaces, in the order of the columns')}</legend>
        {readable.map(one => (
          <label key={one.namespace} className="pick">
            <input type="checkbox" checked={stages.includes(one.namespace)} onChange={() => toggle(one.namespace)} />
            {one.namespaceShowName}
          </label>
        ))}
      </fieldset>
      {stages.length < 2 ? (
        <Empty title={t('Choose at least two namespaces')} />
      ) : (
        <Loaded query={query} empty={found => found.configs.totalCount === 0 && <Empty title={t('No such config')} about={t('Look under another heading, or choose other namespaces.')} />}>
          {found => (
            <>
              <p className="pad help">{t('In each row, the same letter means the same text. Letters and their colours do not say which text is right.')}</p>
              <Table rows={found.configs.pageItems} stages={stages} allowed={allowed} shown={shown} onShow={name => setFilters({ show: name, page: filter('page') })} onAllow={allow} />
              <Pager total={found.configs.totalCount} size={SIZE} what={t('{{count}} configs', { count: found.configs.totalCount })} />
            </>
          )}
        </Loaded>
      )}
    </>
  );
}

interface TableProps {
  rows: Row[];
  stages: string[];
  allowed: Set<string>;
  shown: string;
  onShow: (name: string) => void;
  onAllow: (key: string, may: boolean) => void;
}

function Table({ rows, stages, allowed, shown, onShow, onAllow }: TableProps) {
  const { t } = useTranslation();
  const place = useNamespaceName();
  /** Texts are read once for all that is shown of them. */
  const keys = useMemo(() => new Map(rows.map(row => [nameOf(row), row.cells.map(cell => (cell?.content === undefined || cell.content === null ? null : keysOf(cell.type, cell.content)))])), [rows]);
  return (
    <div className="scroll">
      <table className="by-stage">
        <caption className="hidden">{t('Configs by namespace')}</caption>
        <Columns names={[t('Name'), ...stages.map(place), [t('Keys that differ'), 'no-phone']]} />
        <tbody>
          {rows.map(row => {
            const name = nameOf(row);
            const all = keys.get(name) ?? [];
            const isByKey = row.cells.every((cell, at) => cell === null || all[at]);
            const differing = isByKey ? differingKeys(all) : [];
            const open = differing.filter(key => !allowed.has(key));
            return (
              <Fragment key={name}>
                <tr>
                  <th scope="row">
                    <button type="button" aria-expanded={shown === name} onClick={() => onShow(shown === name ? '' : name)}>
                      {row.dataId}
                    </button>
                    <span className="under">{row.groupName}</span>
                  </th>
                  {row.cells.map((cell, at) => (
                    <td key={stages[at]}>
                      <OfStage cell={cell} cells={row.cells} at={at} path={configPath({ ...row, namespaceId: stages[at]! })} />
                    </td>
                  ))}
                  <td className="no-phone second">
                    {open.length > 0 && (
                      <code>
                        <Colons text={open.slice(0, 3).join(', ')} dots />
                      </code>
                    )} {open.length > 3 && t('and {{count}} more', { count: open.length - 3 })}
                    {differing.length > open.length && <span className="under">{t('{{count}} differ as expected', { count: differing.length - open.length })}</span>}
                    {!isByKey && row.state !== 'same' && t('compared as a whole')}
                  </td>
                </tr>
                {shown === name && (
                  <tr className="inside">
                    <td colSpan={stages.length + 2}>
                      <div>
                        <ByKey row={row} stages={stages} all={isByKey ? all : null} differing={differing} allowed={allowed} onAllow={onAllow} />
                      </div>
                    </td>
                  </tr>
                )}
              </Fragment>
            );
          })}
        </tbody>
      </table>
    </div>
  );
}

const LETTERS = 'ABCDEFGHIJKL';

/** The same letter is the same text. */
function OfStage({ cell, cells, at, path }: { cell: Cell | null; cells: (Cell | null)[]; at: number; path: string }) {
  const { t } = useTranslation();
  if (!cell) return <span className="warn">{t('missing')}</span>;
  const texts = [...new Set(cells.flatMap(one => (one ? [one.md5] : [])))];
  const letter = LETTERS[texts.indexOf(cell.md5)] ?? '?';
  const others = cells.filter((one, other) => other !== at && one?.md5 === cell.md5).length;
  return (
    <Link to={path} className="stage" title={others > 0 ? t('{{count}} others have the same text', { count: others }) : t('No other namespace has this text')}>
      {texts.length > 1 && <b className={`letter l${texts.indexOf(cell.md5)}`}>{letter}</b>} <Time ms={cell.modifiedMs} />
    </Link>
  );
}
