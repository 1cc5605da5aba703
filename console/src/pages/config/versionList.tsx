// The list of versions, in which two are chosen to be compared.

import { useTranslation } from 'react-i18next';
import type { HistoryRow } from '../../api/configTypes';
import type { Page } from '../../api/requests';
import { formatTimeWithSeconds } from '../../lib/common/numberAndTimeFormat';
import { ChangeReason } from '../../ui/changeReason';
import { PAGE_SIZE } from '../../lib/configs/historyVersions';
import { Columns } from '../../ui/tableColumns';
import { Pager } from '../../ui/pager';
import { Time } from '../../ui/timestamp';
import { useGrayScope } from '../../ui/grayAudience';
import type { Published } from '../config';

/** The content that is published now, when no row has it. */
export const NOW = 'now';

interface Props {
  found: Page<HistoryRow>;
  /** The version from before the oldest change, if this is the last page. */
  initial: HistoryRow | undefined;
  published: Published;
  /** The row of the published content, if this page has it. */
  now: HistoryRow | undefined;
  /** An earlier version with the published content, if other versions were published between them. */
  same: HistoryRow | undefined;
  /** The versions selected in the From and To columns. */
  pair: [string, string];
  older: string;
  newer: string;
  onChoose: (id: string) => void;
  onCompare: (id: string) => void;
}

export function Versions({
  found,
  initial,
  published,
  now,
  same,
  pair: [chosen, compared],
  older,
  newer,
  onChoose,
  onCompare,
}: Props) {
  const { t, i18n } = useTranslation();
  const who = useGrayScope();
  const operations: Record<string, string> = { I: t('created'), U: t('changed'), D: t('deleted') };
  const grayOperations: Record<string, string> = {
    I: t('started a gray release'),
    U: t('updated a gray version'),
    D: t('stopped a gray release'),
  };
  const stableReleases = new Set(
    found.pageItems.filter(one => one.publishType !== 'gray' && one.opType.trim() !== 'D').map(one => one.release),
  );
  const operationOf = ({ opType, publishType, release }: HistoryRow): string =>
    publishType === 'gray' && opType.trim() === 'D' && release && stableReleases.has(release)
      ? t('released a gray version to all clients')
      : ((publishType === 'gray' ? grayOperations : operations)[opType.trim()] ?? opType);
  /** The scope after a change. The row of an update has the scope from before it, so the next row or the running version is used. */
  const clientsOf = (changed: HistoryRow): string => {
    const grayName = changed.grayName ?? '';
    const isOwn = (one: { grayName?: string | null }): boolean => one.grayName === grayName;
    const next =
      found.pageItems.slice(0, found.pageItems.indexOf(changed)).findLast(isOwn) ??
      (found.pageNumber === 1 ? published.grayVersions.find(isOwn) : undefined);
    const grayRule = (changed.opType.trim() === 'U' ? next : changed)?.grayRule;
    return grayRule ? who({ grayName, grayRule }) : grayName;
  };
  const row = (id: string, canChoose: boolean, content: React.ReactNode) => (
    <tr
      key={id}
      className={older === newer ? undefined : id === older ? 'older' : id === newer ? 'newer' : undefined}
      onClick={canChoose ? () => onChoose(id) : undefined}
    >
      <td style={{ width: 1 }}>
        {canChoose && (
          <input
            type="radio"
            name="one"
            checked={chosen === id}
            onChange={() => onChoose(id)}
            aria-label={t('Compare from this version')}
          />
        )}
      </td>
      <td style={{ width: 1 }} className="no-phone" onClick={event => event.stopPropagation()}>
        <input
          type="radio"
          name="other"
          checked={compared === id}
          onChange={() => onCompare(id)}
          aria-label={t('Compare to this version')}
          title={t('Compare to this version')}
        />
      </td>
      {content}
    </tr>
  );
  return (
    <div className="fill">
      <p className="pad help">
        {t('Select a version to compare it with the current version.')}{' '}
        <span className="no-phone">{t('Use the “To” column to compare it with another version.')}</span>
      </p>
      <table className="versions">
        <caption className="hidden">{t('Versions, newest first')}</caption>
        <Columns names={[t('From'), [t('To'), 'no-phone'], t('Version'), [t('Time'), 'n']]} />
        <tbody>
          {published.config &&
            !now &&
            row(
              NOW,
              false,
              <>
                <th scope="row">
                  {t('Current version')}
                  <span className="under">{published.config.createUser}</span>
                </th>
                <td className="n">
                  <Time ms={published.config.modifyTime} isExact />
                </td>
              </>,
            )}
          {found.pageItems.map(one =>
            row(
              one.id,
              true,
              <>
                <th scope="row" style={{ fontWeight: 400 }}>
                  {one.srcUser ?? one.srcIp ?? '–'} {operationOf(one)}
                  {one === now && <span className="tag">{t('current')}</span>}
                  {one === now && same && (
                    <span className="tag gray">
                      {t('same content as {{time}}', { time: formatTimeWithSeconds(same.modifyTime, i18n.language) })}
                    </span>
                  )}
                  {one.publishType === 'gray' && (
                    <span className="under">{t('Gray version for {{who}}', { who: clientsOf(one) })}</span>
                  )}
                  <span className="under">
                    <ChangeReason change={one} message={one.changeMessage} />
                  </span>
                </th>
                <td className="n">
                  <Time ms={one.modifyTime} isExact />
                  <span className="under">#{one.id}</span>
                  {Boolean(one.release) && (
                    <span className="under">{t('release {{number}}', { number: one.release })}</span>
                  )}
                </td>
              </>,
            ),
          )}
          {initial &&
            row(
              initial.id,
              true,
              <>
                <th scope="row" style={{ fontWeight: 400 }}>
                  {t('Oldest version')}
                  <span className="under">{t('Its own history entry has expired.')}</span>
                </th>
                <td className="n">
                  {t('before {{time}}', { time: formatTimeWithSeconds(initial.modifyTime, i18n.language) })}
                  <span className="under">#{initial.id}</span>
                </td>
              </>,
            )}
        </tbody>
      </table>
      <Pager total={found.totalCount} size={PAGE_SIZE} what={t('{{count}} versions', { count: found.totalCount })} />
    </div>
  );
}
