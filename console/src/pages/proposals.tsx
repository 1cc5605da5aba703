// Changes of configs that others look at before they are published.

import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import { localizeMessage } from '../i18n/serverMessages';
import { formatSchedule, sentence } from '../lib/common/numberAndTimeFormat';
import { type Proposal, namesOf, namespacesOf } from '../lib/proposals/proposalStatus';
import { joinList, punct } from '../lib/common/punctuation';
import { useProposals, useWaiting } from '../lib/proposals/pendingProposals';
import { Columns } from '../ui/tableColumns';
import { Empty, Loaded } from '../ui/queryStates';
import { NamespaceName } from '../ui/namespaceLabels';
import { PageHeader } from '../ui/pageHeader';
import { Pager } from '../ui/pager';
import { Time } from '../ui/timestamp';
import { useFilters } from '../ui/urlFilters';
import { ProposalState, useTitleOf } from '../ui/proposalLabels';
import { SearchAllNamespaces } from '../ui/namespaceSelector';

const SIZE = 50;

const SHOWN = ['', 'open', 'all'] as const;

export function Proposals() {
  const { t } = useTranslation();
  const [filter, setFilters] = useFilters();
  const query = useProposals(10_000);
  const waiting = useWaiting();
  const shown = SHOWN.find(one => one === filter('show')) ?? '';
  const isInView = (one: Proposal): boolean =>
    shown === 'all' || (shown === 'open' ? one.phase === 'open' : waiting.includes(one));
  const namespaceId = filter('namespaceId');
  const isShown = (one: Proposal): boolean =>
    isInView(one) && (namespaceId === '' || namespacesOf(one).includes(namespaceId));
  const elsewhere = query.data?.filter(one => isInView(one) && !isShown(one)).length ?? 0;
  const names = { '': t('Needs your attention'), open: t('Open'), all: t('All') };
  return (
    <>
      <PageHeader
        title={t('Proposals')}
        about={t('Changes that are reviewed or scheduled before they are published.')}
      />
      <div className="bar row">
        <fieldset className="segments">
          <legend className="hidden">{t('View')}</legend>
          {SHOWN.map(one => (
            <label key={one}>
              <input type="radio" name="show" checked={shown === one} onChange={() => setFilters({ show: one })} />
              {names[one]}
            </label>
          ))}
        </fieldset>
      </div>
      {elsewhere > 0 && (
        <div className="note">
          <p>{t('Proposals in other namespaces: {{number}}', { number: elsewhere })}</p>
          <SearchAllNamespaces />
        </div>
      )}
      <Loaded
        query={query}
        empty={found =>
          !found.some(isShown) && (
            <Empty
              title={
                shown === ''
                  ? t('Nothing needs your attention')
                  : shown === 'open'
                    ? t('No open proposals')
                    : t('No proposals yet')
              }
              about={
                found.some(one => one.phase === 'open')
                  ? t('Open proposals, including your own, are listed under “Open”.')
                  : t('To request a review, edit a config and select “Propose or schedule…”.')
              }
            >
              {found.length > 0 && (
                <button type="button" className="button" onClick={() => setFilters({ show: 'all' })}>
                  {t('Show all proposals')}
                </button>
              )}
            </Empty>
          )
        }
      >
        {found => <Table all={found.filter(isShown)} />}
      </Loaded>
    </>
  );
}

function Table({ all }: { all: Proposal[] }) {
  const { t } = useTranslation();
  const [filter] = useFilters();
  const from = (Math.min(Math.max(1, Number(filter('page')) || 1), Math.ceil(all.length / SIZE)) - 1) * SIZE;
  return (
    <>
      <table>
        <caption className="hidden">{t('Proposals')}</caption>
        <Columns names={[t('Proposal'), [t('Namespace'), 'no-phone'], t('Status'), [t('Author'), 'no-phone']]} />
        <tbody>
          {all.slice(from, from + SIZE).map(one => (
            <Row key={one.id} one={one} />
          ))}
        </tbody>
      </table>
      {all.length > SIZE && <Pager total={all.length} size={SIZE} what="" />}
    </>
  );
}

function Row({ one }: { one: Proposal }) {
  const { t, i18n } = useTranslation();
  const titleOf = useTitleOf();
  const names = namesOf(one);
  const places = namespacesOf(one).map((id, at) => (
    <span key={id}>
      {at > 0 && punct(', ')}
      <NamespaceName id={id} />
    </span>
  ));
  return (
    <tr>
      <th scope="row">
        <Link to={`/proposals/${one.id}`}>{titleOf(one)}</Link>
        {one.reason && (
          <span className="under second">
            {joinList(names.slice(0, 3))} {names.length > 3 && t('and {{count}} more', { count: names.length - 3 })}
          </span>
        )}
        <span className="under only-phone">{places}</span>
      </th>
      <td className="no-phone second">{places}</td>
      <td>
        <ProposalState proposal={one} />
        {one.phase === 'open' && one.schedule && !one.isOutdated && (
          <span className="under">{formatSchedule(one.schedule.atMs, i18n.language)}</span>
        )}
        {one.scheduleWarning && <span className="under bad">{sentence(localizeMessage(one.scheduleWarning))}</span>}
        {one.phase === 'open' && one.error && (
          <span className="under bad">
            {t('It was not published on schedule:')} {sentence(localizeMessage(one.error))}
          </span>
        )}
      </td>
      <td className="no-phone second">
        {one.author || '–'}
        <span className="under">
          <Time ms={one.openedMs} />
        </span>
      </td>
    </tr>
  );
}
