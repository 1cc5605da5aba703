// The diff of one publish or deletion, opened from an audit row.

import { useQuery } from '@tanstack/react-query';
import { Suspense, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import type { AuditRow } from '../api/auditTypes';
import type { ConfigName, HistoryRow } from '../api/configTypes';
import { get } from '../api/requests';
import { actionLabelOf, targetOf } from '../lib/audit/rowFormat';
import { punct } from '../lib/common/punctuation';
import { PAGE_SIZE, initialVersionOf, fetchVersion } from '../lib/configs/historyVersions';
import { lazyComponent } from '../lib/browser/lazyImport';
import { changedPins } from '../lib/secrets/references';
import { type AttributeChange, changedHistoricalAttributes } from '../lib/configs/releases';
import { ChangeReason } from './changeReason';
import { RollBackDialog } from './rollbackDialog';
import { useCanRollBack } from './lazyChangeDialogs';
import { Empty, Loaded } from './queryStates';
import { NamespaceName } from './namespaceLabels';
import { Dialog } from './dialogs';
import { Time } from './timestamp';
import { Attributes } from './release/preview';

const Diff = lazyComponent(() => import('./editor'), 'Diff');

/** Rows of the history that are searched for the change; the server returns no more in one page. */
const ROWS_MAX = 500;

interface Change {
  before: string;
  after: string;
  type: string;
  attributes: AttributeChange[];
  /** The row of the change, with its reason. */
  listed: HistoryRow;
  /** Shows this change in the history. */
  search: string;
}

/** The page of a row, and what is compared there: a change with the version before it, if there is one. */
function searchFor(rows: HistoryRow[], at: number): string {
  const { id, opType } = rows[at]!;
  const before =
    opType.trim() === 'U'
      ? (rows.slice(at + 1).find(one => one.publishType !== 'gray') ?? initialVersionOf(rows))
      : undefined;
  return new URLSearchParams({
    ...(at >= PAGE_SIZE && { page: String(Math.floor(at / PAGE_SIZE) + 1) }),
    ...(before ? { one: before.id, other: id } : { one: id }),
  }).toString();
}

/** The history row with this timestamp has the old content; the version has the new content. */
async function changeAt(name: ConfigName, atMs: number): Promise<Change | null> {
  const { pageItems } = await get('v3/console/cs/history/list', {
    ...name,
    pageNo: 1,
    pageSize: ROWS_MAX,
  });
  const at = pageItems.findIndex(one => one.modifyTime === atMs && one.publishType !== 'gray');
  const found = pageItems[at];
  if (!found) return null;
  const [row, published] = await Promise.all([
    get('v3/console/cs/history', { ...name, nid: found.id }),
    fetchVersion(name, found.id),
  ]);
  const operation = row.opType.trim();
  const changed = [
    ...changedHistoricalAttributes(row.attributes, published.attributes),
    ...changedPins(row.attributes, published.attributes),
  ];
  return {
    before: operation === 'I' ? '' : (row.content ?? ''),
    after: operation === 'D' ? '' : (published.content ?? ''),
    type: typeof published.attributes?.['type'] === 'string' ? published.attributes['type'] : 'text',
    attributes: operation === 'U' ? changed : [],
    listed: found,
    search: searchFor(pageItems, at),
  };
}

export function ChangeDialog({ row, onClose }: { row: AuditRow; onClose: () => void }) {
  const { t } = useTranslation();
  const target = targetOf(row);
  const name = target.config!;
  const query = useQuery({
    queryKey: ['change', name, row.atMs],
    queryFn: () => changeAt(name, row.atMs),
    staleTime: Infinity,
  });
  const canRollBack = useCanRollBack(name);
  const [goesBack, setGoesBack] = useState(false);
  if (goesBack) return <RollBackDialog name={name} atMs={row.atMs} onClose={onClose} />;
  return (
    <Dialog title={target.name} open onClose={onClose} wide>
      <p className="second">
        {t(actionLabelOf(row))}
        {punct(': ')}
        <Time ms={row.atMs} />
        {punct(', ')}
        {row.user || row.address}
        {punct(', ')}
        <NamespaceName id={name.namespaceId} />
        {punct(', ')}
        {name.groupName}
      </p>
      <Loaded query={query} empty={found => !found && <Empty title={t('This change is no longer in the history')} />}>
        {found =>
          found && (
            <>
              {found.listed.changeMessage && (
                <p>
                  <ChangeReason change={found.listed} message={found.listed.changeMessage} />
                </p>
              )}
              <Attributes changed={found.attributes} />
              <Suspense fallback={<div className="editor" />}>
                <Diff before={found.before} after={found.after} type={found.type} labels={[t('Before'), t('After')]} />
              </Suspense>
            </>
          )
        }
      </Loaded>
      <div className="row end">
        <Link className="button" to={`${target.path}/history?${query.data?.search ?? ''}`} onClick={onClose}>
          {t('Open history')}
        </Link>
        {canRollBack && query.data && (
          <button type="button" className="button" onClick={() => setGoesBack(true)}>
            {t('Roll back…')}
          </button>
        )}
        <button type="button" className="button main" onClick={onClose}>
          {t('Close')}
        </button>
      </div>
    </Dialog>
  );
}
