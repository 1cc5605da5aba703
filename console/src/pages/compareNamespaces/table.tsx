// The table of configs by namespace. The same letter is the same content.

import { useMemo } from 'react';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import { differingKeys, formatOf, keysOf } from '../../lib/environments/keyValueParsing';
import { configPath } from '../../lib/navigation/paths';
import { punct } from '../../lib/common/punctuation';
import { type Row, canPromote, nameOf } from '../../lib/environments/comparison';
import { useRights } from '../../session';
import { NamespaceName, useNamespaceName } from '../../ui/namespaceLabels';
import { Time } from '../../ui/timestamp';
import { useFilters } from '../../ui/urlFilters';
import { ExpandedRow } from './expandedRow';
import { Key, Letter } from './differingKeys';

interface Props {
  rows: Row[];
  stages: string[];
  from: string;
  to: string;
  chosen: ReadonlyMap<string, Row>;
  onChoose: (rows: Row[], isChosen: boolean) => void;
  onChooseAll: (isChosen: boolean) => void;
  onPromote: (row: Row, from: string, to: string) => void;
}

export function Table(props: Props) {
  const { rows, stages, from, to, chosen, onChooseAll } = props;
  const { t } = useTranslation();
  const rights = useRights();
  const promotable = rows.filter(row => canPromote(row, stages, from, to, rights));
  return (
    <div className="scroll stage-table">
      <table className="by-stage">
        <caption className="hidden">{t('Configs by namespace')}</caption>
        <thead>
          <tr>
            <td style={{ width: 1 }}>
              {promotable.length > 0 && (
                <input
                  type="checkbox"
                  checked={promotable.every(row => chosen.has(nameOf(row)))}
                  onChange={event => onChooseAll(event.target.checked)}
                  aria-label={t('Select all')}
                />
              )}
            </td>
            <th scope="col">{t('Data ID')}</th>
            {stages.map(id => (
              <th key={id} scope="col">
                <NamespaceName id={id} />
              </th>
            ))}
            <th scope="col" className="no-phone">
              {t('Keys that differ')}
            </th>
          </tr>
        </thead>
        <tbody>
          {rows.map(row => (
            <OneConfig key={nameOf(row)} {...props} row={row} isPromotable={promotable.includes(row)} />
          ))}
        </tbody>
      </table>
    </div>
  );
}

/** Maximum number of keys that are named in a row. */
const NAMED = 3;

function OneConfig({
  row,
  isPromotable,
  stages,
  from,
  to,
  chosen,
  onChoose,
  onPromote,
}: Props & { row: Row; isPromotable: boolean }) {
  const { t } = useTranslation();
  const [filter, setFilters] = useFilters();
  const rights = useRights();
  const placeOf = useNamespaceName();
  const name = nameOf(row);
  const isShown = filter('show') === name;
  const texts = [...new Set(row.cells.flatMap(one => (one ? [one.md5] : [])))];
  const differs = texts.length > 1;
  /** `null`: the contents are compared as a whole. */
  const keys = useMemo(() => {
    if (!differs) return null;
    const all = row.cells.map(cell =>
      typeof cell?.content === 'string' ? keysOf(formatOf(cell.type, row.dataId), cell.content) : null,
    );
    return row.cells.every((cell, at) => cell === null || all[at]) ? all : null;
  }, [row, differs]);
  const differing = keys ? differingKeys(keys) : [];
  const expected = new Set(row.environmentKeys);
  const open = differing.filter(key => !expected.has(key));
  return (
    <>
      <tr>
        <td style={{ width: 1 }}>
          {isPromotable && (
            <input
              type="checkbox"
              checked={chosen.has(name)}
              onChange={event => onChoose([row], event.target.checked)}
              aria-label={t('Select {{name}}', { name })}
            />
          )}
        </td>
        <th scope="row">
          <button
            type="button"
            aria-expanded={isShown}
            onClick={() => setFilters({ show: isShown ? '' : name, page: filter('page') })}
          >
            {row.dataId}
          </button>
          <span className="under">{row.groupName}</span>
        </th>
        {row.cells.map((cell, at) => {
          const others = row.cells.filter(one => one?.md5 === cell?.md5).length - 1;
          return (
            <td key={stages[at]} className="nowrap">
              {cell ? (
                <Link
                  to={configPath({ ...row, namespaceId: stages[at]! })}
                  className="stage"
                  title={
                    others > 0
                      ? t('Identical in {{count}} other namespaces', { count: others })
                      : t('Differs from all other namespaces')
                  }
                >
                  {differs && <Letter number={texts.indexOf(cell.md5)} />}{' '}
                  {cell.inheritedFrom ? (
                    t('inherited from {{source}}', { source: placeOf(cell.inheritedFrom) })
                  ) : (
                    <Time ms={cell.modifiedMs} />
                  )}
                </Link>
              ) : rights.one('r', 'config', stages[at]!, row.groupName, row.dataId) ? (
                <span className="warn">{t('missing')}</span>
              ) : (
                <span className="second">{t('no access')}</span>
              )}
            </td>
          );
        })}
        <td className="no-phone second">
          {open.slice(0, NAMED).map((key, at) => (
            <span key={key}>
              {at > 0 && punct(', ')}
              <Key name={key} />
            </span>
          ))}{' '}
          {open.length > NAMED && t('and {{count}} more', { count: open.length - NAMED })}
          {expected.size > 0 && (
            <span className="under">{t('{{count}} expected differences', { count: expected.size })}</span>
          )}
          {differs &&
            differing.length === 0 &&
            expected.size === 0 &&
            (keys ? t('only comments or formatting') : t('compared as plain text'))}
        </td>
      </tr>
      {isShown && (
        <tr className="inside">
          <td colSpan={stages.length + 3}>
            <ExpandedRow
              row={row}
              stages={stages}
              from={from}
              to={to}
              keys={keys}
              differing={differing}
              onPromote={(from, to) => onPromote(row, from, to)}
            />
          </td>
        </tr>
      )}
    </>
  );
}
